package hop

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

var addr, prefix = netip.MustParseAddr, netip.MustParsePrefix

// rules is a fake Policy that denies port 81 by the default action of a tier.
type rules struct{}

func (rules) Endpoints() []policy.Endpoint {
	return []policy.Endpoint{{ID: model.PolicyEndpointID{Namespace: "shop", Name: "web"}, Interface: "cali1", Addresses: []netip.Addr{addr("10.1.0.1")}}}
}

func (rules) Trace(p trace.Packet) trace.Result {
	s := trace.Stage{Point: trace.WorkloadIngress, Interface: p.Out, Endpoint: rules{}.Endpoints()[0].ID, Decision: policy.Allow, Reason: trace.ByDefault}
	if p.DstPort == 81 {
		s.Decision, s.Reason, s.Tier = policy.Deny, trace.ByTier, "default"
	}
	return trace.Result{Allowed: s.Decision == policy.Allow, Stages: []trace.Stage{s}}
}

// table is a fake Routes with the node's block, learned routes, an uninstalled route and a foreign route.
type table struct{}

func (table) Explain(p netip.Prefix) *model.KernelRoute {
	return map[netip.Prefix]*model.KernelRoute{
		prefix("10.1.0.0/26"): {Installed: true, Owner: "block", Route: "blackhole 10.1.0.0/26"},
		prefix("10.2.0.0/26"): {Installed: true, Owner: "bgp"},
		prefix("10.2.1.0/26"): {Installed: true, Owner: "bgp"},
		prefix("10.3.0.0/26"): {Others: []string{"bgp"}, Why: "no next hop is reachable"},
		prefix("10.4.0.0/26"): {Route: "unreachable 10.4.0.0/26"},
	}[p]
}

func (t table) Match(a netip.Addr) (netip.Prefix, *model.KernelRoute) {
	p, err := a.Prefix(26)
	if k := t.Explain(p); err == nil && k != nil && (k.Installed || k.Route != "") {
		return p, k
	}
	return netip.Prefix{}, nil
}

func (table) Prefixes(q model.RouteQuery) (out []netip.Prefix) {
	for _, p := range []netip.Prefix{prefix("10.1.0.0/26"), prefix("10.2.0.0/26"), prefix("10.3.0.0/26")} {
		if q.Selects(p) {
			out = append(out, p)
		}
	}
	return out
}

// TestEvaluate evaluates packets on a node with one pod, whose kernel has the routes of table.
func TestEvaluate(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{Links: []string{"eth0", "cali1"}, Host: []netip.Addr{addr("192.0.2.1")}})
	lab.Run(t, "sh", "-ec", `ip address add 10.0.0.1/24 dev eth0
ip route add 10.1.0.1/32 dev cali1
ip route add blackhole 10.1.0.0/26
ip route add 10.2.0.0/26 via 10.0.0.2
ip route add 10.2.1.0/26 via 10.0.0.254
ip route add unreachable 10.4.0.0/26
ip route add unreachable 10.6.0.0/26
ip route add default via 10.0.0.254
ip route add 10.7.0.0/26 via 10.0.0.254
ip route add default via 10.0.0.253 table 7
ip rule add to 10.2.0.7 table 7 priority 60
iptables -t mangle -A PREROUTING -d 10.2.0.8 -m length --length 100 -j MARK --set-mark 1
ip rule add to 10.2.0.8 fwmark 1 prohibit priority 50`)
	n := New(Config{
		Name: "n1", Policy: rules{}, Routes: table{}, ReceivedFrom: func(context.Context, netip.Prefix) []netip.Addr { return []netip.Addr{addr("10.0.0.2")} },
		Snapshot: func() *model.Snapshot {
			return &model.Snapshot{
				Nodes:  []model.Node{{Name: "n1", IPv4: prefix("10.0.0.1/24")}, {Name: "n2", IPv4: prefix("10.0.0.2/24")}},
				Blocks: []model.Block{{CIDR: prefix("10.1.0.0/26"), Node: "n1", Lent: []model.Loan{{Addr: addr("10.1.0.6"), Node: "n2"}}}},
				Pools:  []model.Pool{{Name: "pods", CIDR: prefix("10.0.0.0/8"), NATOutgoing: true}},
			}
		},
		Guards: func() [2]model.EncapGuard {
			return [2]model.EncapGuard{{VXLANPort: 4789, Sources: []netip.Prefix{prefix("10.0.0.2/32")}}}
		},
	})
	for _, c := range []struct {
		name, from, to string
		port           uint16
		want           string
	}{
		{"to another node", "10.1.0.1", "10.2.0.9", 80, "learned over BGP from 10.0.0.2|> 10.0.0.2 n2"},
		{"to a pod here", "10.0.0.2", "10.1.0.1", 80, "assumed to arrive on eth0|Pod shop/web"},
		{"denied by policy", "10.0.0.2", "10.1.0.1", 81, "stops no rule of tier default matches|a policy of tier default that selects Pod shop/web must allow it"},
		{"denied by policy, from outside", "203.0.113.9", "10.1.0.1", 81, "stops no rule of tier default matches|use its address in ipBlock or nets"},
		{"via a router, advertised only by a node", "10.1.0.1", "10.2.1.9", 80, "unknown only nodes advertised a route to 10.2.1.9: the router 10.0.0.254 needs a route to it too"},
		{"to a pod without a BGP route", "10.1.0.1", "10.5.0.9", 80, "unknown the node has no BGP route to 10.5.0.9: the router 10.0.0.254 needs a route to it|to check the sessions"},
		{"to a pod without a BGP route, without a default route", "10.1.0.1", "10.6.0.9", 80, "stops |: the node has no BGP route to 10.6.0.9|advertised or rejected|as-override"},
		{"to a pod that is gone", "10.0.0.2", "10.1.0.5", 80, "stops no pod of this node has the address, which is in its block 10.1.0.0/26"},
		{"to a lent address without a route", "10.1.0.1", "10.1.0.6", 80, "stops the address is on n2, but this node has no host route|let the routers advertise"},
		{"a route that is not in the kernel", "10.1.0.1", "10.3.0.9", 80, "0.0.0.0/0 via 10.0.0.254 dev eth0, not installed by Causeway; 10.3.0.0/26 is not in the kernel: no next hop is reachable"},
		{"a foreign route", "10.1.0.1", "10.4.0.9", 80, "stops |unreachable 10.4.0.0/26|Causeway did not install it|if the route 10.4.0.0/26 is not meant for this traffic"},
		{"a foreign route to a router", "10.1.0.1", "10.7.0.9", 80, "unknown a foreign route sends the packet to the router 10.0.0.254"},
		{"a foreign rule", "10.1.0.1", "10.2.0.7", 80, "unknown the foreign ip rule 60 (from all to 10.2.0.7 lookup 7) routes the packet to 10.2.0.7 by table 7"},
		{"a rule with a mark", "10.1.0.1", "10.2.0.8", 80, "unknown the foreign ip rule 50 (from all to 10.2.0.8 fwmark 0x1 prohibit) may divert or drop the packet|table mangle, chain PREROUTING"},
		{"natOutgoing", "10.1.0.1", "203.0.113.9", 80, "the source is translated to 10.0.0.1|> 10.0.0.254 "},
		{"to the node", "10.0.0.2", "10.0.0.1", 179, "to the node itself|socket stops nothing listens on TCP port 179 in node n1"},
		{"VXLAN of a node", "10.0.0.2", "10.0.0.1", 4789, "tunnel traffic between nodes|node n1"},
		{"VXLAN from an unknown source", "10.0.0.3", "10.0.0.1", 4789, "stops encapsulated packets from 10.0.0.3 are dropped|externalNodesList"},
	} {
		t.Run(c.name, func(t *testing.T) {
			q := explain.HopRequest{Packet: explain.Packet{From: addr(c.from), To: addr(c.to), Protocol: model.ProtocolTCP, Port: c.port, FromPort: 49152}}
			if c.port == 4789 {
				q.Protocol = model.ProtocolUDP
			}
			var h *explain.Hop
			kerneltest.Must(t, lab.Within(func() (err error) { h, err = n.Evaluate(t.Context(), q); return err }))
			text := h.End
			if h.Next != nil {
				text += fmt.Sprintf(" > %s %s", h.Next.Addr, h.Next.Node)
			}
			for _, s := range h.Steps {
				text += fmt.Sprintf("\n%s %s %s %s", s.Place, s.Verdict, s.What, s.Remedy)
			}
			for want := range strings.SplitSeq(c.want, "|") {
				if !strings.Contains(strings.Replace(text, "workload ingress of Pod shop/web denies: ", "", 1), want) {
					t.Errorf("lacks %q:\n%s", want, text)
				}
			}
		})
	}
}

func TestVXLANKeepsItsSource(t *testing.T) {
	snap := &model.Snapshot{Pools: []model.Pool{{CIDR: prefix("10.1.0.0/16"), NATOutgoing: true, VXLANMode: model.EncapAlways}}}
	snap.Felix.NATOutgoingAddress = addr("10.0.0.1")
	p := packet{Node: New(Config{Snapshot: func() *model.Snapshot { return snap }}), Hop: &explain.Hop{In: "cali1"}}
	for _, c := range []struct {
		protocol   uint8
		port       uint16
		translated bool
	}{{model.ProtocolUDP, 4789, false}, {model.ProtocolUDP, 4790, true}, {model.ProtocolTCP, 4789, true}} {
		p.q.Packet = explain.Packet{From: addr("10.1.0.1"), To: addr("203.0.113.9"), Protocol: c.protocol, Port: c.port}
		if got := p.natOutgoing(); got.IsValid() != c.translated {
			t.Errorf("protocol %d, port %d: the source is %s, want translated=%t", c.protocol, c.port, got, c.translated)
		}
	}
}

func TestFind(t *testing.T) {
	n := New(Config{Name: "n1", Policy: rules{}, Snapshot: func() *model.Snapshot {
		return &model.Snapshot{Nodes: []model.Node{{Name: "n2", IPv4: prefix("10.0.0.2/24")}}}
	}})
	for name, want := range map[string]string{
		"shop/web": "{Pod shop/web n1 [10.1.0.1] [] [] <nil> [] false  false} true", "10.1.0.1": "{Pod shop/web n1 [10.1.0.1] [] [] <nil> [] false  false} true", "n2": "{Node n2 n2 [10.0.0.2] [] [] <nil> [] false  false} true",
		"10.0.0.2": "{Node n2 n2 [10.0.0.2] [] [] <nil> [] false  false} true", "10.0.0.3": "{10.0.0.3  [10.0.0.3] [] [] <nil> [] false  false} true", "shop/nobody": "{shop/nobody  [invalid IP] [] [] <nil> [] false  false} false",
	} {
		if p, ok := n.Find(name); fmt.Sprint(p, ok) != want {
			t.Errorf("%s: %v %t, want %s", name, p, ok, want)
		}
	}
}

func (rules) Rules(f func(*policy.Program)) { f(policy.NewProgram()) }
