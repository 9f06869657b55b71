package machines

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/kubevirt"
	"github.com/causeway-net/causeway/test/sandbox"
	"github.com/causeway-net/causeway/test/topology/machines/wire"
)

// hypervisor runs the program in ./guest behind the tap of a pod.
type hypervisor interface {
	boot(t *testing.T, in *kubevirt.Binding)
	plug(t *testing.T, target *kubevirt.Binding)
	// move returns the time for which the guest was paused.
	move(t *testing.T, g *migration) time.Duration
	unplug(from *kubevirt.Binding)
	halt()
}

// played is the hypervisor whose guest is a network namespace.
type played struct {
	*kubevirt.Guest
	process *exec.Cmd
}

func (p *played) boot(t *testing.T, in *kubevirt.Binding) {
	var err error
	p.Guest, err = kubevirt.Boot(t.Context(), in)
	must(t, err)
	p.process = exec.Command(filepath.Join(sandbox.Bin(), "guest"))
	p.process.Stderr = os.Stderr
	_, err = p.process.StdinPipe()
	must(t, err)
	must(t, p.Do(p.process.Start))
}

func (p *played) plug(t *testing.T, target *kubevirt.Binding) { must(t, p.Plug(t.Context(), target)) }
func (p *played) unplug(from *kubevirt.Binding)               { p.Unplug(from) }

func (p *played) move(t *testing.T, g *migration) time.Duration {
	p.Resume(g.to)
	must(t, p.Announce())
	return 0
}

func (p *played) halt() {
	kill(p.process)
	p.Close()
}

// kill may be called again.
func kill(cmd *exec.Cmd) {
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
}

// machine is a virtual machine with its traffic.
type machine struct {
	*bed
	objects   *kubevirt.Machine
	guest     hypervisor
	binding   *kubevirt.Binding // of the pod that has the guest
	addresses pair

	flows    []*flow
	tokens   uint64
	detector wire.Detector
	probes   int // the number of different forbidden packets
	figures  figures
}

// start starts a machine on n1, which then owns its blocks. The end of the test deletes it, and checks that nothing is left.
func (b *bed) start(t *testing.T, guest hypervisor, annotations map[string]string) *machine {
	b.machines++
	spec := kubevirt.Spec{Name: fmt.Sprint("vm", b.machines), Labels: map[string]string{"app": "machine"}, Annotations: annotations}
	objects, err := b.virt.Create(b.ctx(), spec)
	must(t, err)
	m := &machine{bed: b, objects: objects, guest: guest, figures: figures{}}
	m.boot(t, "n1")
	t.Cleanup(func() { m.delete(t) })
	must(t, equal(m.slots(t), 2))
	m.startTraffic(t)
	return m
}

func (m *machine) boot(t *testing.T, node string) {
	eventually(t, "the machine starts", func() error { return m.objects.Start(m.ctx(), node) })
	pod := m.kubelet.Sandbox(m.objects.Pod)
	m.addresses = addressesOf(pod)
	var err error
	m.binding, err = kubevirt.Bind(pod)
	must(t, err)
	m.publishServices(t)
	m.guest.boot(t, m.binding)
}

func (m *machine) node() string { return m.objects.Pod.Spec.NodeName }

// otherRack returns the next target of a machine that moves back and forth.
func (m *machine) otherRack() string {
	if m.node() == "n3" {
		return "n1"
	}
	return "n3"
}

func (m *machine) publishServices(t *testing.T) {
	m.publish(t, m.clusterIP, m.node(), m.addresses)
	m.publish(t, m.nodePort, m.node(), m.addresses)
}

func (m *machine) halt() {
	for _, f := range m.flows {
		f.conn.Close()
	}
	m.flows = nil
	m.guest.halt()
}

func (m *machine) delete(t *testing.T) {
	if t.Failed() {
		m.report(t, m.addresses)
	}
	m.halt()
	m.kube.SetReachable(true)
	for _, n := range m.Agents() {
		m.startAgent(t, n.Name())
	}
	must(t, m.objects.Delete(m.ctx()))
	eventually(t, "the addresses are freed", func() error { return equal(m.slots(t), 0) })
	m.awaitNoTraces(t, m.addresses)
}

// slots counts the machine's handle in the blocks.
func (m *machine) slots(t *testing.T) int {
	blocks, err := m.kube.Dynamic.Resource(calico.WithResource("ipamblocks")).List(m.ctx(), metav1.ListOptions{})
	must(t, err)
	text, err := blocks.MarshalJSON()
	must(t, err)
	return strings.Count(string(text), fmt.Sprintf(`.vmi.%s.%s"`, namespace, m.objects.Name))
}

func (b *bed) killAgent(t *testing.T, node string) {
	must(t, b.Node(node).Daemon("agent").Kill(b.ctx()))
}

func (b *bed) startAgent(t *testing.T, node string) {
	t.Helper()
	must(t, b.Node(node).Start(b.ctx()))
	b.awaitAgent(t, node)
}

// migration adds the pods' links and the guest to KubeVirt's objects.
type migration struct {
	*kubevirt.Migration
	m              *machine
	source, target string // nodes
	from, to       *kubevirt.Binding
}

func (g *migration) String() string { return g.source + " to " + g.target }

func (m *machine) begin(t *testing.T, node string) *migration {
	objects, err := m.objects.Migrate(m.ctx(), node)
	must(t, err)
	return &migration{Migration: objects, m: m, source: m.node(), target: node, from: m.binding}
}

// advance does not move the guest.
func (g *migration) advance(t *testing.T, to kubevirt.Phase) {
	t.Helper()
	for _, phase := range kubevirt.Phases[slices.Index(kubevirt.Phases, g.Phase)+1 : slices.Index(kubevirt.Phases, to)+1] {
		// kubelet repeats a failed ADD.
		eventually(t, fmt.Sprint(g, " is ", phase), func() error { return g.Advance(g.m.ctx(), phase) })
		switch phase {
		case kubevirt.PreparingTarget:
			g.bind(t)
		case kubevirt.Moved:
			g.m.binding = g.to
			g.m.publishServices(t)
		}
	}
}

func (g *migration) bind(t *testing.T) {
	pod := g.m.kubelet.Sandbox(g.Target)
	must(t, equal(addressesOf(pod), g.m.addresses))
	var err error
	g.to, err = kubevirt.Bind(pod)
	must(t, err)
	g.m.guest.plug(t, g.to)
}

// prepare advances to the moment before the switch. In place of QEMU's copy of the memory, it waits for the agents.
func (g *migration) prepare(t *testing.T) *migration {
	t.Helper()
	g.advance(t, kubevirt.Running)
	g.awaitStatus(t, g.source, "demoted", 0)
	g.awaitStatus(t, g.target, "none", len(g.m.flows)/2)
	g.m.awaitAll(t, "before the switch from "+g.String())
	must(t, g.noLocalRoute(t, g.target))
	return g
}

func (g *migration) awaitStatus(t *testing.T, node, route string, connections int) {
	t.Helper()
	eventually(t, fmt.Sprintf("%s has the route %q and %d connections", node, route, connections), func() error {
		all := g.m.status(t, node).Migrations
		if !slices.ContainsFunc(all, func(s status.Migration) bool { return s.Route == route && s.Connections >= connections }) {
			return fmt.Errorf("%+v", all)
		}
		return nil
	})
}

func (g *migration) noLocalRoute(t *testing.T, node string) error {
	if routes := g.m.hostRoutes(t, node, g.m.addresses); strings.Contains(routes, "dev cali") {
		return fmt.Errorf("%s has a route to the pod without the guest:\n%s", node, routes)
	}
	return nil
}

// move moves the guest, and waits for its traffic. KubeVirt's objects do not show the switch yet.
func (g *migration) move(t *testing.T) (pause time.Duration) {
	t.Helper()
	pause = g.m.guest.move(t, g)
	g.m.awaitBusy(t, "after the switch from "+g.String())
	return pause
}

// complete ends a migration whose guest has moved. The source pod exits after it has lost its route.
func (g *migration) complete(t *testing.T) {
	t.Helper()
	g.advance(t, kubevirt.Succeeded)
	eventually(t, g.source+" removes its route", func() error { return g.noLocalRoute(t, g.source) })
	g.finish(t)
	g.m.awaitAll(t, "after the end of "+g.String())
}

// finish removes the pod without the guest.
func (g *migration) finish(t *testing.T) {
	t.Helper()
	if g.Phase == kubevirt.Failed {
		g.m.guest.unplug(g.to)
	} else {
		g.m.guest.unplug(g.from)
	}
	must(t, g.Finish(g.m.ctx()))
}

// migrate runs an undisturbed migration to each node in turn.
func (m *machine) migrate(t *testing.T, nodes ...string) {
	t.Helper()
	for _, node := range nodes {
		start := time.Now()
		g := m.begin(t, node).prepare(t)
		m.noLoss(t, start)
		g.measure(t)
	}
}
