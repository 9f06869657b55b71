package diagnostics

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/internal/model"
)

var addr, prefix = netip.MustParseAddr, netip.MustParsePrefix

type noNode struct{ model.Selector }

func (noNode) Matches(map[string]string) bool { return false }

func TestPoolsOutside(t *testing.T) {
	pods := []model.Use{model.UseWorkload}
	pools := []model.Pool{
		{Name: "inside", CIDR: prefix("10.244.1.0/24"), AllowedUses: pods},
		{Name: "outside", CIDR: prefix("10.1.0.0/16"), AllowedUses: pods},
		{Name: "wider", CIDR: prefix("10.244.0.0/15"), AllowedUses: pods},
		{Name: "IPv6", CIDR: prefix("fd00::/64"), AllowedUses: pods},
		{Name: "Services", CIDR: prefix("10.2.0.0/16"), AllowedUses: []model.Use{model.UseLoadBalancer}},
		{Name: "elsewhere", CIDR: prefix("10.3.0.0/16"), AllowedUses: pods, NodeSelector: noNode{}},
		{Name: "drained", CIDR: prefix("10.4.0.0/16"), AllowedUses: pods, Disabled: true},
		{Name: "draining", CIDR: prefix("10.5.0.0/16"), AllowedUses: pods, Disabled: true},
	}
	var names []string
	for _, p := range poolsOutside(prefix("10.244.0.0/16"), pools, &model.Node{}, []model.Endpoint{{Addresses: []netip.Addr{addr("10.5.0.1")}}}) {
		names = append(names, p.Name)
	}
	if got, want := strings.Join(names, " "), "outside wider draining"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestRoutingWarnings adds Causeway's rules, then those of wg-quick, then one for the source of the kubelet's probes.
func TestRoutingWarnings(t *testing.T) {
	lab := kerneltest.New(t, kerneltest.Config{Links: []string{"eth0", "cali1", "wg"}, Host: []netip.Addr{addr("192.0.2.1")}})
	snap := &model.Snapshot{Nodes: []model.Node{{Name: "n1", IPv4: prefix("192.0.2.1/24")}}, Blocks: []model.Block{{CIDR: prefix("10.2.0.0/26"), Node: "n2"}}}
	snap.Felix.WireGuard.Devices[0].Enabled = true
	pods := []model.Endpoint{{HostInterface: "cali1", Addresses: []netip.Addr{addr("10.1.0.1")}}}
	for _, c := range []struct{ script, want string }{
		{`ip route add 10.1.0.1 dev cali1; ip route add 10.2.0.0/26 dev eth0; ip route add 10.2.0.0/26 dev wg table 7179
ip rule add pref 99 not fwmark 0x200000/0x200000 lookup 7179 protocol 82; ip rule add pref 200 lookup main
ip route add default dev wg table 7201; ip rule add pref 100 fwmark 0x800000/0xff800000 lookup 7201 protocol 82`, ""},
		{"ip rule add not fwmark 51820 lookup 51820; ip rule add lookup main suppress_prefixlength 0", "set wireguardRoutingRulePriority below 97"},
		{"ip route add default dev eth0 table 51820", "set egressIPRoutingRulePriority below 98"},
		{`ip address add 10.9.0.1/24 dev eth0; ip route replace 10.1.0.1 dev cali1 src 10.9.0.1
ip route add default dev eth0 table 5; ip rule add from 10.9.0.1 lookup 5`, "keeps packets from 10.9.0.1 from reaching"},
	} {
		lab.Run(t, "sh", "-ec", c.script)
		var got []string
		kerneltest.Must(t, lab.Within(func() (err error) { got, err = routingWarnings(snap, "n1", pods); return err }))
		if text := strings.Join(got, "\n"); !strings.Contains(text, c.want) || c.want == "" && text != "" {
			t.Errorf("%q, want %q", text, c.want)
		}
	}
}
