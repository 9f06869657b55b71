package diagnostics

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestTransitProbes checks a node without pods, which forwards the connections of Services to another node.
func TestTransitProbes(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	sandbox.Run(t, "sh", "-ec", `ip link add eth0 type veth peer name tunnel0
		ip link set eth0 up
		ip link set tunnel0 up
		ip route add 10.0.1.0/26 dev tunnel0`)
	snap := &model.Snapshot{Blocks: []model.Block{{CIDR: netip.MustParsePrefix("10.0.1.0/26"), Node: "b"}}}
	want := func(state, chain string) {
		t.Helper()
		probes := transitProbes(features.View{Snapshot: snap, Self: "a", Uplink: "eth0"})
		checker := firewall.Checker{IgnoredTables: ignoredTables}
		got := strings.Join(checker.Drops(t.Context(), probes...), "\n")
		if (got == "") != (chain == "") || !strings.Contains(got, chain) {
			t.Errorf("%s: warning %q, want one about %q", state, got, chain)
		}
	}
	forward := func(rules string) {
		sandbox.Run(t, "nft", `add table inet host; delete table inet host
			table inet host { chain through { type filter hook forward priority 10; policy drop; `+rules+`; }; }`)
	}
	const podsOnly = `iifname "cali*" accept; oifname "cali*" accept`

	forward(podsOnly)
	snap.BGP.Services.LoadBalancerIPs = []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24")}
	want("without kube-proxy", "")
	sandbox.Run(t, "nft", "add table ip kube-proxy; add chain ip kube-proxy services")
	want("only the pods' links are allowed", "chain through drops connections to Services")
	for _, remedy := range []string{"ip daddr 10.0.0.0/16 accept", "ct status dnat accept", "oifname tunnel0 accept"} {
		forward(remedy)
		want(remedy, "")
	}

	sandbox.Run(t, "nft", "flush ruleset")
	sandbox.Run(t, "sh", "-ec", `iptables-nft -P FORWARD DROP
		iptables-nft -N KUBE-FORWARD
		iptables-nft -A KUBE-FORWARD -m mark --mark 0x4000/0x4000 -j ACCEPT
		iptables-nft -A FORWARD -j KUBE-FORWARD`)
	want("kube-proxy's iptables rule precedes Docker's policy", "")
	forward(podsOnly)
	want("kube-proxy uses iptables", "chain through")
	snap.BGP.Services.LoadBalancerIPs = nil
	want("without a Service range", "")
}
