package machines

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// tour moves the machine away from its blocks' owner, between two other nodes, and back. The last two targets have a
// learned route for the address (calico#8663). Each target's link has another MAC than the guest (kubevirt#16696).
func tour(t *testing.T, m *machine) {
	if m.WireGuard {
		capture, err := traffic.StartCapture(m.Node("spine"), netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/64"))
		must(t, err)
		defer func() { must(t, capture.Stop().Err()) }()
	}
	for _, node := range []string{"n3", "n2", "n1"} {
		source := m.objects.Pod
		m.migrate(t, node)
		// The address must stay in the peers' selectors without the old Pod.
		must(t, m.objects.DeletePod(m.ctx(), source))
		m.awaitNoProblems(t)
		m.awaitOffload(t, node)
		m.openIdle(t)
	}
	t.Log(m.figures)
}

// failedBeforeRARP fails or cancels migrations, which must not cost a packet in either family (calico#13419).
func failedBeforeRARP(t *testing.T, m *machine) {
	for _, node := range []string{"n3", "n1"} {
		start := time.Now()
		for _, end := range []func(*kubevirt.Migration, context.Context) error{(*kubevirt.Migration).Fail, (*kubevirt.Migration).Cancel} {
			g := m.begin(t, node).prepare(t)
			must(t, end(g.Migration, m.ctx()))
			sandbox.Wait{Interval: 100 * time.Millisecond}.Consistently(t, time.Second, func() error { return g.noLocalRoute(t, node) })
			g.finish(t)
			m.awaitAll(t, "after the failure")
		}
		early := m.begin(t, node)
		early.advance(t, kubevirt.Scheduled)
		must(t, early.Cancel(m.ctx()))
		must(t, m.objects.DeletePod(m.ctx(), early.Target))
		m.noLoss(t, start)
		m.migrate(t, node)
	}
}

// failedAfterRARP resumes the guest in the source, as libvirt does if the target fails after it has loaded the memory.
// QEMU sends no RARP then.
func failedAfterRARP(t *testing.T, m *machine) {
	m.set(t, "felixconfigurations", "default", "liveMigrationRouteConvergenceTime", `"2s"`)
	guest := m.guest.(*played)
	g := m.begin(t, "n3").prepare(t)
	g.move(t)
	eventually(t, "the source yields", func() error { return g.noLocalRoute(t, g.source) })
	guest.Resume(g.from)
	must(t, g.Fail(m.ctx()))
	m.awaitAll(t, "after the failure")
	eventually(t, "the target yields", func() error { return g.noLocalRoute(t, g.target) })
	g.finish(t)
	m.awaitAll(t, "without the target")
	m.awaitNoTraces(t, m.addresses, routingNodes...)
}

// backToBack removes each source at once, and has the next migration queued by then.
func backToBack(t *testing.T, m *machine) {
	g := m.begin(t, "n3")
	for _, node := range []string{"n1", "n3", "n2", "n1"} {
		g.prepare(t)
		m.guest.move(t, g)
		g.advance(t, kubevirt.Succeeded)
		next := m.begin(t, node)
		next.advance(t, kubevirt.Pending)
		g.finish(t)
		g = next
	}
	g.prepare(t).measure(t)
}

func noRARP(t *testing.T, m *machine) {
	for _, node := range []string{"n3", "n1"} {
		g := m.begin(t, node).prepare(t)
		m.guest.(*played).Resume(g.to)
		g.complete(t)
	}
}

// rarpAtTheEnd sends the first RARP while KubeVirt writes the end of the migration (calico#13152).
func rarpAtTheEnd(t *testing.T, m *machine) {
	seed := sandbox.Seed()
	t.Logf("CAUSEWAY_TEST_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	guest := m.guest.(*played)
	for range 4 {
		g := m.begin(t, m.otherRack()).prepare(t)
		guest.Resume(g.to)
		sent := make(chan error, 1)
		time.AfterFunc(time.Duration(random.IntN(30_000))*time.Microsecond, func() { sent <- guest.Announce() })
		g.advance(t, kubevirt.Succeeded)
		must(t, <-sent)
		g.complete(t)
	}
}

// lateConnections opens connections after the first copy, up to the moment of the switch.
func lateConnections(t *testing.T, m *machine) {
	for _, node := range []string{"n3", "n1"} {
		g := m.begin(t, node).prepare(t)
		m.openIdle(t)
		g.measure(t)
	}
}

// convergenceTime lets the timer of one migration expire during the next (calico#13161). The end of the elevated
// priority must cost no packet, also when the machine is on its blocks' owner.
func convergenceTime(t *testing.T, m *machine) {
	m.set(t, "felixconfigurations", "default", "liveMigrationRouteConvergenceTime", `"3s"`)
	m.migrate(t, "n3")
	start := time.Now()
	g := m.begin(t, "n2").prepare(t)
	sandbox.Wait{Interval: 200 * time.Millisecond}.Consistently(t, 3*time.Second, func() error { return g.noLocalRoute(t, g.target) })
	g.prepare(t)
	m.noLoss(t, start)
	g.measure(t)

	start = time.Now()
	m.awaitNoTraces(t, m.addresses, routingNodes...)
	m.noLoss(t, start)
	m.migrate(t, "n1")
	start = time.Now()
	m.awaitNoTraces(t, m.addresses, routingNodes...)
	m.noLoss(t, start)
}

// restarts kills a node's agent in each state of one migration. That must cost no packet.
func restarts(node string) func(*testing.T, *machine) {
	return func(t *testing.T, m *machine) {
		restart := func(when string) {
			t.Helper()
			start := time.Now()
			m.killAgent(t, node)
			m.startAgent(t, node)
			m.awaitAll(t, "after a restart "+when)
			m.noLoss(t, start)
		}
		g := m.begin(t, "n3")
		g.advance(t, kubevirt.Scheduling)
		restart("before the ADD")
		g.advance(t, kubevirt.Scheduled)
		restart("after the ADD")
		g.prepare(t)
		restart("during the copy")
		g.prepare(t).move(t)
		eventually(t, "the source yields", func() error { return g.noLocalRoute(t, g.source) })
		m.awaitBusy(t, "without the source's route")
		restart("after the switch")
		g.advance(t, kubevirt.Succeeded)
		restart("after the end")
		g.complete(t)
		restart("after the DEL")
	}
}

// downAtSwitch moves the guest while an agent is dead. The connections continue when it is back.
func downAtSwitch(node string) func(*testing.T, *machine) {
	return func(t *testing.T, m *machine) {
		g := m.begin(t, "n3").prepare(t)
		m.killAgent(t, node)
		m.guest.move(t, g)
		g.advance(t, kubevirt.Succeeded)
		time.Sleep(time.Second) // the agent misses all RARPs
		m.startAgent(t, node)
		g.complete(t)
	}
}

// apiAway moves the guest while the agents have no API server. Only tunnels need it for the switch.
func apiAway(t *testing.T, m *machine) {
	g := m.begin(t, "n3").prepare(t)
	m.kube.SetReachable(false)
	m.guest.move(t, g)
	time.Sleep(2 * time.Second) // longer than the source relays packets
	if !m.VXLAN && !m.WireGuard {
		m.awaitAll(t, "without the API server")
	}
	m.kube.SetReachable(true)
	g.complete(t)
}

// drainedSource evacuates a drained node, and then migrates back to it.
func drainedSource(t *testing.T, m *machine) {
	m.shell(t, "n1", "causewayctl drain")
	defer m.shell(t, "n1", "causewayctl drain --undo")
	m.migrate(t, "n3", "n1")
	t.Log(m.figures)
}
