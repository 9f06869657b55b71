package rtnl

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/test/sandbox"
)

func dump(t *testing.T) []string {
	out := sandbox.Run(t, "sh", "-c", `for f in -4 -6; do ip $f rule; ip $f route show table all | grep 'table 90'; ip $f neighbour show nud permanent; done`)
	var lines []string
	for line := range strings.Lines(out) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return lines
}

// TestSync compares each kind of object with the output of ip(8), and checks that foreign ones stay (I5).
func TestSync(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	link, err := EnsureLink(&netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Name: "tunnel"}, FlowBased: true, Port: 4000})
	must(err)
	must(SetLink(link, LinkSettings{Up: true}))
	sandbox.Run(t, "sh", "-ec", `ip route add blackhole 192.0.2.0/24 table 900; ip route add blackhole 192.0.2.0/24 table 902 proto 82
		ip rule add priority 50 table 900; ip rule add priority 51 table main protocol 82`)
	foreign := dump(t)
	c, err := Open()
	must(err)
	defer c.Close()
	c.Links = map[string]int{"tunnel": link.Attrs().Index}

	addr, prefix := netip.MustParseAddr, netip.MustParsePrefix
	tunneled := NewRoute(901, prefix("10.0.0.0/24"), Unicast)
	tunneled.Link, tunneled.Gateway, tunneled.MTU = "tunnel", addr("169.254.0.1"), 1400
	tunneled.Outer = Outer{addr("192.0.2.1"), addr("192.0.2.2"), 7}
	for v6, objects := range map[bool]map[Object]string{
		false: {
			tunneled: "10.0.0.0/24 encap ip id 7 src 192.0.2.1 dst 192.0.2.2 ttl 64",
			Route{Table: 900, To: prefix("10.0.1.0/24"), Metric: 5, Type: Unicast, Link: "tunnel"}: "10.0.1.0/24 dev tunnel table 900 proto 82 scope link metric 5",
			NewRoute(900, prefix("0.0.0.0/0"), Blackhole):                                          "blackhole default table 900 proto 82",
			Rule{Priority: 60, Table: 900, Invert: true, Mark: 2, Mask: 2}:                         "60: not from all fwmark 0x2/0x2 lookup 900 proto 82",
			Rule{Priority: 61, Table: 254, Mark: 4, Mask: 6, In: "tunnel"}:                         "61: from all fwmark 0x4/0x6 iif tunnel lookup main proto 82",
			Neighbour{"tunnel", addr("169.254.0.1"), "03:00:00:00:00:01"}:                          "169.254.0.1 dev tunnel lladdr 03:00:00:00:00:01 PERMANENT",
		},
		true: {
			NewRoute(900, prefix("fd00::/64"), Throw):                                            "throw fd00::/64 dev lo table 900 proto 82 metric 1024",
			NewRoute(901, prefix("::/0"), Unreachable):                                           "unreachable default dev lo table 901 proto 82 metric 1024",
			Rule{IPv6: true, Priority: 62, Table: 901, From: prefix("fd00::1/128"), Mask: 0xff0}: "62: from fd00::1 fwmark 0/0xff0 lookup 901 proto 82",
			Rule{IPv6: true, Priority: 63, Table: 901, To: prefix("fd01::/64"), Out: "tunnel"}:   "63: from all to fd01::/64 oif tunnel lookup 901 proto 82",
		},
	} {
		scope := Scope{IPv6: v6, FirstTable: 900, LastTable: 901, MainMark: 4}
		var want []Object
		for o := range objects {
			want = append(want, o)
		}
		must(c.Sync(scope, want))
		lines := dump(t)
		for _, text := range objects {
			if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, text) }) {
				t.Errorf("the kernel lacks %q:\n%s", text, strings.Join(lines, "\n"))
			}
		}
		have, err := c.Read(scope)
		if changes := Diff(have, want); err != nil || len(changes) > 0 {
			t.Errorf("a second Sync would write %#v; error %v", changes, err)
		}
		must(c.Sync(scope, nil))
		if got := dump(t); !slices.Equal(got, foreign) {
			t.Errorf("after the removal the kernel has %q, want %q", got, foreign)
		}
	}

	orphan := tunneled
	orphan.Link = "missing"
	var done []int
	err = c.Write([]Change{{New: orphan}, {New: tunneled}}, func(i int) { done = append(done, i) })
	if err == nil || !strings.Contains(err.Error(), "10.0.0.0/24 in table 901: its link is missing") || !slices.Equal(done, []int{1}) {
		t.Errorf("error %v, written %v", err, done)
	}
}
