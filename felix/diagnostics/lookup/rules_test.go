package lookup

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
)

// TestRules checks the rule that a lookup names, and the rules that make it uncertain, in both IP families.
func TestRules(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{Links: []string{"eth0", "eth1", "cali1"}, Host: []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}})
	lab.Run(t, "sh", "-ec", `ip route add 10.1.0.0/24 dev eth0; ip route add fd01::/64 dev eth0; ip route add 10.5.0.7 dev cali1
for ip in "ip -4" "ip -6"; do
	$ip route add default dev eth0; $ip route add default dev eth1 table 7; $ip route add throw default table 8; $ip route add prohibit default table 9
	$ip rule add pref 10 lookup 8
	$ip rule add pref 11 ipproto tcp dport 1 goto 30
	$ip rule add pref 12 ipproto tcp dport 1-2 unreachable
	$ip rule add pref 13 dport 3 lookup main suppress_prefixlength 0
	$ip rule add pref 14 dport 3 lookup 9
	$ip rule add pref 15 fwmark 1/1 lookup 7
	$ip rule add pref 16 fwmark 2/2 lookup 100
	$ip rule add pref 17 uidrange 1000-1000 blackhole
	$ip rule add pref 18 tos 0x10 lookup 7
	$ip rule add pref 19 ipproto sctp dport 4 lookup 7
	$ip rule add pref 30 not iif cali1 nop
done`)
	for _, ends := range [][3]string{{"10.5.0.7", "10.1.0.1", "10.9.0.1"}, {"fd05::7", "fd01::1", "fd09::1"}} {
		for _, c := range []struct {
			flow    Flow
			far     bool // only the default routes match
			unknown Unknown
			want    string
		}{
			{Flow{Port: 1}, false, Unknown{}, "eth0"},
			{Flow{Port: 2}, false, Unknown{}, "ip rule 12 (from all ipproto 6 dport 1-2 unreachable) unreachable"},
			{Flow{Port: 3}, false, Unknown{}, "eth0ip rule 13 (from all dport 3 lookup main suppress_prefixlength 0) "},
			{Flow{Port: 3}, true, Unknown{}, "ip rule 14 (from all dport 3 lookup 9) prohibit"},
			{Flow{Mark: 3}, false, Unknown{}, "eth1ip rule 15 (from all fwmark 0x1/0x1 lookup 7) diverted"},
			{Flow{}, false, Unknown{Mark: 2}, "eth0"},
			{Flow{}, false, Unknown{Mark: 3, TOS: true}, "eth0 15 fwmark? 18 tos?"},
			{Flow{In: "lo"}, false, Unknown{UID: true}, "eth0 17 uidrange?"},
			{Flow{Protocol: 132, Port: 5}, false, Unknown{}, "eth0"},
			{Flow{Protocol: 132, Port: 4}, false, Unknown{}, "eth0 19 ipproto?"},
		} {
			f := c.flow
			f.From, f.To, f.In = netip.MustParseAddr(ends[0]), netip.MustParseAddr(ends[map[bool]int{false: 1, true: 2}[c.far]]), "cali1"
			if c.flow.In == "lo" {
				f.From, f.In = netip.Addr{}, ""
			}
			f.Protocol = max(f.Protocol, 6)
			kerneltest.Must(t, lab.Within(func() error {
				k, err := Open()
				if err != nil {
					return err
				}
				defer k.Close()
				w, err := k.Lookup(f)
				if err != nil {
					return err
				}
				got := w.Name
				if w.Cause.Foreign() {
					got += fmt.Sprint(w.Cause.Rule, " ", w.Cause.Rejects, map[bool]string{true: "diverted"}[w.Diverted])
				}
				doubts, err := k.Doubts(f, c.unknown, &w)
				for _, d := range doubts {
					got += fmt.Sprintf(" %d %s?", d.Rule.Priority, d.Selector)
				}
				if got != c.want {
					t.Errorf("%+v: %q, want %q", f, got, c.want)
				}
				return err
			}))
		}
	}
}
