package hop

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features/egress"
	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// gateways is a fake Egress. The node holds 203.0.113.1, for the client 10.1.1.1.
type gateways struct{}

func (gateways) Explain(_, dst netip.Addr) egress.Path {
	rule := model.EgressRule{To: prefix("0.0.0.0/0"), Via: addr("203.0.113.2")}
	return map[netip.Addr]egress.Path{
		addr("198.51.100.1"): {Rule: rule, Holder: "n2", Remote: addr("10.0.0.2"), Mark: 1 << 23},
		addr("198.51.100.2"): {Rule: rule, Holder: "n2", Remote: addr("10.1.1.0"), Mark: 1 << 23, Encrypted: true},
		addr("198.51.100.3"): {Rule: rule, Holder: "n1", Mark: 2 << 23},
		addr("198.51.100.4"): {Rule: rule, Holder: "n2", Remote: addr("10.0.0.2"), Mark: 3 << 23},
		addr("198.51.100.5"): {Rule: rule},
		addr("198.51.100.8"): {Rule: rule, Holder: "n2", Remote: addr("10.0.0.2"), Mark: 1 << 23},
		addr("198.51.100.6"): {Rule: model.EgressRule{Blocked: "no gateway matches"}},
	}[dst]
}

func (gateways) Accepts(src, a netip.Addr) (held, accepted bool) {
	return a == addr("203.0.113.1"), src == addr("10.1.1.1")
}

func (gateways) Alias(_, _ netip.Addr) netip.Addr { return addr("169.254.76.16") }

func TestEgress(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{Links: []string{"eth0", "cali1", "egress.cali", "egress.cali-tx"}, Host: []netip.Addr{addr("192.0.2.1")}})
	lab.Run(t, "sh", "-ec", `ip address add 10.0.0.1/24 dev eth0
ip route add 10.1.0.1/32 dev cali1
ip route add default via 10.0.0.254
ip route add default dev egress.cali table 7201
ip route add default dev egress.cali-tx table 7202
ip rule add fwmark 0x800000/0xff800000 table 7201 protocol 82
ip rule add fwmark 0x1000000/0xff800000 table 7202 protocol 82
ip route add blackhole default table 7200
ip rule add pref 9 to 198.51.100.8 lookup main
ip rule add from 10.1.0.1 iif cali1 fwmark 0/0xff800000 table 7200 protocol 82`)
	snap := &model.Snapshot{
		Nodes:  []model.Node{{Name: "n1", IPv4: prefix("10.0.0.1/24")}, {Name: "n2", IPv4: prefix("10.0.0.2/24")}},
		Pools:  []model.Pool{{CIDR: prefix("10.1.0.0/16"), NATOutgoing: true}},
		Egress: []model.EgressAddress{{Addr: addr("203.0.113.2"), Gateway: model.Object{Kind: "EgressGateway", Namespace: "shop", Name: "red"}}},
	}
	snap.Nodes[0].WireGuard[0].Addr, snap.Felix.Egress.Support = addr("10.1.0.0"), model.EgressPerNamespace
	n := New(Config{
		Name: "n1", Policy: rules{}, Routes: table{}, Egress: gateways{},
		Snapshot: func() *model.Snapshot { return snap }, Guards: func() (none [2]model.EncapGuard) { return none },
	})
	for _, c := range []struct {
		name, from, to, egress, tunnel string
		reply                          bool
		verdict                        explain.Verdict
		want                           string
	}{
		{"to a holder", "10.1.0.1", "198.51.100.1", "", "", false, explain.Passes, "203.0.113.2 of EgressGateway shop/red, through n2|egress.cali of n2, UDP 10.0.0.1 > 10.0.0.2:4790|source invalid"},
		{"over WireGuard", "10.1.0.1", "198.51.100.2", "", "", false, explain.Passes, "UDP 10.1.0.0 > 10.1.1.0:4790"},
		{"on the holder itself", "10.1.0.1", "198.51.100.3", "", "", false, explain.Passes, "egress.cali-rx of n1"},
		{"without the routing rule", "10.1.0.1", "198.51.100.4", "", "", false, explain.Stops, "does not lead to egress.cali"},
		{"after a foreign rule", "10.1.0.1", "198.51.100.8", "", "", false, explain.Stops, "the foreign ip rule 9|egressIPRoutingRulePriority below 9"},
		{"without a holder", "10.1.0.1", "198.51.100.5", "", "", false, explain.Stops, "there is no tunnel to a holder"},
		{"blocked", "10.1.0.1", "198.51.100.6", "", "", false, explain.Stops, "are dropped: no gateway matches"},
		{"not steered", "10.1.0.1", "198.51.100.7", "", "", false, explain.Passes, "source 10.0.0.1"},
		{"translated", "10.1.1.1", "198.51.100.1", "203.0.113.1", "egress.cali", false, explain.Passes, "see the source 169.254.76.16|via 10.0.0.254 dev eth0|source 203.0.113.1"},
		{"not a client", "10.1.1.2", "198.51.100.1", "203.0.113.1", "egress.cali", false, explain.Stops, "10.1.1.2 is not a known client"},
		{"not a holder", "10.1.1.1", "198.51.100.1", "203.0.113.2", "egress.cali", false, explain.Stops, "does not translate"},
		{"reply on the holder", "198.51.100.1", "10.1.1.1", "203.0.113.1", "", true, explain.Passes, "translated back to 10.1.1.1|tunnel to egress.cali"},
		{"reply on the client's node", "198.51.100.1", "10.1.0.1", "203.0.113.2", "egress.cali", true, explain.Passes, "end Pod shop/web"},
		{"a connection to the address", "198.51.100.1", "203.0.113.1", "", "", false, explain.Stops, "receives only replies"},
	} {
		q := explain.HopRequest{Packet: explain.Packet{From: addr(c.from), To: addr(c.to), Protocol: model.ProtocolICMP}, Tunnel: c.tunnel, Reply: c.reply}
		if c.egress != "" {
			q.Egress = addr(c.egress)
		}
		var h *explain.Hop
		kerneltest.Must(t, lab.Within(func() (err error) { h, err = n.Evaluate(t.Context(), q); return err }))
		text := fmt.Sprint(h.Steps, " end ", h.End, " source ", h.Source)
		if h.Next != nil && h.Next.Tunnel != nil {
			text += fmt.Sprintf(" tunnel to %s of %s, %s", h.Next.Tunnel.Device, h.Next.Tunnel.Node, h.Next.Tunnel.Outer)
		}
		for want := range strings.SplitSeq(c.want, "|") {
			if !strings.Contains(text, want) || h.Verdict() != c.verdict {
				t.Errorf("%s: want %s and %q:\n%s", c.name, c.verdict, want, text)
			}
		}
	}
}
