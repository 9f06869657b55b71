package snat

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestSettings checks the kernel's rules for each setting of natOutgoing. test/topology/leaving sends packets through them.
func TestSettings(t *testing.T) {
	sandbox.Unshare(t)
	addrs := []netip.Addr{netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("fd00::11")}
	snap := &model.Snapshot{Pools: []model.Pool{
		{CIDR: netip.MustParsePrefix("10.244.0.0/16"), NATOutgoing: true},
		{CIDR: netip.MustParsePrefix("fd44::/64"), NATOutgoing: true},
	}}
	if objects := Objects(snap, []string{"eth1"}, addrs); objects != nil {
		t.Errorf("one uplink needs no rules: %v", objects)
	}
	table := owned.New(owned.Services, slog.New(slog.DiscardHandler), func() {}) // any table of the family inet
	defer table.Close()
	expect := func(counts map[string]int) {
		t.Helper()
		if err := table.Sync(t.Context(), Objects(snap, []string{"bond0", "eth1"}, addrs), false); err != nil {
			t.Fatal(err)
		}
		rules := sandbox.Run(t, "nft", "list", "ruleset")
		for text, n := range counts {
			if strings.Count(rules, text) != n {
				t.Errorf("want %q %d times in\n%s", text, n, rules)
			}
		}
	}
	expect(map[string]int{"ct status dnat": 4, "@nat-sources-ipv4": 2, "@nat-sources-ipv6": 2, "10.244.0.0/16": 2})
	snap.Felix.NATPorts = model.PortRange{First: 2000, Last: 3000}
	expect(map[string]int{"10.0.0.11:2000-3000": 2, "[fd00::11]:2000-3000": 2})
	snap.Felix.NATInterface = "eth+"
	expect(map[string]int{`"bond0" ip saddr`: 0, `"eth1" ip saddr`: 2})
	snap.Felix.NATOutgoingAddress = netip.MustParseAddr("192.0.2.7")
	expect(map[string]int{"ct status dnat": 4, "@nat-sources-ipv4": 0, "@nat-sources-ipv6": 2})
}
