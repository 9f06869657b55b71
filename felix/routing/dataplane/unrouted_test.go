package dataplane

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// twoNodes returns a mesh of the nodes a and b with one pool, in which a has a block.
func twoNodes() *model.Snapshot {
	cidr := netip.MustParsePrefix
	return &model.Snapshot{
		BGP:    model.BGPConfig{Mesh: true},
		Nodes:  []model.Node{{Name: "a", Labels: map[string]string{"name": "a"}, IPv4: cidr("192.0.2.2/24")}, {Name: "b", IPv4: cidr("192.0.2.3/24")}},
		Pools:  []model.Pool{{Name: "pods", CIDR: cidr("10.0.0.0/16"), BlockSize: 26, AllowedUses: []model.Use{model.UseWorkload}}},
		Blocks: []model.Block{{CIDR: cidr("10.0.0.0/26"), Node: "a"}},
	}
}

func TestUnrouted(t *testing.T) {
	type snapshot = *model.Snapshot
	router := func(addr string) func(snapshot) {
		return func(s snapshot) {
			s.BGP.Mesh = false
			s.Peers = []model.BGPPeer{{PeerIP: netip.MustParseAddr(addr)}}
		}
	}
	for name, c := range map[string]struct {
		change func(snapshot)
		want   string
	}{
		"mesh":                     {func(snapshot) {}, "IPPool pods: it has disableBGPExport, and vxlanMode is Never"},
		"router":                   {router("192.0.2.1"), "vxlanMode is Never"},
		"IPIP":                     {func(s snapshot) { s.Pools[0].IPIPMode = model.EncapAlways }, "vxlanMode is Never"},
		"VXLAN switched off":       {func(s snapshot) { s.Pools[0].VXLANMode, s.Felix.VXLANOff = model.EncapAlways, true }, "vxlanEnabled: false"},
		"VXLAN without an address": {func(s snapshot) { s.Pools[0].VXLANMode, s.Nodes[0].IPv4 = model.EncapAlways, netip.Prefix{} }, "no IPv4 address"},
		"borrowed, with static routes": {func(s snapshot) {
			s.BGP.Mesh = false
			s.Blocks[0].Node = "b"
			s.Blocks[0].Lent = []model.Loan{{Addr: netip.MustParseAddr("10.0.0.1"), Node: "a"}}
		}, "borrowed addresses"},

		"exported":                   {func(s snapshot) { s.Pools[0].DisableBGPExport = false }, ""},
		"VXLAN":                      {func(s snapshot) { s.Pools[0].VXLANMode = model.EncapCrossSubnet }, ""},
		"WireGuard":                  {func(s snapshot) { s.Felix.WireGuard.Devices[0].Enabled = true }, ""},
		"single node":                {func(s snapshot) { s.Nodes = s.Nodes[:1] }, ""},
		"no block":                   {func(s snapshot) { s.Blocks[0].Node = "b" }, ""},
		"no BGP":                     {func(s snapshot) { s.BGP.Mesh = false }, ""},
		"router of the other family": {router("2001:db8::1"), ""},
		"podCIDRs":                   {func(s snapshot) { s.Pools[0].UsePodCIDR = true }, ""},
		"pool of one node":           {func(s snapshot) { s.Pools[0].NodeSelector = selector.In("name", "a") }, ""},
	} {
		snap := twoNodes()
		snap.Pools[0].DisableBGPExport = true
		c.change(snap)
		got := strings.Join(Unrouted(snap, "a", func(*model.Pool) bool { return false }), "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if got := Unrouted(snap, "a", func(*model.Pool) bool { return true }); got != nil {
			t.Errorf("%s, with a static route: %q", name, got)
		}
	}
}
