package offload_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/felix"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/offload"
	"github.com/causeway-net/causeway/felix/features/offload/fastpath"
	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

// agent runs the whole dataplane, and implements its dependencies.
type agent struct {
	*felix.Dataplane
	nftables bool
	mode     felix.OffloadMode
	pods     []*host
	policies *watch.Policies
	stop     func()
}

func (*agent) Lost() []model.Endpoint                      { return nil }
func (*agent) SetTunnels([]model.Tunnel)                   {}
func (*agent) HasPods() bool                               { return true }
func (*agent) Needs(bool, func(model.ServiceID) bool) bool { return true }
func (*agent) SetInterfaces(map[string][]netip.Addr)       {}

// noBGP has the methods that a node without other features calls.
type noBGP struct{ felix.BGP }

func (noBGP) SetEgress([]model.EgressHold)                         {}
func (noBGP) WorkloadsChanged()                                    {}
func (noBGP) SetHostRoutes([]netip.Addr)                           {}
func (noBGP) BestPeers(context.Context, netip.Prefix) []netip.Addr { return nil }

func (a *agent) Endpoints() (out []model.Endpoint) {
	for _, p := range a.pods {
		out = append(out, p.endpoint())
	}
	return out
}

// endpoint returns the attachment of a pod. The pod has the name of its link.
func (h *host) endpoint() model.Endpoint {
	return model.Endpoint{Key: model.AttachmentKey{ContainerID: h.ns, IfName: "eth0"}, Namespace: "default", Pod: h.link, HostInterface: h.link, Addresses: h.addrs}
}

var options = watch.Options{Node: "a", NamespaceLabels: true, Policy: true, Interface: func(_, pod string) string { return pod }}

// start starts an agent that finds a.pods running and the objects in its datastore.
func (a *agent) start(t *testing.T, objects ...*watch.Object) {
	log := slog.New(slog.NewTextHandler(t.Output(), nil))
	dir, err := rundir.Lock(t.TempDir(), log)
	must(t, err)
	a.Dataplane, err = felix.New(felix.Config{Log: log, Node: "a", RunDir: dir, StateDir: t.TempDir(), IPAM: a, Datastore: a, FlowOffload: a.mode})
	must(t, err)
	a.Connect(felix.Consumers{BGP: noBGP{}, Bypassed: func(conntrack.Bypass) {}})
	a.policies = watch.NewPolicies(options, a.SetPolicy, func() {})
	a.policies.SetNamespace(model.Namespace{Name: "default"})
	for _, p := range a.pods {
		a.setPod(p, nil)
	}
	for _, o := range objects {
		a.policies.Set(o)
	}
	a.policies.SetPending(nil)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := task.Run(ctx, log, slices.Concat(a.Tasks(), a.FeatureTasks(), []task.Task{task.Func("policies", a.policies.Run)})...); err != nil {
			t.Error(err)
		}
	})
	a.stop = sync.OnceFunc(func() { cancel(); running.Wait(); dir.Close() })
	t.Cleanup(a.stop)
	a.configure(true)
	sandbox.Wait{Interval: 50 * time.Millisecond}.Succeeds(t, a.Healthy)
}

func (a *agent) configure(offload bool) {
	a.Set(&model.Snapshot{
		Revision: 1, Nodes: []model.Node{{Name: "a", IPv4: netip.MustParsePrefix("10.1.1.1/24")}},
		Felix: model.Felix{NFTables: a.nftables, NFTablesDisabled: !a.nftables, FlowOffload: offload, FlowOffloadLinks: "^eth"},
	})
}

func (a *agent) setPod(p *host, annotations map[string]string) {
	pod, _ := watch.ReadPod(&corev1.Pod{ObjectMeta: metav1.ObjectMeta{
		Namespace: "default", Name: p.link, UID: types.UID(p.link), Labels: map[string]string{"name": p.link}, Annotations: annotations,
	}})
	a.policies.SetPod(&pod)
}

func (a *agent) addPod(t *testing.T, n int) *host {
	p := newPod(t, n)
	a.setPod(p, nil)
	a.policies.Flush()
	must(t, a.Attach(t.Context(), p.endpoint()))
	a.pods = append(a.pods, p)
	return p
}

func (a *agent) status() *status.Status {
	var st status.Status
	a.AddStatus(&st, true)
	return &st
}

// explains waits until `explain` has a step with the text for a TCP connection over IPv4.
func (a *agent) explains(t *testing.T, from, to *host, c *conn, text string) {
	t.Helper()
	var handlers status.Config
	a.AddHandlers(&handlers)
	wait.Eventually(t, func() string {
		hop, err := handlers.Hop(t.Context(), explain.HopRequest{Packet: explain.Packet{From: from.addrs[0], To: to.addrs[0], Protocol: model.ProtocolTCP, Port: c.port}})
		must(t, err)
		if steps := fmt.Sprint(hop.Steps); !strings.Contains(steps, text) {
			return steps
		}
		return ""
	})
}

// isolate returns a policy that denies all connections to a pod.
func isolate(p *host) *watch.Object {
	return watch.Check(&networkingv1.NetworkPolicy{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "isolate"},
		Spec:       networkingv1.NetworkPolicySpec{PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"name": p.link}}},
	}, options)
}

func tableExists(t *testing.T) bool {
	exists, err := owned.Flowtable.Exists()
	must(t, err)
	return exists
}

func TestDataplaneWithNFTables(t *testing.T) { testDataplane(t, true) }
func TestDataplaneWithIPTables(t *testing.T) { testDataplane(t, false) }

// testDataplane checks offload with policy. On a kernel without a flowtable it checks the status, and that policy works.
func testDataplane(t *testing.T, nftables bool) {
	if !sandbox.ReexecTest(t) {
		return
	}
	remote := newNode(t)
	a := &agent{nftables: nftables}
	a.start(t)
	client, server, other := a.addPod(t, 1), a.addPod(t, 2), a.addPod(t, 3)
	forbidden, allowed := dial(t, client, server), dial(t, other, remote)
	if !kerneltest.HasFlowtable() {
		sandbox.SkipFeature(t, "flowtable")
		withoutFlowtable(t, a, server, forbidden, allowed)
		return
	}
	await(t, fastPath, slices.Concat(forbidden, allowed)...)
	a.explains(t, client, server, forbidden[0], "offloaded: 1 of 1 tracked connections")
	stop := keepSending(t, allowed...)

	t.Log("another pod sends with the addresses and ports of an offloaded connection")
	spoof(t, other, forbidden[1])
	spoof(t, other, forbidden[3])

	t.Log("a policy forbids offloaded connections, and allows them again")
	a.policies.Set(isolate(server))
	awaitCut(t, forbidden...)
	a.policies.Set(isolate(client))
	awaitOpen(t, forbidden...)
	await(t, fastPath, forbidden...)

	t.Log("the server gets a limit, and loses it")
	a.setPod(server, map[string]string{"qos.projectcalico.org/ingressPacketRate": "10000"})
	wait.Until(t, "the pod is excluded", func() bool { return a.status().FlowOffload.Excluded[server.link] != "" })
	await(t, normalPath, forbidden...)
	a.explains(t, client, server, forbidden[0], "not offloaded: cali2 is excluded: the pod has bandwidth, packet or connection limits")
	a.setPod(server, nil)
	await(t, fastPath, forbidden...)

	t.Log("an agent crashes and leaves its table; the policy changes before the next agent starts")
	saved := sandbox.Run(t, "nft", "list", "table", "inet", owned.Flowtable.Name)
	if a.stop(); tableExists(t) {
		t.Fatal("a stopped agent left the table")
	}
	feed(t, self, saved, "nft", "-f", "-")
	await(t, fastPath, forbidden...)
	a.start(t, isolate(server))
	awaitCut(t, forbidden...)
	a.policies.Set(isolate(client))
	udp := forbidden[1] // TCP has backed off for too long to wait for it
	awaitOpen(t, udp)
	await(t, fastPath, udp)

	t.Log("the client is deleted, and a new pod gets its addresses")
	ip(t, self, "link delete %s", client.link)
	must(t, a.Detach(t.Context(), client.endpoint()))
	a.policies.Set(isolate(server))
	spoof(t, a.addPod(t, 1), udp)

	t.Log("offload is disabled")
	stop()
	await(t, fastPath, allowed...)
	a.configure(false)
	await(t, normalPath, allowed...)
	if st := a.status().FlowOffload; st != nil || tableExists(t) {
		t.Errorf("status %+v; the table exists: %v", st, tableExists(t))
	}
	a.stop()
	feed(t, self, saved, "nft", "-f", "-")
	if _, err := felix.Cleanup(t.Context(), slog.New(slog.DiscardHandler), ""); err != nil || tableExists(t) {
		t.Errorf("Cleanup: %v; the table exists: %v", err, tableExists(t))
	}
}

// spoof sends datagrams of a UDP connection from another pod, and fails the test if the server receives one. It
// calls prepare when the other pod is ready.
func spoof(t *testing.T, from *host, c *conn, prepare ...func()) {
	t.Helper()
	source := c.LocalAddr().(*net.UDPAddr)
	ip(t, from.ns, "address add %s dev lo nodad", source.IP)
	defer ip(t, from.ns, "address delete %s/%d dev lo", source.IP, source.AddrPort().Addr().Unmap().BitLen())
	var socket *net.UDPConn
	must(t, sandbox.Do(from.ns, func() (err error) {
		socket, err = net.DialUDP("udp", source, c.RemoteAddr().(*net.UDPAddr))
		return err
	}))
	defer socket.Close()
	for _, f := range prepare {
		f()
	}
	before := c.received.Load()
	wait.Consistently(t, 500*time.Millisecond, func() error {
		if c.received.Load() != before {
			return fmt.Errorf("%s: the server received a datagram of %s", c.name, from.link)
		}
		_, err := socket.Write(make([]byte, 8))
		return err
	})
}

func withoutFlowtable(t *testing.T, a *agent, server *host, forbidden, allowed []*conn) {
	const want = "inactive: the kernel has no flowtable (modules nf_flow_table_inet and nft_flow_offload)"
	wait.Until(t, "the status has the row "+want, func() bool {
		return slices.Contains(a.status().Rows(), status.Row{Name: "Flow offload", Value: want})
	})
	if warnings := strings.Join(a.Faults().Messages(), "\n"); !strings.Contains(warnings, "nftablesFlowTableOffload has no effect") || a.Healthy() != nil || tableExists(t) {
		t.Errorf("warnings %q, health %v; the table exists: %v", warnings, a.Healthy(), tableExists(t))
	}
	await(t, normalPath, slices.Concat(forbidden, allowed)...)
	a.explains(t, a.pods[0], server, forbidden[0], "not offloaded: the kernel has no flowtable")
	a.policies.Set(isolate(server))
	awaitCut(t, forbidden...)
	await(t, normalPath, allowed...)
	a.configure(false)
	if st, warnings := a.status().FlowOffload, strings.Join(a.Faults().Messages(), "\n"); st != nil || strings.Contains(warnings, "flowtable") {
		t.Errorf("disabled: status %+v, warnings %q", st, warnings)
	}
}

func TestEBPFWithNFTables_Slow(t *testing.T) { testEBPFDataplane(t, true) }
func TestEBPFWithIPTables_Slow(t *testing.T) { testEBPFDataplane(t, false) }

// testEBPFDataplane checks the eBPF path with policy.
func testEBPFDataplane(t *testing.T, nftables bool) {
	needEBPF(t)
	if !sandbox.ReexecTest(t) {
		return
	}
	remote := newNode(t)
	a := &agent{nftables: nftables, mode: offload.PreferEBPF}
	a.start(t)
	client, server, other := a.addPod(t, 1), a.addPod(t, 2), a.addPod(t, 3)
	forbidden, allowed := dial(t, client, server), dial(t, other, remote)
	awaitLeases(t, slices.Concat(forbidden, allowed)...)
	a.explains(t, client, server, forbidden[0], "offloaded: 1 connection")
	stop := keepSending(t, allowed...)

	t.Log("another pod sends with the addresses and ports of an offloaded connection")
	for _, c := range []*conn{forbidden[1], forbidden[3]} {
		spoof(t, other, c, func() { awaitLeases(t, c) })
	}

	t.Log("no packet passes after policy has marked the connection")
	udp := forbidden[1]
	awaitLeases(t, forbidden...)
	a.policies.Set(isolate(server))
	for a.status().Policy.Connections.Cut < uint64(len(forbidden)) {
		_ = udp.echo(8, 5*time.Millisecond) // keeps the lease current
	}
	if udp.echo(8, 100*time.Millisecond) == nil {
		t.Errorf("%s passes", udp.name)
	}
	awaitCut(t, forbidden...)
	a.policies.Set(isolate(client))
	awaitOpen(t, forbidden...)
	awaitLeases(t, forbidden...)

	t.Log("the server gets a limit, and loses it")
	awaitQdisc := func(limited bool) { // the kernel drops a link's packets while it replaces the root qdisc
		sandbox.Until(t, "the root qdisc has changed", func() bool {
			return strings.Contains(sandbox.Run(t, "tc", "qdisc", "show", "dev", server.link, "root"), "noqueue") != limited
		})
	}
	a.setPod(server, map[string]string{"qos.projectcalico.org/ingressBandwidth": "1G"})
	awaitQdisc(true)
	awaitNoLeases(t, forbidden...)
	a.explains(t, client, server, forbidden[0], "not offloaded: cali2 is excluded: the pod has bandwidth, packet or connection limits")
	a.setPod(server, nil)
	awaitQdisc(false)
	awaitLeases(t, forbidden...)

	t.Log("the agent restarts")
	a.stop()
	a.start(t)
	awaitLeases(t, forbidden...)

	t.Log("the client is deleted, and a new pod gets its addresses")
	ip(t, self, "link delete %s", client.link)
	must(t, a.Detach(t.Context(), client.endpoint()))
	a.policies.Set(isolate(server))
	spoof(t, a.addPod(t, 1), udp)
	stop()
	awaitLeases(t, allowed...)
}

// TestSelection checks the path of each mode on this kernel.
func TestSelection(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	flowtable, ebpf := kerneltest.HasFlowtable(), fastpath.Check() == nil
	for text, wantEBPF := range map[string]bool{"false": false, "true": ebpf && !flowtable, "1": ebpf && !flowtable, "ebpf": ebpf} {
		cfg := offload.Config{Env: features.Env{Log: slog.New(slog.DiscardHandler)}}
		must(t, cfg.Mode.Set(text))
		if path := offload.New(cfg).String(); (path == status.OffloadEBPF) != wantEBPF {
			t.Errorf("%s selects the %s; the kernel has a flowtable: %v, tcx: %v", text, path, flowtable, ebpf)
		}
	}
	if err := new(offload.Mode).Set("bpf"); !strings.Contains(fmt.Sprint(err), "true, false or ebpf") {
		t.Errorf("an unknown mode: %v", err)
	}
}
