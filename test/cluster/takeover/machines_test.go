package takeover

import (
	"context"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

var withMachines = flag.Bool("machines", false, "run TestMachines instead of TestTakeover; needs Calico 3.32")

var machineWait = sandbox.Wait{Timeout: time.Minute, Interval: 200 * time.Millisecond}

// TestMachines follows KubeVirt's machines through a takeover.
//
// While Calico runs, they stay in the rack of node1 and node2. In the other rack BIRD cannot resolve the next hop of a
// route from the mesh, and installs an elevated one as unreachable, also if it comes from Calico.
func TestMachines(t *testing.T) {
	if !*withMachines {
		t.Skip("needs -machines")
	}
	ctx, stop := signal.NotifyContext(t.Context(), os.Interrupt, syscall.SIGTERM)
	t.Cleanup(stop)
	s := newCluster(ctx, t)
	kv, err := kubevirt.Install(ctx, s.c.Config()) // Calico finds the CRDs only when it starts
	s.must(err)
	kv.Kubelet = realKubelet{s}
	s.installCalico(ctx)
	s.must(s.c.LoadCauseway(ctx))
	s.must(s.c.Apply(ctx, s.testdata("namespaces.yaml")))
	for i, node := range []string{"node1", "node2"} {
		client := newPod("routed", "client", i, s.c.Node(node))
		s.must(s.create(ctx, client))
		s.pods = append(s.pods, s.enter(ctx, client))
	}
	stopped := s.newMachine(ctx, kv, "stopped", "node1")
	stopped.stop(ctx)
	db := s.newMachine(ctx, kv, "db", "node1")
	// Packets that are lost while Calico alone starts the machine do not count against the takeover.
	pause(ctx, 2*time.Second)
	db.checkTraffic(ctx)

	s.takeover(ctx, "start", "--image", image)
	s.takeover(ctx, "node", "node1")
	db.requireNoLoss(ctx)
	db.migrate(ctx, "node2", func() { s.takeover(ctx, "check") })
	db.migrate(ctx, "node1", func() {})
	s.takeover(ctx, "revert", "node1")
	s.takeover(ctx, "node", "node1") // Causeway has added this pod
	// The revert withdraws the elevated route. BIRD briefly installs the ToR's echo of it as unreachable.
	db.checkTraffic(ctx)
	db.restart(ctx, "node2")
	db.restart(ctx, "node1")

	// Calico needs an IPAMHandle for this one. After a forced deletion its DEL leaves the holder in the block.
	late := s.newMachine(ctx, kv, "late", "node1")
	late.restart(ctx, "node2")
	late.powerOff()
	s.must(s.client.CoreV1().Pods("routed").Delete(ctx, late.Pod.Name, *metav1.NewDeleteOptions(0)))
	s.must(late.Stop(ctx))

	s.takeover(ctx, "node", "--all")
	late.start(ctx, "node3")
	s.must(s.checkCollector(ctx))
	s.takeover(ctx, "finish", "--yes", "--backup-dir", s.log.dir)
	s.finished = true
	db.requireNoLoss(ctx)
	late.requireNoLoss(ctx)
	db.migrate(ctx, "node3", func() {})
	db.restart(ctx, "node2")
	stopped.start(ctx, "node4")
	machineWait.Succeeds(t, func() error { return s.checkProblems(ctx, []string{"node1", "node2", "node3", "node4"}) })
}

// realKubelet waits for the cluster's kubelets. It stops a pod by deleting it.
type realKubelet struct{ s *scenario }

func (k realKubelet) Start(ctx context.Context, p *pod) error {
	defer k.s.owners.remove(p) // a migration's target has the same addresses
	return k.s.create(ctx, p)
}

func (k realKubelet) Stop(ctx context.Context, p *pod) error { return k.s.remove(ctx, p) }

func (s *scenario) enter(ctx context.Context, p *pod) *cluster.Pod {
	running, err := s.c.Pod(ctx, p.Namespace, p.Name)
	s.must(err)
	return running
}

// machine is a virtual machine whose guest answers the probes of the scenario's pods and of the outside host.
type machine struct {
	*kubevirt.Machine
	s     *scenario
	addrs []netip.Addr // of its first pod

	guest      *kubevirt.Guest
	binding    *kubevirt.Binding
	probes     []*traffic.Probe
	stopProbes context.CancelFunc
}

func (s *scenario) newMachine(ctx context.Context, kv *kubevirt.Controller, name, node string) *machine {
	created, err := kv.Create(ctx, kubevirt.Spec{Namespace: "routed", Name: name, EditPod: func(p *pod) {
		p.Spec = newPod("routed", name, 0, s.c.Node(p.Spec.NodeName)).Spec
	}})
	s.must(err)
	m := &machine{Machine: created, s: s}
	m.start(ctx, node)
	s.t.Cleanup(m.powerOff)
	return m
}

// bind checks the addresses of a new pod, and prepares it for the guest.
func (m *machine) bind(ctx context.Context, p *pod) *kubevirt.Binding {
	if m.addrs == nil {
		m.addrs = addresses(p)
	}
	if !slices.Equal(addresses(p), m.addrs) {
		m.s.t.Fatalf("%s has the addresses %v, want %v", p.Name, addresses(p), m.addrs)
	}
	b, err := kubevirt.Bind(m.s.enter(ctx, p))
	m.s.must(err)
	return b
}

func (m *machine) start(ctx context.Context, node string) {
	s := m.s
	s.log.action("start of machine %s on %s", m.Name, node)
	s.must(m.Start(ctx, node))
	m.binding = m.bind(ctx, m.Pod)
	var err error
	m.guest, err = kubevirt.Boot(ctx, m.binding)
	s.must(err)
	m.awaitHolder(ctx, m.Pod.Name)

	ctx, m.stopProbes = context.WithCancel(ctx)
	s.must(s.prober.ServeTCP(ctx, m.guest, peerPort))
	s.must(s.prober.ServeUDP(ctx, traffic.Server{At: m.guest, Port: peerPort}))
	m.probes = nil
	for _, client := range []traffic.Space{s.pods[0], s.pods[1], s.c.Outside()} {
		add := func(mode traffic.Mode, addr netip.Addr) {
			m.probes = append(m.probes, &traffic.Probe{Mode: mode, From: client, To: m.Name, Target: netip.AddrPortFrom(addr, peerPort), Interval: 50 * time.Millisecond})
		}
		add(tcpFlow, m.addrs[0])
		add(udpFlow, m.addrs[0])
		add(udpFlow, m.addrs[1]) // no TCP: Calico 3.32.1 routes IPv6 to a target before the switch
	}
	s.must(s.prober.Start(ctx, m.probes...))
	m.checkTraffic(ctx)
}

// powerOff ends the guest, and closes the files that would keep its pod's network namespace.
func (m *machine) powerOff() {
	m.stopProbes()
	m.guest.Close()
	m.binding.Pod.(*cluster.Pod).Close()
}

func (m *machine) stop(ctx context.Context) {
	m.powerOff()
	m.s.must(m.Stop(ctx))
	m.awaitHolder(ctx, "")
}

func (m *machine) restart(ctx context.Context, node string) {
	m.stop(ctx)
	m.start(ctx, node)
}

// migrate moves the guest. whileRunning is called before the switch, when two pods have the addresses.
func (m *machine) migrate(ctx context.Context, node string, whileRunning func()) {
	s := m.s
	s.log.action("migration of machine %s from %s to %s", m.Name, m.Pod.Spec.NodeName, node)
	migration, err := m.Migrate(ctx, node)
	s.must(err)
	s.must(migration.Advance(ctx, kubevirt.PreparingTarget))
	source, target := m.binding, m.bind(ctx, migration.Target)
	s.must(m.guest.Plug(ctx, target))
	s.must(migration.Advance(ctx, kubevirt.Running))
	whileRunning()
	pause(ctx, 2*time.Second) // QEMU copies memory
	s.log.step("switch")
	m.guest.Resume(target)
	m.binding = target
	s.must(m.guest.Announce())
	// The RARP alone must move the traffic.
	ipv4 := slices.DeleteFunc(slices.Clone(m.probes), func(p *traffic.Probe) bool { return p.Target.Addr().Is6() })
	limited, cancel := context.WithTimeout(ctx, sandbox.Slow(30*time.Second))
	defer cancel()
	if err := traffic.AwaitReplies(limited, ipv4...); err != nil {
		s.fail("after the switch: %v", err)
	}
	s.must(migration.Advance(ctx, kubevirt.Succeeded))
	m.guest.Unplug(source)
	source.Pod.(*cluster.Pod).Close()
	s.must(migration.Finish(ctx))
	m.awaitHolder(ctx, m.Pod.Name)
	m.checkTraffic(ctx)
}

// awaitHolder waits until the blocks give the machine's addresses to one pod, or to none.
func (m *machine) awaitHolder(ctx context.Context, name string) {
	machineWait.Succeeds(m.s.t, func() error {
		slots, err := m.s.allocations(ctx)
		if err != nil {
			return err
		}
		for _, addr := range m.addrs {
			slot := slots[addr]
			if slot.HandleID == nil || *slot.HandleID != "k8s-pod-network.vmi.routed."+m.Name || slot.ActiveOwnerAttrs["pod"] != name || len(slot.AlternateOwnerAttrs) > 0 {
				return fmt.Errorf("%s has the attribute %+v, want the machine's handle and the pod %q", addr, slot, name)
			}
		}
		return nil
	})
}

// checkTraffic requires that all flows work. It logs the losses since its previous call, and returns those of IPv4 that
// BIRD has not caused. The ToRs' zebra replaces an IPv6 route by deleting it first.
func (m *machine) checkTraffic(ctx context.Context) (total int) {
	m.s.must(traffic.AwaitReplies(ctx, m.probes...))
	before := time.Now()
	m.s.must(traffic.AwaitReplies(ctx, m.probes...))
	for _, p := range m.probes {
		packets := p.Take(before)
		lost, outage := traffic.Loss(packets)
		for _, v := range violations(p, packets) {
			m.s.log.detail("%s", v)
			if p.Target.Addr().Is4() && !v.lostByBIRD(m.s.birdGaps()) {
				total += len(v.packets)
			}
		}
		m.s.log.printf("%s: %d of %d packets lost, longest outage %v", p, lost, len(packets), outage.Round(time.Millisecond))
	}
	return total
}

func (m *machine) requireNoLoss(ctx context.Context) {
	if lost := m.checkTraffic(ctx); lost > 0 {
		m.s.fail("machine %s has lost %d packets", m.Name, lost)
	}
}
