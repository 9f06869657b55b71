package diagnostics

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/balancer"
	"github.com/causeway-net/causeway/felix/features/egress"
	"github.com/causeway-net/causeway/felix/features/migration"
	"github.com/causeway-net/causeway/felix/features/wireguard"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

var firewalled = []features.Feature{new(migration.Migrations), new(wireguard.Encryption), new(egress.Egress), new(balancer.Balancer)}

// TestHostFirewall uses rules like those of firewalld, and opens them step by step.
func TestHostFirewall(t *testing.T) {
	if !sandbox.ReexecTest(t) {
		return
	}
	snap := &model.Snapshot{Blocks: []model.Block{{CIDR: netip.MustParsePrefix("10.0.0.0/26"), Node: "a"}}}
	snap.Nodes = []model.Node{
		{Name: "a", IPv4: netip.MustParsePrefix("192.0.2.1/24"), IPv6: netip.MustParsePrefix("fd01::1/64")},
		{Name: "b", IPv4: netip.MustParsePrefix("192.0.2.2/24"), IPv6: netip.MustParsePrefix("fd01::2/64")},
	}
	snap.Blocks = append(snap.Blocks, model.Block{CIDR: netip.MustParsePrefix("fd00::/122"), Node: "b"})
	sandbox.Run(t, "nft", `table inet firewalld {
		chain pre { type filter hook prerouting priority 10; icmpv6 type nd-neighbor-solicit accept; meta nfproto ipv6 fib saddr . mark . iif oif missing drop; }
		chain in { type filter hook input priority 10; ct state established accept; iifname lo accept; reject; }
		chain through { type filter hook forward priority 10; ct state established accept; iifname eth0 oifname eth0 accept; reject; }; }`)
	want := func(texts ...string) {
		t.Helper()
		got := droppedProbes(features.View{Snapshot: snap, Self: "a", Uplink: "eth0"}, [2]model.EncapGuard{{VXLANPort: 4789}}, firewalled)
		for i, text := range texts {
			if len(got) == len(texts) && !strings.Contains(got[i], text) {
				t.Errorf("warning %q, want %q", got[i], text)
			}
		}
		if len(got) != len(texts) {
			t.Errorf("warnings %q, want %q", got, texts)
		}
	}
	want("chain through drops new connections of pods", "chain in drops VXLAN")
	sandbox.Run(t, "nft", "insert rule inet firewalld in udp dport 4789 accept; insert rule inet firewalld through ip saddr 10.0.0.0/24 accept")
	want()
	snap.Felix.Egress.Support, snap.Felix.WireGuard.Devices[0].Enabled = model.EgressPerNamespace, true
	snap.Egress = []model.EgressAddress{{Addr: netip.MustParseAddr("fd02::1"), Holders: []string{"a"}}}
	want("chain in drops WireGuard", "chain in drops the egress tunnel", "chain pre drops the packets of egress", "chain through drops the packets of egress")
	sandbox.Run(t, "nft", "insert rule inet firewalld in udp dport { 4790, 51820 } accept; insert rule inet firewalld through ip6 saddr fd00::/64 accept")
	want("chain pre drops the packets of egress", "chain through drops the packets of egress") // those from the aliases
	sandbox.Run(t, "nft", "insert rule inet firewalld through ip6 saddr 100::7200:0/118 accept")
	want("IPv6_rpfilter=no")
	snap.Egress[0].Holders = []string{"b"}
	want()

	snap.Blocks = append(snap.Blocks, model.Block{CIDR: netip.MustParsePrefix("fd00::40/122"), Node: "a"})
	snap.BGP.Balancer = model.Balancer{Port: 7181, Ranges: []netip.Prefix{netip.MustParsePrefix("fd03::/64")}}
	sandbox.Run(t, "nft", `flush chain inet firewalld through; table inet firewalld { chain through { iifname "cali*" accept; iifname eth0 accept; reject; }; }`)
	want("chain in drops the balancer's tunnel (UDP port 7181)", "chain pre drops balanced", "chain through drops balanced")
	sandbox.Run(t, "nft", "insert rule inet firewalld in udp dport 7181 ct state new accept; insert rule inet firewalld through ct status dnat accept")
	want("chain in drops the balancer's tunnel", "IPv6_rpfilter=no") // the tunnel is untracked
	sandbox.Run(t, "nft", "insert rule inet firewalld in udp dport 7181 accept; flush chain inet firewalld pre")
	want()

	snap.Blocks[0].Shared = []model.SharedAddress{{Active: model.Holder{Node: "b"}, Alternate: model.Holder{Node: "a"}}}
	want("chain in drops the sessions of live migrations (TCP port 7179)")
	sandbox.Run(t, "nft", "insert rule inet firewalld in ip saddr 192.0.2.2 tcp dport 7179 accept")
	want()
}
