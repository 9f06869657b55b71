package lookup

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
)

// setup creates routes of every kind.
const setup = `
ip link set eth0 mtu 1400
ip address add 10.0.0.1/24 dev eth0
ip address add fd00::1/64 dev eth0 nodad
ip route add 10.1.0.0/24 via 10.0.0.2
ip route add 10.1.0.64/26 nexthop via 10.0.0.2 nexthop via 10.0.0.3
ip route add blackhole 10.2.0.0/24
ip route add unreachable 10.3.0.0/24
ip route add prohibit 10.4.0.0/24
ip route add 10.5.0.7/32 dev cali1
ip route add 10.6.0.0/24 via 10.0.0.2 table 7
ip rule add to 10.6.0.0/24 lookup 7
ip rule add to 10.7.0.0/24 prohibit
ip -6 route add fd01::/64 via fd00::2
ip -6 route add blackhole fd02::/64
ip link add vx type vxlan id 4096 dstport 4789 local 10.0.0.1 dev eth0 nolearning
ip link set vx up
ip route add 10.8.0.0/26 via 10.8.0.0 dev vx onlink
ip neighbour add 10.8.0.0 lladdr 66:00:00:00:00:01 dev vx nud permanent
bridge fdb append 66:00:00:00:00:01 dev vx dst 10.0.0.9
ip route add 10.8.1.0/26 via 10.8.1.0 dev vx onlink
sysctl -qw net.ipv4.conf.eth1.rp_filter=1
`

// TestLookup checks lookups against the routes that setup creates.
func TestLookup(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{
		Links: []string{"eth0", "eth1", "cali1"}, Host: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")},
	})
	lab.Run(t, "sh", "-ec", setup)
	for _, c := range []struct{ from, to, in, want string }{
		{"10.5.0.7", "10.1.0.1", "cali1", "10.1.0.0/24 eth0 1400 10.0.0.2"},
		{"10.0.0.1", "10.1.0.1", "", "10.1.0.0/24 eth0 1400 10.0.0.2"},
		{"10.0.0.2", "10.5.0.7", "eth0", "10.5.0.7/32 cali1 1500 10.5.0.7"},
		{"10.5.0.7", "10.0.0.5", "cali1", "10.0.0.0/24 eth0 1400 10.0.0.5"},
		{"10.5.0.7", "10.2.0.1", "cali1", `the route "blackhole 10.2.0.0/24" rejects the packet`},
		{"10.5.0.7", "10.3.0.1", "cali1", `the route "unreachable 10.3.0.0/24" rejects the packet`},
		{"10.5.0.7", "10.4.0.1", "cali1", `the route "prohibit 10.4.0.0/24" rejects the packet`},
		{"10.5.0.7", "10.7.0.1", "cali1", "ip rule 32764 (from all to 10.7.0.0/24 prohibit) rejects the packet"},
		{"10.5.0.7", "10.9.0.1", "cali1", "there is no route"},
		{"10.5.0.7", "10.6.0.1", "cali1", "10.6.0.0/24 in table 7 eth0 1400 10.0.0.2"},
		{"10.0.0.2", "10.5.0.7", "eth1", "packets from 10.0.0.2 are dropped on eth1 because the return route uses another interface (rp_filter)"},
		{"10.0.0.2", "192.0.2.1", "eth0", "192.0.2.1/32 local"},
		{"10.5.0.7", "10.8.0.5", "cali1", "10.8.0.0/26 vx 1350 10.8.0.0 in 10.0.0.1 > 10.0.0.9 port 4789"},
		{"10.5.0.7", "10.8.1.5", "cali1", "10.8.1.0/26 vx 1350 10.8.1.0 in invalid IP > invalid IP port 4789"},
		{"fd00::1", "fd01::1", "", "fd01::/64 eth0 1400 fd00::2"},
		{"fd00::2", "fd01::1", "eth0", "fd01::/64 eth0 1400 fd00::2"},
		{"fd00::2", "fd02::1", "eth0", `the route "blackhole fd02::/64" rejects the packet`},
		{"fd00::2", "fd09::1", "eth0", "there is no route"},
		{"fd00::2", "2001:db8::1", "eth0", "2001:db8::1/128 local"},
	} {
		t.Run(c.from+" to "+c.to+" by "+c.in, func(t *testing.T) {
			var got Result
			kerneltest.Must(t, lab.Within(func() error {
				k, err := Open()
				if err != nil {
					return err
				}
				defer k.Close()
				got, err = k.Lookup(Flow{From: netip.MustParseAddr(c.from), To: netip.MustParseAddr(c.to), In: c.in})
				return err
			}))
			if text := describe(got); text != c.want {
				t.Errorf("%s, want %s", text, c.want)
			}
		})
	}
}

func describe(w Result) string {
	text := ""
	if w.Route.IsValid() {
		text = w.Route.String() + " "
	}
	if w.Table != 0 {
		text += fmt.Sprintf("in table %d ", w.Table)
	}
	switch {
	case w.Refused != "":
		return text + w.Refused
	case w.Local:
		return text + "local"
	}
	text += fmt.Sprintf("%s %d %s", w.Name, w.MTU, w.Neighbour)
	if w.Tunnel != nil {
		text += fmt.Sprintf(" in %s > %s port %d", w.Tunnel.From, w.Tunnel.To, w.Tunnel.Port)
	}
	return text
}

// TestFailedNeighbour checks that a failed neighbour and the number of ECMP next hops are reported.
func TestFailedNeighbour(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{Links: []string{"eth0"}, Host: []netip.Addr{netip.MustParseAddr("192.0.2.1")}})
	lab.Run(t, "sh", "-ec", `ip address add 10.0.0.1/24 dev eth0
ip route add 10.1.0.0/24 nexthop via 10.0.0.2 nexthop via 10.0.0.2 weight 2
ip neighbour add 10.0.0.2 dev eth0 nud failed`)
	kerneltest.Must(t, lab.Within(func() error {
		k, err := Open()
		if err != nil {
			return err
		}
		defer k.Close()
		w, err := k.Route(netip.Addr{}, netip.MustParseAddr("10.1.0.1"), "")
		if !w.NeighbourFailed || w.NextHops != 2 {
			t.Errorf("silent %t, %d next hops; want true, 2", w.NeighbourFailed, w.NextHops)
		}
		l, own, err2 := k.LocalLink(netip.MustParseAddr("10.0.0.1"))
		if !own || l != (Link{"eth0", 1500}) || err2 != nil {
			t.Errorf("Own: %v %t %v, want eth0", l, own, err2)
		}
		if _, own, err := k.LocalLink(netip.MustParseAddr("10.0.0.2")); own || err != nil {
			t.Errorf("Own of a neighbour: %t %v", own, err)
		}
		return err
	}))
}
