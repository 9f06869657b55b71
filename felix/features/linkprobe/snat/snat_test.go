package snat

import (
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/sandbox"
)

// TestTable checks the kernel's rules. test/topology/leaving sends packets through them.
func TestTable(t *testing.T) {
	sandbox.Unshare(t)
	addrs := []netip.Addr{netip.MustParseAddr("10.0.0.11"), netip.MustParseAddr("fd00::11")}
	snap := &model.Snapshot{Pools: []model.Pool{
		{CIDR: netip.MustParsePrefix("10.244.0.0/16"), NATOutgoing: true},
		{CIDR: netip.MustParsePrefix("fd44::/64"), NATOutgoing: true},
	}}
	snap.BGP.LinkProbes.MaxLeft = 1
	self := &model.Node{IPv4: netip.PrefixFrom(addrs[0], 32), IPv6: netip.PrefixFrom(addrs[1], 128)}
	file := filepath.Join(t.TempDir(), "uplinks")
	table := New(slog.New(slog.DiscardHandler), file, func() {})
	defer func() { table.Close() }()
	expect := func(counts map[string]int) {
		t.Helper()
		table.Set(snap, self)
		if err := table.Err(); err != nil {
			t.Fatal(err)
		}
		rules := sandbox.Run(t, "nft", "list", "ruleset")
		for text, n := range counts {
			if strings.Count(rules, text) != n {
				t.Errorf("want %q %d times in\n%s", text, n, rules)
			}
		}
	}
	table.Set(snap, self)
	table.Add(addrs[0], []string{"eth1"})
	expect(map[string]int{"table": 0})
	for _, addr := range addrs {
		if !table.Masquerades("eth1") {
			t.Errorf("no masquerading before %s has its uplinks", addr)
		}
		table.Add(addr, []string{"eth1", "bond0"})
	}
	if table.Masquerades("eth1") || table.Source("eth1", true) != addrs[1] || table.Source("eth9", true).IsValid() {
		t.Errorf("wrong sources for %v", table.uplinks)
	}
	sandbox.Run(t, "nft", "delete", "table", "inet", "causeway-links-nat")
	sandbox.Until(t, "the repair", func() bool {
		table.Repair()
		return strings.Contains(sandbox.Run(t, "nft", "list", "ruleset"), "snat")
	})

	table.Close()
	table = New(slog.New(slog.DiscardHandler), file, func() {})
	expect(map[string]int{"ct status dnat": 4, "@nat-sources-ipv4": 2, "@nat-sources-ipv6": 2, "10.244.0.0/16": 2})
	snap.Pools[0].VXLANMode = model.EncapAlways
	expect(map[string]int{"@nat-exempt-ipv4 udp dport 4789 return": 2, "return": 2})
	snap.Pools[0].VXLANMode = model.EncapNever
	snap.Felix.NATPorts = model.PortRange{First: 2000, Last: 3000}
	expect(map[string]int{"10.0.0.11:2000-3000": 2, "[fd00::11]:2000-3000": 2})
	snap.Felix.NATInterface = "eth+"
	expect(map[string]int{`"bond0" ip saddr`: 0, `"eth1" ip saddr`: 2})
	snap.Felix.NATOutgoingAddress = netip.MustParseAddr("192.0.2.7")
	expect(map[string]int{"ct status dnat": 4, "@nat-sources-ipv4": 0, "@nat-sources-ipv6": 2})
	snap.Pools = append(snap.Pools, model.Pool{CIDR: netip.MustParsePrefix("fd55::/64")})
	expect(map[string]int{"fd55::/64": 1})
	self.IPv6 = netip.MustParsePrefix("fd00::12/128")
	expect(map[string]int{"fd00::": 0, "ct status dnat": 2})
	snap.BGP.LinkProbes.MaxLeft = 0
	expect(map[string]int{"table": 0})
}
