package upgrade_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
	"github.com/causeway-net/causeway/ipam/manifest"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/sandbox"
)

// withoutPersistence is 0.5.0, the last release without persistent addresses.
const withoutPersistence = "1930301"

const machineObjects = `{apiVersion: projectcalico.org/v3, kind: IPPool, metadata: {name: pods}, spec: {cidr: 10.1.0.0/16}}
---
{apiVersion: projectcalico.org/v3, kind: KubeControllersConfiguration, metadata: {name: default}, spec: {controllers: {node: {leakGracePeriod: 1s}}}}`

var wait = sandbox.Wait{Timeout: time.Minute, Interval: 100 * time.Millisecond}

// TestPersistentAddresses checks the statements of docs/reference/downgrade.md with the programs of 0.5.0.
func TestPersistentAddresses(t *testing.T) {
	older := os.Getenv(binVar)
	if older == "" {
		runIsolated(t, build(t, withoutPersistence, t.TempDir()))
		return
	}
	newer, err := filepath.Abs(filepath.Join(root, "bin"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, c := t.Context(), newMixedCluster(t, newer)

	// All of these addresses are in the block of n1.
	idle, db, web := c.newMachine("idle"), c.newMachine("db"), c.newMachine("web")
	c.must(idle.Stop(ctx))
	replica := c.runReplica("n1", map[string]string{model.AnnotationPersistentAddresses: "true"})
	c.await(replica, "vacant")
	c.restart(db, "n2", true)
	c.restart(web, "n3", true)
	migration := c.beginMigration(db, "n3", true)

	t.Log("an older owner of the block keeps vacant, lent and shared addresses")
	c.runAgent("n1", older)
	client := c.addPod("n1", "client")
	c.must(c.Lab.Node("n1").GC(ctx))
	wait.Consistently(t, 3*time.Second, func() error { return c.check(idle.addr, "vacant") })
	c.await(db.addr, "n2 n3")
	c.endMigration(migration)
	c.await(db.addr, "n3")
	c.ping(client, db.addr)

	t.Log("an older agent gives ordinary addresses")
	c.endMigration(c.beginMigration(db, "n1", false))
	c.await(db.addr, "vacant")
	c.restart(db, "n1", false)
	c.restart(db, "n2", true)

	t.Log("a machine from before the upgrade can migrate after a restart")
	early := c.newMachine("early")
	refused, err := early.Migrate(ctx, "n2")
	c.must(err)
	if err := refused.Advance(ctx, kubevirt.Scheduled); err == nil || !strings.Contains(err.Error(), ipam.ErrRenumbers.Error()) {
		t.Fatalf("the target of a guest with ordinary addresses: %v", err)
	}
	c.must(refused.Cancel(ctx))
	c.restart(early, "n2", false)
	early.addr = c.Sandbox(early.Pod).Address(false)
	c.ping(client, early.addr)
	c.restart(early, "n2", true)

	t.Log("a downgraded agent keeps a running machine, and the next upgrade restores its owner")
	c.runAgent("n2", older)
	c.addPod("n2", "other")
	c.ping(client, db.addr)
	c.awaitLog("n2", "allocates a local pod's address to another owner")
	c.runAgent("n2", newer)
	c.restart(db, "n2", true)

	t.Log("the newer admission policy keeps a downgraded agent from freeing the address of a stopped machine")
	c.runAgent("n2", older)
	c.must(db.Stop(ctx))
	c.awaitLog("n2", "only the controller frees")
	c.await(db.addr, "n2")
	c.runAgent("n2", newer)
	c.await(db.addr, "vacant")

	t.Log("a downgraded agent routes to the target of a migration")
	c.runAgent("n1", newer)
	c.restart(db, "n1", true)
	migration = c.beginMigration(db, "n2", true)
	c.runAgent("n2", older)
	c.awaitLocalRoute("n2", db.addr, true)
	c.runAgent("n2", newer)
	c.awaitLocalRoute("n2", db.addr, false)

	t.Log("an older controller frees the addresses of a deleted Node, and drops the alternate holders in their blocks")
	c.runController(older)
	c.must(c.Lab.Node("n3").Daemon("agent").Stop(ctx))
	c.must(c.Cluster.DeletePod(ctx, web.Namespace, web.Pod.Name))
	c.must(c.Cluster.Core.Nodes().Delete(ctx, "n3", metav1.DeleteOptions{}))
	c.await(web.addr, "ordinary")
	c.await(db.addr, "n1")
	c.await(idle.addr, "vacant")
	c.must(migration.Cancel(ctx))
	c.must(migration.Finish(ctx))

	t.Log("the preparation of a downgrade frees the addresses")
	c.runController(newer)
	c.apply("{apiVersion: projectcalico.org/v3, kind: IPAMConfiguration, metadata: {name: default}, spec: {autoAllocateBlocks: true, strictAffinity: false, kubeVirtVMAddressPersistence: Disabled}}")
	c.must(db.Stop(ctx))
	c.await(db.addr, "vacant")
	c.restart(db, "n1", false)
	if shown := c.ctl("ipam", "show"); !strings.Contains(shown, db.addr.String()) {
		t.Errorf("%s is missing in:\n%s", db.addr, shown)
	}
	c.ctl("ipam", "release", db.addr.String())
	c.await(db.addr, "ordinary")
	c.await(replica, "vacant")
	c.await(c.runReplica("n2", nil), "ordinary")
	c.ctl("ipam", "release", replica.String())
	c.await(replica, "ordinary")

	t.Log("after an unprepared downgrade an address ends with its pod, and a vacant one needs the newer causewayctl")
	c.must(apiserver.Apply(ctx, c.Cluster.Server.Config, filepath.Join(older, "..", "deploy", "policies", "node-binding.yaml")))
	c.runController(older)
	c.runAgent("n1", older)
	c.runAgent("n2", older)
	c.must(idle.Delete(ctx))
	c.must(early.Stop(ctx))
	c.await(early.addr, "ordinary")
	c.await(idle.addr, "vacant")
	c.ctl("ipam", "release", idle.addr.String())
	c.await(idle.addr, "ordinary")
}

// mixedCluster is a lab in which each agent and the controller can have another release.
type mixedCluster struct {
	kubevirt.LabKubelet
	t  *testing.T
	kv *kubevirt.Controller
}

// machine is a virtual machine without a guest. Its pod answers pings.
type machine struct {
	*kubevirt.Machine
	addr netip.Addr
}

func newMixedCluster(t *testing.T, bin string) *mixedCluster {
	ctx, c := t.Context(), &mixedCluster{t: t}
	server, err := apiserver.Start(t.TempDir())
	c.must(err)
	t.Cleanup(server.Stop)
	c.Cluster, err = kubelab.Install(ctx, server, filepath.Join(root, "deploy"))
	c.must(err)
	c.apply(machineObjects)
	topology, err := lab.Load("testdata/machines.clab.yml")
	c.must(err)
	c.Lab, err = lab.Up(ctx, topology, lab.Options{Name: fmt.Sprint("machines-", os.Getpid()), BinDir: bin, Ephemeral: true, NoAgents: true})
	c.must(err)
	t.Cleanup(func() { c.must(c.Lab.Down(context.Background())) })
	for i, name := range []string{"n1", "n2", "n3"} {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
		node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: fmt.Sprint("192.0.2.", i+1)}}
		c.must(c.Cluster.Join(ctx, c.Lab.Node(name), node))
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("the agents of %s:\n%s", name, c.log(name))
			}
		})
		c.runAgent(name, bin)
	}
	_, err = c.Cluster.Controller(ctx, c.Lab.Node("switch"), "n1")
	c.must(err)
	c.runController(bin)
	c.kv, err = kubevirt.Install(ctx, server.Config)
	c.must(err)
	c.kv.Kubelet = c.LabKubelet
	return c
}

func (c *mixedCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *mixedCluster) apply(objects string) {
	_, err := apiserver.ApplyYAML(c.t.Context(), c.Cluster.Server.Config, []byte(objects))
	c.must(err)
}

// run replaces a node's agent or controller.
func (c *mixedCluster) run(node, bin string, args ...string) {
	d := c.Lab.Node(node).NewDaemon(args[0], append([]string{filepath.Join(bin, "causeway")}, args...)...)
	c.must(d.Stop(c.t.Context()))
	c.must(d.Start(c.t.Context()))
}

func (c *mixedCluster) runAgent(node, bin string) {
	c.run(node, bin, "agent")
	wait.Succeeds(c.t, func() error { return c.Lab.Node(node).CNIStatus(c.t.Context()) })
}

func (c *mixedCluster) runController(bin string) {
	c.run("switch", bin, "controller", "--kubeconfig", "/run/kubeconfig", "--no-default-pools", "--node-grace", "1s")
}

// ctl runs the newer causewayctl as an administrator.
func (c *mixedCluster) ctl(args ...string) string {
	n := c.Lab.Node("switch")
	c.must(os.WriteFile(n.Path("/run/admin"), kubelab.Kubeconfig(c.Cluster.Server.Config.BearerToken), 0o600))
	out, err := n.Exec(c.t.Context(), append([]string{"causewayctl", "--kubeconfig", "/run/admin"}, args...)...)
	c.must(err)
	return out
}

func (c *mixedCluster) log(node string) string {
	text, err := os.ReadFile(c.Lab.Node(node).Daemon("agent").LogPath())
	c.must(err)
	return string(text)
}

func (c *mixedCluster) awaitLog(node, text string) {
	c.t.Helper()
	wait.Until(c.t, text, func() bool { return strings.Contains(c.log(node), text) })
}

func (c *mixedCluster) awaitLocalRoute(node string, addr netip.Addr, want bool) {
	c.t.Helper()
	wait.Until(c.t, fmt.Sprintf("route to the local pod: %t", want), func() bool {
		routes, err := c.Lab.Node(node).Exec(c.t.Context(), "ip", "route", "show", addr.String())
		return err == nil && strings.Contains(routes, "dev cali") == want
	})
}

// addPod starts an ordinary pod, and waits until the agent has written its block.
func (c *mixedCluster) addPod(node, name string) *lab.Pod {
	pod, err := c.Cluster.Core.Pods("default").Create(c.t.Context(), kubelab.NewPod(node, "default", name), metav1.CreateOptions{})
	c.must(err)
	c.must(c.Start(c.t.Context(), pod))
	started := c.Sandbox(pod)
	wait.Until(c.t, "the block has the pod", func() bool { return c.slot(started.Address(false)).Attrs[ipam.AttrPod] == name })
	return started
}

// runReplica sets the annotations of a StatefulSet's template, starts and deletes its pod, and returns the pod's address.
func (c *mixedCluster) runReplica(node string, annotations map[string]string) netip.Addr {
	ctx := c.t.Context()
	text, err := json.Marshal(annotations)
	c.must(err)
	c.apply(fmt.Sprintf(`{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: queue, namespace: default}, spec: {selector: {matchLabels: {app: queue}},
  template: {metadata: {labels: {app: queue}, annotations: %s}, spec: {containers: [{name: c, image: none}]}}}}`, text))
	set, err := c.Cluster.Dynamic.Resource(appsv1.SchemeGroupVersion.WithResource("statefulsets")).Namespace("default").Get(ctx, "queue", metav1.GetOptions{})
	c.must(err)
	pod := kubelab.NewPod(node, "default", "queue-0")
	pod.Annotations = annotations
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, set.GroupVersionKind())}
	pod, err = c.Cluster.Core.Pods("default").Create(ctx, pod, metav1.CreateOptions{})
	c.must(err)
	c.must(c.Start(ctx, pod))
	addr := c.Sandbox(pod).Address(false)
	c.must(c.Stop(ctx, pod))
	c.must(c.Cluster.DeletePod(ctx, pod.Namespace, pod.Name))
	return addr
}

func (c *mixedCluster) ping(from *lab.Pod, to netip.Addr) {
	c.t.Helper()
	wait.Succeeds(c.t, func() error {
		_, err := from.Exec(c.t.Context(), "ping", "-c1", "-W1", to.String())
		return err
	})
}

// newMachine starts a machine on n1.
func (c *mixedCluster) newMachine(name string) machine {
	m, err := c.kv.Create(c.t.Context(), kubevirt.Spec{Name: name})
	c.must(err)
	c.must(m.Start(c.t.Context(), "n1"))
	return machine{m, c.Sandbox(m.Pod).Address(false)}
}

func (c *mixedCluster) checkKept(m machine, pod *corev1.Pod, kept bool) {
	c.t.Helper()
	if got := c.Sandbox(pod).Address(false); (got == m.addr) != kept {
		c.t.Fatalf("%s had %s, and has %s on %s", m.Name, m.addr, got, pod.Spec.NodeName)
	}
}

func (c *mixedCluster) restart(m machine, node string, keepsAddress bool) {
	c.t.Helper()
	c.must(m.Stop(c.t.Context()))
	c.must(m.Start(c.t.Context(), node))
	c.checkKept(m, m.Pod, keepsAddress)
}

func (c *mixedCluster) beginMigration(m machine, node string, keepsAddress bool) *kubevirt.Migration {
	c.t.Helper()
	migration, err := m.Migrate(c.t.Context(), node)
	c.must(err)
	c.must(migration.Advance(c.t.Context(), kubevirt.Running))
	c.checkKept(m, migration.Target, keepsAddress)
	return migration
}

func (c *mixedCluster) endMigration(migration *kubevirt.Migration) {
	c.must(migration.Advance(c.t.Context(), kubevirt.Succeeded))
	c.must(migration.Finish(c.t.Context()))
}

func (c *mixedCluster) slot(addr netip.Addr) ipam.Slot {
	name := v3.BlockName(netip.PrefixFrom(addr, 26).Masked())
	text, err := c.Cluster.Core.RESTClient().Get().AbsPath("/apis/projectcalico.org/v3/ipamblocks", name).SetHeader("Accept", "application/json").DoRaw(c.t.Context())
	c.must(err)
	var object v3.IPAMBlock
	c.must(json.Unmarshal(text, &object))
	b, err := manifest.FromV3(&object)
	c.must(err)
	return b.Slots[b.Ordinal(addr)]
}

// check compares the state of an address with "ordinary", "vacant", or the nodes of its active and alternate holder.
func (c *mixedCluster) check(addr netip.Addr, want string) error {
	s := c.slot(addr)
	got := strings.TrimSuffix(s.Attrs[ipam.AttrNode]+" "+s.Alternate[ipam.AttrNode], " ")
	switch {
	case !s.Persistent():
		got = "ordinary"
	case s.Vacant():
		got = "vacant"
	}
	if got != want {
		return fmt.Errorf("%s: got %q, want %q", addr, got, want)
	}
	return nil
}

func (c *mixedCluster) await(addr netip.Addr, want string) {
	c.t.Helper()
	wait.Succeeds(c.t, func() error { return c.check(addr, want) })
}
