package balancer

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/fabric"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// rehash changes pods and nodes at random under open connections. A seed gives the same changes with and without the balancer.
type rehash struct {
	*bed
	seed        uint64
	balanced    bool
	connections int // TCP
	changes     int

	random *rand.Rand
	load   *load
}

// permanentPods is the number of pods, at the start of bed.pods, that are never deleted.
const permanentPods = 2

// cutOffTime is the least duration of a cut-off. It lets the other nodes give the node up.
const cutOffTime = 4 * time.Second

func (r rehash) run(t *testing.T) {
	r.random = rand.New(rand.NewPCG(r.seed, 0))
	r.start(t, r.balanced, 1, 2, 1)
	r.awaitKubeProxies(t)
	ctx, cancel := context.WithCancel(t.Context())
	r.load = &load{balanced: r.balanced, client: r.client, done: ctx.Done(), timeout: hangTimeout, conns: map[*held]bool{}, opened: map[string]int{}}
	if !r.balanced {
		r.load.timeout = 5 * time.Second // many connections hang, and each scale-down waits for them
	}
	defer r.report(t)
	defer r.finish(t)
	defer cancel()
	r.load.begin("start")
	r.fill()
	r.load.tasks.Go(r.load.arrive)
	kinds := r.kinds(t)
	for i := range r.changes {
		if i%len(kinds) == 0 {
			r.random.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
		}
		kinds[i%len(kinds)](t)
		r.fill()
	}
}

// kinds returns the changes that the flag selects.
func (r rehash) kinds(t *testing.T) (kinds []func(*testing.T)) {
	byName := map[string]func(*testing.T){
		"scale-up": r.scaleUp, "scale-down": r.scaleDown, "rollout": r.rollOut, "unready": r.unready,
		"drain": r.drain, "uplink": r.loseUplink, "cut-off": r.cutOff, "restart": r.restartAgent,
	}
	for name := range strings.SplitSeq(*changes, ",") {
		if byName[name] == nil {
			t.Fatalf("-changes: %q is none of %v", name, slices.Sorted(maps.Keys(byName)))
		}
		kinds = append(kinds, byName[name])
	}
	return kinds
}

// fill replaces the connections that have ended. Of 100 TCP connections 2 are busy, 48 occasional and 50 idle.
func (r rehash) fill() {
	percent := r.connections / 100
	r.load.fill("tcp", idle, 50*percent)
	r.load.fill("tcp", occasional, 48*percent)
	r.load.fill("tcp", busy, 2*percent)
	r.load.fill("udp", busy, max(percent, 40))
}

func (r rehash) finish(t *testing.T) {
	r.load.tasks.Wait()
	r.load.begin("end")
	silent := r.load.matching(func(h *held) bool { return h.activity == idle && h.change.name == "start" })
	t.Logf("%d connections were idle through all changes", len(silent))
	r.load.finish(r.load.matching(func(*held) bool { return true }))
}

func (r rehash) report(t *testing.T) {
	failures := map[string]int{}
	var stall time.Duration
	for _, c := range r.load.changes {
		t.Logf("%-36s longest stall %.2f s (%s), timers late by %.2f s", c.name, c.stall.Seconds(), c.slowest, c.delay.Seconds())
		if r.balanced && len(c.failures) > 0 {
			t.Errorf("%s: %v\n%s", c.name, c.failures, strings.Join(c.examples, "\n"))
		}
		for kind, count := range c.failures {
			failures[kind] += count
		}
		stall = max(stall, c.stall)
	}
	t.Logf("longest stall %.2f s; opened: %v", stall.Seconds(), r.load.opened)
	for _, kind := range slices.Sorted(maps.Keys(failures)) {
		t.Logf("%s: %d", kind, failures[kind])
	}
	if !r.balanced && (failures["Local TCP reset"] == 0 || failures["Cluster TCP reset"] == 0) {
		t.Error("a Service had no reset without the balancer, so the routers do not rehash")
	}
}

// observe waits until new connections reach the right pods, and then uses the old ones.
func (r rehash) observe(t *testing.T) {
	t.Helper()
	r.awaitPods(t, r.balanced, targets...)
	r.use()
}

// observeFault is observe during a node's fault. Without the balancer, new connections do not reach the right pods then.
func (r rehash) observeFault(t *testing.T) {
	t.Helper()
	if r.balanced {
		r.awaitPods(t, true, targets...)
	}
	r.use()
}

func (r rehash) use() {
	r.load.wake()
	r.load.sleep(2 * busyInterval)
}

func (r rehash) anyNode() *lab.Node { return r.nodes[r.random.IntN(len(r.nodes))] }

func (r rehash) emptiestNode() *lab.Node {
	return slices.MinFunc(r.nodes, func(a, b *lab.Node) int { return len(r.podsOn(a)) - len(r.podsOn(b)) })
}

// deletablePods returns those of one node. It scales up first if there are none.
func (r rehash) deletablePods(t *testing.T) []*pod {
	if len(r.pods) == permanentPods {
		r.scaleUp(t)
	}
	pods := slices.Clone(r.pods[permanentPods:])
	node := pods[r.random.IntN(len(pods))].Node
	return slices.DeleteFunc(pods, func(p *pod) bool { return p.Node != node })
}

func (r rehash) scaleUp(t *testing.T) {
	n := r.emptiestNode()
	r.load.begin("scale up on %s", n)
	for range 1 + r.random.IntN(2) {
		r.addPod(t, n)
	}
	r.publish(t)
	r.awaitKubeProxies(t)
	r.observe(t)
}

func (r rehash) scaleDown(t *testing.T) {
	pods := r.deletablePods(t)
	r.load.begin("scale down %v", pods)
	r.terminate(t, pods...)
}

func (r rehash) rollOut(t *testing.T) {
	pods := r.deletablePods(t)
	r.load.begin("roll out %v", pods)
	for _, p := range pods {
		r.addPod(t, r.emptiestNode())
		r.terminate(t, p)
	}
}

// terminate deletes pods gracefully. Each of their connections must work while they terminate.
func (r rehash) terminate(t *testing.T, pods ...*pod) {
	for _, p := range pods {
		p.Terminating = true
	}
	r.publish(t)
	r.awaitKubeProxies(t)
	r.observe(t)
	r.load.finish(r.load.matching(func(h *held) bool {
		return slices.ContainsFunc(pods, func(p *pod) bool { return p.name == h.pod })
	}))
	r.deletePods(t, pods...)
}

func (r rehash) unready(t *testing.T) {
	p := r.pods[r.random.IntN(len(r.pods))]
	r.load.begin("%s is not ready", p)
	defer r.load.excuse(p, false)()
	for _, notServing := range []bool{true, false} {
		p.NotServing = notServing
		r.publish(t)
		r.awaitKubeProxies(t)
		r.observe(t)
	}
}

func (r rehash) drain(t *testing.T) {
	n := r.anyNode()
	r.load.begin("drain %s", n)
	r.whileDrained(t, n, func() { r.observeFault(t) })
	r.observe(t)
}

func (b *bed) whileDrained(t *testing.T, n *lab.Node, f func()) {
	b.shell(t, n, "causewayctl drain")
	defer b.awaitNextHop(t, n, true, "tor1", "tor2")
	defer b.shell(t, n, "causewayctl drain --undo")
	b.awaitNextHop(t, n, false, "tor1", "tor2")
	f()
}

// whileDisconnected takes the ToRs' ports to n down.
func (b *bed) whileDisconnected(t *testing.T, n *lab.Node, tors []string, f func()) {
	defer b.awaitNextHop(t, n, true, tors...)
	for _, tor := range tors {
		must(t, b.Node(tor).LinkDown("eth"+number(n)))
		defer func() { must(t, b.Node(tor).LinkUp("eth"+number(n))) }()
	}
	b.awaitNextHop(t, n, false, tors...)
	f()
}

func (r rehash) loseUplink(t *testing.T) {
	n := r.anyNode()
	tor := fmt.Sprint("tor", 1+r.random.IntN(2))
	r.load.begin("%s loses its uplink to %s", n, tor)
	r.whileDisconnected(t, n, []string{tor}, func() { r.observeFault(t) })
	r.observe(t)
}

// cutOff disconnects a node for a few seconds. Its endpoints stay ready, because Kubernetes needs longer to notice.
func (r rehash) cutOff(t *testing.T) {
	n := r.anyNode()
	r.load.begin("%s is cut off", n)
	for _, p := range r.podsOn(n) {
		defer r.load.excuse(p, true)()
		p.cutOff = true
	}
	r.whileDisconnected(t, n, []string{"tor1", "tor2"}, func() {
		r.load.wake()
		r.load.sleep(cutOffTime)
		r.observeFault(t)
		r.load.begin("%s returns", n)
	})
	for _, p := range r.podsOn(n) {
		p.cutOff = false
	}
	r.observe(t)
}

func (r rehash) restartAgent(t *testing.T) {
	n := r.anyNode()
	agent := n.Daemon("agent")
	if r.random.IntN(2) == 0 {
		r.load.begin("the agent of %s is stopped", n)
		must(t, agent.Stop(r.labContext()))
	} else {
		r.load.begin("the agent of %s is killed", n)
		must(t, agent.Kill(r.labContext()))
	}
	r.use()
	r.startAgent(t, n, agent)
	r.observe(t)
}

func (b *bed) startAgent(t *testing.T, n *lab.Node, agent *lab.Daemon) {
	must(t, agent.Start(b.labContext()))
	scenario.Eventually(t, time.Minute, "sessions", func() error { return fabric.Established(b.labContext(), n) })
}
