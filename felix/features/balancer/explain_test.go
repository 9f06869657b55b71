package balancer

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
)

// TestExplain checks the reasons why a port is not balanced. test/topology/reach checks the paths.
func TestExplain(t *testing.T) {
	addr := netip.MustParseAddr("10.9.0.1")
	s := testService("web", addr, 80, 2)
	nameless := testService("web", addr, 443, 1).Forwarding.Ports[0]
	nameless.Backends[ipv4].Nodes[0].Name = ""
	s.Forwarding.Ports = append(s.Forwarding.Ports, nameless)

	p := newPlan(func(string, []owned.Object) {})
	p.setView(testView(2), tunnelLink{index: 1})
	p.setAddress(addr, []*model.Service{s}, time.Now())
	p.setReach(map[string]reachability{nodeName(1): reachable})
	b := &Balancer{in: input{snap: &model.Snapshot{}}, inKernel: true, session: &session{stacks: []*stack{{plan: p}}}}
	b.in.snap.BGP.Balancer = p.view.config

	check := func(got, want string) {
		t.Helper()
		if !strings.HasPrefix(got, want) || want == "" && got != "" {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	summary := func(client netip.Addr, port uint16) string {
		return b.Explain(client, model.ProtocolTCP, netip.AddrPortFrom(addr, port)).Summary
	}
	outside := netip.MustParseAddr("192.0.2.1")
	check(summary(p.view.peers[nodeName(1)], 80), "")
	check(summary(outside, 443), "not balanced, because an endpoint has no nodeName")
	check(summary(outside, 22), "not balanced, because it is not a TCP or UDP port")
	check(b.ExplainService(s.ID, outside), "")
	check(b.ExplainService(s.ID, addr), "TCP 80: balanced to n0000 (1/2), n0001 (1/2); other ports: not balanced, because an endpoint")
	b.session.inherited = true
	check(b.ExplainService(s.ID, addr), "unknown, because the rules wait")
	b.inKernel = false
	b.err = errors.New("an obstacle")
	check(summary(outside, 80), "not balanced, because an obstacle")
}

func TestIgnoredTopology(t *testing.T) {
	addr := netip.MustParseAddr("10.9.0.1")
	for _, c := range []struct {
		topology     string
		hints, local bool
		want         string
	}{
		{},
		{topology: ".spec.trafficDistribution", hints: true, want: ".spec.trafficDistribution"},
		{hints: true, want: "topology hints"},
		{topology: ".spec.trafficDistribution", hints: true, local: true},
	} {
		s := testService("shop", addr, 80, 1)
		s.Local = c.local
		s.Forwarding.Topology = c.topology
		s.Forwarding.Hints = c.hints
		p := newPlan(func(string, []owned.Object) {})
		p.setView(testView(1), tunnelLink{index: 1})
		p.setAddress(addr, []*model.Service{s}, time.Now())
		p.setReach(map[string]reachability{})
		b := &Balancer{in: input{snap: &model.Snapshot{}}, inKernel: true, session: &session{stacks: []*stack{{plan: p}}}}
		b.in.snap.BGP.Balancer = p.view.config

		warnings, summary := strings.Join(b.serviceFaults().Messages(), "\n"), b.ExplainService(s.ID, addr)
		if strings.Contains(warnings, "shop/port-80 has "+c.want) != (c.want != "") || strings.Contains(summary, "ignores "+c.want) != (c.want != "") {
			t.Errorf("%+v: %q, %q", c, warnings, summary)
		}
	}
}
