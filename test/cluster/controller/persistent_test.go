package controller_test

import (
	"flag"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/kube"
	"github.com/causeway-net/causeway/ipam/manifest"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
)

var machineCount = flag.Int("machines", 64, "the number of machines in TestPersistentLoad")

func shortOwnerGrace(cfg *replicaConfig) { cfg.ipam.PersistentGrace = grace / 2 }

// persistentBlock creates a block without handle labels. A slot is "NAME[,ACTIVE NODE[,ALTERNATE NODE]]". A name with
// a dash is a replica's. The holder's pod is NAME-NODE.
func (c *cluster) persistentBlock(cidr, node string, slots ...string) {
	b := ipam.NewBlock(netip.MustParsePrefix(cidr), node, time.Now())
	if node == "" {
		b.Affinity = ""
	}
	b.Unallocated = nil
	for i := len(slots); i < len(b.Slots); i++ {
		b.Unallocated = append(b.Unallocated, i)
	}
	for i, text := range slots {
		parts := strings.Split(text+",,", ",")
		w := ipam.Workload{Network: "net", Kind: model.KindVirtualMachine, Namespace: c.namespace, Name: parts[0]}
		if strings.Contains(w.Name, "-") {
			w.Kind = model.KindStatefulSet
		}
		holder := func(node string) map[string]string {
			if node == "" {
				return nil
			}
			return map[string]string{ipam.AttrNode: node, ipam.AttrNamespace: c.namespace, ipam.AttrPod: w.Name + "-" + node, ipam.AttrVMIName: w.Name}
		}
		b.Slots[i] = ipam.Slot{Handle: w.Handle(), Attrs: holder(parts[1]), Alternate: holder(parts[2])}
	}
	o := manifest.ToV3(b, 1)
	for _, node := range b.Borrowers() {
		metav1.SetMetaDataLabel(&o.ObjectMeta, borrower(node), node)
	}
	_, err := c.blocks.Create(c.ctx, o, metav1.CreateOptions{})
	c.must(err)
}

// hasSlots compares a block's owner and slots with want, and checks its labels.
func (c *cluster) hasSlots(cidr, want string) func() error {
	return func() error {
		o, err := c.blocks.Get(c.ctx, name(cidr), metav1.GetOptions{})
		c.must(err)
		b, err := manifest.FromV3(o)
		c.must(err)
		got := b.Node() + ":"
		for _, s := range b.Slots {
			if w, ok := s.Workload(); ok {
				got += strings.TrimRight(" "+w.Name+","+s.Attrs[ipam.AttrNode]+","+s.Alternate[ipam.AttrNode], ",")
			}
		}
		labels := fmt.Sprint(o.Labels)
		if got != want || strings.Count(labels, kube.HandlePrefix) != len(kube.HandleLabels(b)) || strings.Count(labels, kube.BorrowerPrefix) != len(b.Borrowers()) {
			return fmt.Errorf("block %s is %q with the labels %s, want %q", cidr, got, labels, want)
		}
		return nil
	}
}

func (c *cluster) applyf(format string, args ...any) {
	c.Helper()
	_, err := apiserver.ApplyYAML(c.ctx, server.Config, fmt.Appendf(nil, format, args...))
	c.must(err)
}

func (c *cluster) statefulSet(name, annotation string, start, replicas int) {
	c.applyf(`{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: %s, namespace: %s}, spec: {ordinals: {start: %d}, replicas: %d, selector: {matchLabels: {a: b}},
 template: {metadata: {labels: {a: b}, annotations: {%s: %q}}, spec: {containers: [{name: c, image: none}]}}}}`,
		name, c.namespace, start, replicas, model.AnnotationPersistentAddresses, annotation)
}

func (c *cluster) awaitEvent(reason, cidr string) {
	c.Helper()
	c.until(func() error { _, err := c.event("default", reason, name(cidr)); return err })
}

func (c *cluster) awaitVacant(r replica, state string, want float64) {
	c.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(r.Collector())
	c.until(func() error {
		families, err := registry.Gather()
		c.must(err)
		for _, f := range families {
			for _, m := range f.Metric {
				if f.GetName() == "causeway_controller_vacant_addresses" && m.Label[0].GetValue() == state && m.Gauge.GetValue() == want {
					return nil
				}
			}
		}
		return fmt.Errorf("want %v addresses in the state %s", want, state)
	})
}

func TestPersistentReplicas(t *testing.T) {
	const v4, v6, noPool = "10.66.0.0/28", "fd66::/124", "10.67.0.0/28"
	c := newCluster(t)
	c.pool("v4", "10.66.0.0/16")
	c.pool("v6", "fd66::/64")
	c.statefulSet("web", "true", 1, 2)
	c.statefulSet("removed", "", 0, 1)
	c.statefulSet("typo", "yes", 0, 1)
	c.persistentBlock(v4, "", "web-0", "web-1", "web-2", "web-3", "removed-0", "typo-0", "deleted-0")
	c.persistentBlock(v6, "", "web-0", "web-1", "web-2")
	c.persistentBlock(noPool, "", "web-1")

	// The default grace period is 15 minutes. A retired address has none.
	r := c.replica()
	c.awaitVacant(r, "expiring", 6)
	c.until(c.hasSlots(v6, ": web-0 web-1 web-2"))
	retire := `[{"op": "add", "path": "/spec/attributes/2/secondary", "value": {"retired": "true", "statefulset": "web"}}]`
	_, err := c.blocks.Patch(c.ctx, name(v6), types.JSONPatchType, []byte(retire), metav1.PatchOptions{})
	c.must(err)
	c.until(c.hasSlots(v6, ": web-0 web-1"))
	r.stop()

	r = c.replica(shortOwnerGrace)
	c.until(c.hasSlots(v4, ": web-1 web-2 typo-0"))
	c.until(c.hasSlots(v6, ": web-1"))
	c.become(map[string]string{noPool: ""})
	c.awaitVacant(r, "kept", 3)
	c.awaitVacant(r, "unknown", 1)
	c.awaitEvent("AddressReleased", v6)
}

func TestPersistentMachines(t *testing.T) {
	const early, cidr = "10.66.1.0/28", "10.66.0.0/28"
	c := newCluster(t)
	c.pool("v4", "10.66.0.0/16")
	c.node("a")
	c.persistentBlock(early, "a", "deleted")
	r := c.replica(shortOwnerGrace)
	c.awaitEvent("AddressOwnerUnknown", early) // KubeVirt is not installed yet
	c.awaitVacant(r, "unknown", 1)

	kv, err := kubevirt.Install(c.ctx, server.Config)
	c.must(err)
	create := func(spec kubevirt.Spec) *kubevirt.Machine {
		spec.Namespace = c.namespace
		m, err := kv.Create(c.ctx, spec)
		c.must(err)
		return m
	}
	create(kubevirt.Spec{Name: "stopped"})
	create(kubevirt.Spec{Name: "out", Annotations: map[string]string{model.AnnotationPersistentAddresses: "false"}})
	c.must(create(kubevirt.Spec{Name: "lone", Lone: true}).Schedule(c.ctx, "a"))
	c.persistentBlock(cidr, "a", "stopped", "lone", "out", "held,a", "standby,,a")
	c.until(c.hasSlots(early, "a:"))
	c.until(c.hasSlots(cidr, "a: stopped lone held,a standby,,a"))
	c.awaitVacant(r, "kept", 2)

	c.applyf("{apiVersion: projectcalico.org/v3, kind: IPAMConfiguration, metadata: {name: default}, spec: {kubeVirtVMAddressPersistence: Disabled}}")
	c.until(c.hasSlots(cidr, "a: held,a standby,,a"))
}

// TestPersistentHolders has no Pods on the node "cut", as after a forced deletion.
func TestPersistentHolders(t *testing.T) {
	const cidr = "10.66.0.0/28"
	c := newCluster(t)
	c.pool("v4", "10.66.0.0/16")
	c.node("cut")
	c.node("live")
	c.pod("runs-gone", "gone", "10.66.0.3")
	c.pod("waits-cut", "cut", "10.66.0.5")
	c.persistentBlock(cidr, "gone", "only,gone", "source,gone,live", "target,cut,gone", "runs,cut,gone", "forced,cut", "waits,cut")
	c.replica()
	c.until(c.hasSlots(cidr, "gone: only source,,live target,cut runs,cut,gone forced,cut waits,cut"))

	c.applyf("{apiVersion: v1, kind: Node, metadata: {name: cut}, spec: {taints: [{key: node.kubernetes.io/out-of-service, effect: NoExecute}]}}")
	c.until(c.hasSlots(cidr, "gone: only source,,live target runs,,gone forced waits,cut"))
	c.must(c.Core.CoreV1().Pods(c.namespace).DeleteCollection(c.ctx, *metav1.NewDeleteOptions(0), metav1.ListOptions{}))
	c.until(c.hasSlots(cidr, ": only source,,live target runs forced waits"))
	c.awaitEvent("AddressHolderRemoved", cidr)
}

// TestAlternatesOfADeadNode has five migrations with a node that stops responding.
func TestAlternatesOfADeadNode(t *testing.T) {
	const cidr = "10.66.0.0/28"
	c := newCluster(t)
	c.pool("v4", "10.66.0.0/16")
	c.node("live")
	c.node("dead")
	kv, err := kubevirt.Install(c.ctx, server.Config)
	c.must(err)
	instance := func(name, status string) string {
		c.applyf("{apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance, metadata: {name: %s, namespace: %s}, spec: {domain: {devices: {}}}, status: {%s}}", name, c.namespace, status)
		o, err := kv.Dynamic.Resource(kubevirt.Instances).Namespace(c.namespace).Get(c.ctx, name, metav1.GetOptions{})
		c.must(err)
		return string(o.GetUID())
	}
	uids := []string{
		instance("failed", "nodeName: live, migrationState: {targetPod: failed-dead, failed: true}"),
		instance("copying", "nodeName: live, migrationState: {targetPod: copying-dead}"),
		instance("arrived", "nodeName: dead"),
		instance("exists", "nodeName: live"),
		"deleted",
	}
	c.pod("exists-dead", "dead", "10.66.0.3")
	c.persistentBlock(cidr, "live", "failed,live,dead", "copying,live,dead", "arrived,,dead", "exists,live,dead", "stopped,,dead", "active,dead")
	for i, uid := range uids {
		patch := fmt.Appendf(nil, `[{"op": "add", "path": "/spec/attributes/%d/alternateOwnerAttrs/vmi-uid", "value": %q},
		  {"op": "add", "path": "/spec/attributes/%[1]d/alternateOwnerAttrs/vm-uid", "value": "machine"}]`, i, uid)
		_, err := c.blocks.Patch(c.ctx, name(cidr), types.JSONPatchType, patch, metav1.PatchOptions{})
		c.must(err)
	}
	c.ready(c.replica())
	const before = "live: failed,live,dead copying,live,dead arrived,,dead exists,live,dead stopped,,dead active,dead"
	c.until(c.hasSlots(cidr, before))
	c.stays(300*time.Millisecond, c.hasSlots(cidr, before))

	unknown := []byte(`{"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}`)
	_, err = c.Core.CoreV1().Nodes().Patch(c.ctx, "dead", types.MergePatchType, unknown, metav1.PatchOptions{}, "status")
	c.must(err)
	c.until(c.hasSlots(cidr, "live: failed,live copying,live,dead arrived,dead exists,live,dead stopped active,dead"))
	c.awaitEvent("AddressHolderRemoved", cidr)
}

// TestSpareAddresses has machines with vacant addresses in a pool with room, and in one without.
func TestSpareAddresses(t *testing.T) {
	const roomy, tight = "10.66.0.0/28", "10.67.0.0/29"
	c := newCluster(t)
	c.pool("roomy", "10.66.0.0/16")
	c.applyf("{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: tight}, spec: {cidr: %s, blockSize: 29}}", tight)
	c.node("a")
	_, err := kubevirt.Install(c.ctx, server.Config)
	c.must(err)
	for name, instance := range map[string]struct{ binding, status string }{
		"migrated": {"masquerade", "phase: Running, migrationState: {migrationUid: m}"},
		"starting": {"masquerade", "phase: Scheduling"},
		"ended":    {"masquerade", "phase: Succeeded, migrationState: {migrationUid: m}"},
		"bridged":  {"bridge", "phase: Running, migrationState: {migrationUid: m}"},
	} {
		c.applyf(`{apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance, metadata: {name: %s, namespace: %s},
		  spec: {domain: {devices: {interfaces: [{name: default, %s: {}}]}}, networks: [{name: default, pod: {}}]}, status: {%s}}`, name, c.namespace, instance.binding, instance.status)
	}
	c.persistentBlock(roomy, "a", "migrated")
	c.persistentBlock(tight, "a", "migrated", "starting", "ended", "bridged")
	c.awaitVacant(c.replica(), "kept", 4)
	c.until(c.hasSlots(tight, "a: starting ended bridged"))
	c.until(c.hasSlots(roomy, "a: migrated"))
}

// TestLoneInstance has the default grace period of 15 minutes, which applies only to the instance of a VirtualMachine.
func TestLoneInstance(t *testing.T) {
	const cidr = "10.66.0.0/28"
	c := newCluster(t)
	c.pool("v4", "10.66.0.0/16")
	c.node("a")
	_, err := kubevirt.Install(c.ctx, server.Config)
	c.must(err)
	patch := func(operations string) {
		_, err := c.blocks.Patch(c.ctx, name(cidr), types.JSONPatchType, []byte(operations), metav1.PatchOptions{})
		c.must(err)
	}
	c.persistentBlock(cidr, "a", "lone,a", "owned,a")
	patch(`[{"op": "add", "path": "/spec/attributes/0/secondary/vmi-uid", "value": "1"},
	  {"op": "add", "path": "/spec/attributes/1/secondary/vmi-uid", "value": "2"}, {"op": "add", "path": "/spec/attributes/1/secondary/vm-uid", "value": "3"}]`)
	r := c.replica()
	c.until(c.hasSlots(cidr, "a: lone,a owned,a"))
	patch(`[{"op": "remove", "path": "/spec/attributes/0/secondary"}, {"op": "remove", "path": "/spec/attributes/1/secondary"}]`)
	c.until(c.hasSlots(cidr, "a: owned"))
	c.awaitVacant(r, "expiring", 1)
}

// ownerReads counts the requests for virtual machines and StatefulSets.
type ownerReads struct {
	next http.RoundTripper
	atomic.Int64
}

func (o *ownerReads) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.Contains(r.URL.Path, "kubevirt.io") || strings.Contains(r.URL.Path, "statefulsets") {
		o.Add(1)
	}
	return o.next.RoundTrip(r)
}

func TestPersistentLoad(t *testing.T) {
	c := newCluster(t)
	c.pool("v4", "10.66.0.0/16")
	c.node("a")
	blocks := (*machineCount + 63) / 64
	for i := range blocks {
		var slots []string
		for j := range 64 {
			slots = append(slots, fmt.Sprintf("vm%d,a", i*64+j))
		}
		c.persistentBlock(fmt.Sprintf("10.66.%d.0/26", i), "a", slots...)
	}
	var reads ownerReads
	rc := rest.CopyConfig(server.Config)
	rc.Wrap(func(next http.RoundTripper) http.RoundTripper { reads.next = next; return &reads })
	clients, err := kubeapi.New(rc)
	c.must(err)
	c.ready(c.replica(func(cfg *replicaConfig) { cfg.Clients = clients }))
	c.stays(500*time.Millisecond, func() error {
		if n := reads.Load(); n > 0 {
			return fmt.Errorf("running machines cost %d requests", n)
		}
		return nil
	})

	begin := time.Now()
	c.must(c.Core.CoreV1().Nodes().Delete(c.ctx, "a", metav1.DeleteOptions{}))
	c.until(func() error {
		if n := reads.Load(); n < int64(20+2*blocks) {
			return fmt.Errorf("only %d requests", n)
		}
		return nil
	})
	// A slow machine only lowers the rate.
	n, elapsed := reads.Load(), time.Since(begin)
	t.Logf("%d vacant addresses: %d requests in %s", blocks*64, n, elapsed)
	if float64(n) > 20*(elapsed.Seconds()+1) {
		t.Error("more than 20 requests per second")
	}
}
