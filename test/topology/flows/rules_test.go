package flows

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/test/lab"
)

// The policies treat a range of 1,000 TCP ports alike. These values are added to cluster.port, whose own range is allowed.
const (
	egressDeny uint16 = 1000 * (iota + 1)
	egressEnd
	ingressDeny
	ingressEnd
)

func rule(action string, offsets ...uint16) string {
	var ports []string
	for _, o := range offsets {
		ports = append(ports, fmt.Sprintf(`"%d:%d"`, 2000+o, 2999+o))
	}
	return fmt.Sprintf("{action: %s, protocol: TCP, destination: {ports: [%s]}}, ", action, strings.Join(ports, ", "))
}

var (
	// The first rule exists only for IPv4, so the written and the compiled indexes differ in IPv6.
	egressRules  = "egress: [{action: Deny, destination: {nets: [203.0.113.0/24]}}, " + rule("Deny", egressDeny) + rule("Allow", 0, ingressDeny, ingressEnd) + "]"
	ingressRules = "ingress: [" + rule("Deny", ingressDeny) + rule("Allow", 0) + "]"
	podPolicies  = object("NetworkPolicy", "out, namespace: front", "types: [Egress], "+egressRules) + object("NetworkPolicy", "in, namespace: back", ingressRules)
)

const (
	allowedOut = ", NetworkPolicy front/out egress rule 2"
	allowedIn  = ", NetworkPolicy back/in ingress rule 1"
	deniedIn   = " DENIED, NetworkPolicy back/in ingress rule 0"
)

// TestRules_Slow checks the verdicts and the deciding rules.
func TestRules_Slow(t *testing.T) {
	c := up(t)
	c.start(t)
	c.applyPolicies(t)
	c.eachWay(t, "two nodes", c.podRules)
	c.eachWay(t, "one node", func(t *testing.T, a, _ *node) { c.podRules(t, a, a) })
	c.eachWay(t, "a denied Service", c.deniedService)
	c.eachWay(t, "first connections", c.firstConnections)
	t.Run("retransmissions", c.retransmissions)
	t.Run("a moved rule", c.movedRule)
	c.eachWay(t, "a burst of denials", c.burst)
	t.Run("a cut connection", c.cutConnection)
	t.Run("host endpoints", c.hostEndpoints)
}

func (c *cluster) applyPolicies(t *testing.T) {
	c.manifests.Write(t, "policies.yaml", podPolicies)
	for _, n := range c.nodes {
		awaitDropped(t, route{from: n.client, to: c.outside, target: public, port: 2000 + egressDeny})
		awaitDropped(t, route{from: c.outside, to: n.server, port: 2000 + ingressDeny})
	}
}

// awaitDropped waits until the kernel drops the SYNs to a closed port.
func awaitDropped(t *testing.T, r route) {
	t.Helper()
	r.each(t, func(_, to netip.AddrPort) error {
		return wait.Poll(t.Context(), func() error {
			_, err := net.DialTimeout("tcp", to.String(), lab.Slow(150*time.Millisecond))
			if errors.Is(err, syscall.ECONNREFUSED) {
				return err
			}
			return nil
		})
	})
}

func (c *cluster) podRules(t *testing.T, a, b *node) {
	passed := a.src(clientToServer + allowedOut)
	c.check(t, route{from: a.client, to: b.server}, passed, b.dst(clientToServer+allowedIn))
	for offset, lines := range map[uint16][]string{
		egressDeny:  {a.src(clientToServer + " DENIED, NetworkPolicy front/out egress rule 1")},
		egressEnd:   {a.src(clientToServer + " DENIED, no egress rule of tier default matched (NetworkPolicy front/out)")},
		ingressDeny: {passed, b.dst(clientToServer + deniedIn)},
		ingressEnd:  {passed, b.dst(clientToServer + " DENIED, no ingress rule of tier default matched (NetworkPolicy back/in)")},
	} {
		r := route{from: a.client, to: b.server, port: c.port() + offset}
		seen := startCapture(t, a.client, r.port)
		oneFlow(t, c.expect(t, r.attempt(t), lines...), true)
		c.agree(t, seen)
	}
}

// firstConnections has pods that connect as soon as ADD returns, while the agent still writes rules.
func (c *cluster) firstConnections(t *testing.T, a, _ *node) {
	port := c.port()
	var lines []string
	for i := range 8 {
		pod := a.addPod(t, "front", fmt.Sprint("new", i))
		route{from: pod, to: a.server, port: port}.request(t)
		ends := "front/" + pod.Name + " > back/server"
		lines = append(lines, a.src(ends+allowedOut), a.dst(ends+allowedIn))
	}
	c.expect(t, port, lines...)
}

// deniedService checks that a denied connection keeps its Service, and is not also an allowed flow (go-ipfix#339).
func (c *cluster) deniedService(t *testing.T, a, b *node) {
	r := route{from: a.client, target: clusterIP, port: a.translate(t, c.port()+ingressDeny, b.server, false)}
	oneFlow(t, c.expect(t, r.attempt(t), a.src(clientToServer+" DNAT"+allowedOut), b.dst(clientToServer+deniedIn)), true)
}

// retransmissions checks that the repeated SYNs of a denied client are one attempt.
func (c *cluster) retransmissions(t *testing.T) {
	r := route{from: c.outside, source: public, to: c.n1.server, port: c.port() + ingressDeny}
	r.each(t, func(from, to netip.AddrPort) error {
		fd, err := startConnect(from, to)
		t.Cleanup(func() { syscall.Close(fd) })
		return err
	})
	wait.Until(t, "retransmissions", func() bool { return sum(byReporter(c.records(t, r.port))["n1 Dst"]).packets >= 4 })
	c.expect(t, r.port, c.n1.dst("public network > back/server"+deniedIn))
}

// movedRule checks that a record keeps the rule of its time when another rule takes the index (antrea#7438).
func (c *cluster) movedRule(t *testing.T) {
	r := route{from: c.outside, source: public, to: c.n2.server, port: c.port()}
	before := c.n2.dst("public network > back/server" + allowedIn)
	c.expect(t, r.request(t), before)
	c.manifests.Edit(t, "policies.yaml", "ingress: [", "ingress: ["+rule("Allow", ingressEnd))
	opened := route{from: c.outside, source: public, to: c.n2.server, port: c.port() + ingressEnd}
	wait.Until(t, "the new rule decides", func() bool {
		return slices.ContainsFunc(c.records(t, opened.attempt(t)), func(r flows.Record) bool { return strings.HasSuffix(describe(r), "rule 0") })
	})
	c.expect(t, r.request(t), before, strings.Replace(before, "rule 1", "rule 2", 1))
}

func (c *cluster) hostEndpoints(t *testing.T) {
	c.manifests.Write(t, "hosts.yaml", object("GlobalNetworkPolicy", "hosts", "selector: has(host), "+ingressRules+", "+egressRules)+
		object("HostEndpoint", "n1, labels: {host: n1}", "node: n1, interfaceName: eth1")+
		object("HostEndpoint", "n2, labels: {host: n2}", "node: n2, interfaceName: '*'"))
	c.eachWay(t, "host", func(t *testing.T, a, _ *node) {
		in := func(port uint16) route {
			return route{from: c.outside, source: public, to: a, target: a.addresses(), port: port}
		}
		out := func(port uint16) route { return route{from: a, to: c.outside, target: public, port: port} }
		awaitDropped(t, in(2000+ingressDeny))
		incoming, outgoing := a.dst("public network > node "+a.Name()), a.src("node "+a.Name()+" > public network")
		records := c.check(t, in(c.port()), incoming+", GlobalNetworkPolicy hosts ingress rule 1")
		if place := records[0].Decisions[0].Place; place == flows.WorkloadIngress {
			t.Errorf("the host's decision has the place %q", place)
		}
		c.check(t, out(c.port()), outgoing+", GlobalNetworkPolicy hosts egress rule 2")
		c.expect(t, in(c.port()+ingressDeny).attempt(t), incoming+" DENIED, GlobalNetworkPolicy hosts ingress rule 0")
		c.expect(t, in(c.port()+ingressEnd).attempt(t), incoming+" DENIED, no ingress rule of tier default matched (GlobalNetworkPolicy hosts)")
		c.expect(t, out(c.port()+egressDeny).attempt(t), outgoing+" DENIED, GlobalNetworkPolicy hosts egress rule 1")
	})
}

// burst checks that denied attempts are counted, or that a gap states the sampling.
func (c *cluster) burst(t *testing.T, a, _ *node) {
	for _, size := range []byte{frame.NFLOGRatePerSource - 1, 3 * frame.NFLOGRatePerSource} {
		source := netip.AddrFrom4([4]byte{198, 51, 100, 100 + size})
		sh(t, c.outside, "ip address replace %s dev lo", source)
		to := netip.AddrPortFrom(a.server.Address(false), c.port()+ingressDeny)
		for range size {
			must(t, c.outside.Do(func() error { return sendSYN(netip.AddrPortFrom(source, 0), to) }))
		}
		at := time.Now()
		wait.Until(t, fmt.Sprint(size, " attempts or a gap"), func() bool {
			got := sum(byReporter(c.records(t, to.Port()))[a.Name()+" Dst"]).connections
			return got == uint64(size) || got > 0 && covers(gaps(c.report(t), a, flows.Sampled), at)
		})
	}
}

// cutConnection checks that the dropped packets of a connection that a new rule forbids are not recorded as allowed.
func (c *cluster) cutConnection(t *testing.T) {
	r := route{from: c.outside, source: public, to: c.n2.server, port: c.port()}
	conn := r.open(t)[0]
	c.manifests.Edit(t, "policies.yaml", "ingress: [", fmt.Sprintf("ingress: [{action: Deny, protocol: TCP, destination: {ports: [%d]}}, ", r.port))
	wait.Until(t, "the connections are cut", func() bool {
		return !strings.Contains(sh(t, c.n2, "conntrack -L -p tcp --dport %d", r.port), " mark=0 ")
	})
	bytes := func() map[bool]uint64 {
		byDenied := map[bool]uint64{}
		for _, record := range c.records(t, r.port) {
			byDenied[record.Denied] += record.Bytes
		}
		return byDenied
	}
	before := bytes()
	_, err := conn.client.Write(make([]byte, 1000))
	must(t, err)
	wait.Eventually(t, func() string {
		if now := bytes(); now[false] != before[false] || now[true] < 1000 {
			return fmt.Sprintf("bytes by denied: %v, before the dropped packet %v", now, before)
		}
		return ""
	})
}
