package diagnostics

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestStrayPackets checks the warnings. TestHostRules_Slow of felix/features/balancer sends traffic through such rules.
func TestStrayPackets(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	const first, second, v6 = "198.51.100.0/24", "203.0.113.0/24", "fd03::/64"
	snap := &model.Snapshot{}
	for _, text := range []string{first, second, v6} {
		snap.BGP.Balancer.Ranges = append(snap.BGP.Balancer.Ranges, netip.MustParsePrefix(text))
	}
	const mangle, withoutSYN = "iptables -t mangle -A ", " -p tcp ! --syn -m conntrack --ctstate NEW -j DROP"
	native := func(priority, rule string) string {
		return "nft 'table inet host { chain pre { type filter hook prerouting priority " + priority + "; " + rule + " drop; }; }'"
	}
	all := []string{first, second, v6}
	for _, c := range []struct {
		command string
		ranges  []string
	}{
		{mangle + "PREROUTING" + withoutSYN, all[:2]},
		{"ip6tables -t mangle -A PREROUTING -i eth0" + withoutSYN, all[2:]},
		{mangle + "PREROUTING ! -d " + first + withoutSYN, all[1:2]},
		{mangle + "INPUT" + withoutSYN + "; " + mangle + "FORWARD" + withoutSYN, nil},
		{mangle + "PREROUTING -m conntrack --ctstate INVALID -j DROP", nil},
		{mangle + "PREROUTING -p tcp --tcp-flags ALL NONE -j DROP", nil},
		{mangle + "PREROUTING -p tcp --tcp-flags FIN,ACK FIN -j DROP", nil},
		{native("mangle", "tcp flags & (fin|syn|rst|ack) != syn ct state new"), all},
		{native("mangle", "ct state new tcp flags != syn"), all},
		{native("mangle", "tcp flags syn"), nil},
		{native("mangle", "tcp flags { syn, rst }"), nil},
		{native("mangle", "tcp flags 1-2"), nil},
		{native("filter", "ct state new tcp flags != syn"), nil},
		{native("mangle", "ct state invalid,untracked"), all},
		{native("-199", "ct state invalid"), all},
	} {
		sandbox.Run(t, "sh", "-ec", "iptables -t mangle -F; ip6tables -t mangle -F; nft flush ruleset; "+c.command)
		got := droppedProbes(features.View{Snapshot: snap, Self: "a", Uplink: "eth0"}, [2]model.EncapGuard{}, firewalled)
		if len(got) != len(c.ranges) {
			t.Errorf("%s: warnings %q, want them for %s", c.command, got, c.ranges)
			continue
		}
		for i, text := range c.ranges {
			if !strings.Contains(got[i], "exclude the destination "+text) {
				t.Errorf("%s: warning %q, want it for %s", c.command, got[i], text)
			}
		}
	}
}
