package bgp

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

func TestUncarried(t *testing.T) {
	cidr, rack1, rack2 := netip.MustParsePrefix, selector.In("rack", "1"), selector.In("rack", "2")
	ipv4Only := func(s *model.Snapshot) { s.Peers = s.Peers[:1] }
	mistyped := func(s *model.Snapshot) { s.Nodes[0].Labels["rack"] = "l" }
	type change = func(*model.Snapshot)
	for _, x := range []struct {
		name    string
		changes []change
		want    string
	}{
		{"a ToR for each family", nil, ""},
		{"mesh", []change{mistyped, func(s *model.Snapshot) { s.BGP.Mesh = true }}, ""},
		{"single node", []change{mistyped, func(s *model.Snapshot) { s.Nodes = s.Nodes[:1] }}, ""},
		{"VXLAN", []change{mistyped, func(s *model.Snapshot) {
			s.Pools[0].VXLANMode, s.Pools[1].VXLANMode = model.EncapAlways, model.EncapCrossSubnet
		}}, ""},
		{"static routes", []change{ipv4Only, func(s *model.Snapshot) { s.Pools[1].DisableBGPExport = true }}, ""},
		{"pool of other nodes", []change{ipv4Only, func(s *model.Snapshot) { s.Pools[1].NodeSelector = rack2 }}, ""},
		{"pool for Services", []change{ipv4Only, func(s *model.Snapshot) { s.Pools[1].AllowedUses = []model.Use{model.UseLoadBalancer} }}, ""},
		{"disabled pool", []change{ipv4Only, func(s *model.Snapshot) { s.Pools[1].Disabled = true }}, ""},
		{"router not discovered yet", []change{ipv4Only, func(s *model.Snapshot) { s.Peers[0].PeerIP, s.Peers[0].PeerInterface = netip.Addr{}, "eth0" }}, ""},
		{"missing password", []change{ipv4Only, func(s *model.Snapshot) { s.BGP.Locked = []string{"tor6"} }}, ""},

		{"mistyped label", []change{mistyped}, `IPv4 and IPv6 pod routes: the node mesh is off, and the node is not selected by BGPPeer tor4 (rack == "1"), tor6 (rack == "1"); correct the node's labels or the selector. If`},
		{"no IPv6 peer", []change{ipv4Only}, "node's IPv6 pod routes: the node mesh is off, and no BGPPeer that selects the node has an IPv6 peerIP"},
		{"IPv6 peer of another rack", []change{func(s *model.Snapshot) { s.Peers[1].NodeSelector = rack2 }}, "no BGPPeer that selects the node has an IPv6 peerIP"},
		{"block of a disabled pool", []change{ipv4Only, func(s *model.Snapshot) {
			s.Pools[1].Disabled, s.Blocks = true, []model.Block{{CIDR: cidr("fd00::/122"), Node: "a"}}
		}}, "IPv6 pod routes"},
		{"IPIP without BGP", []change{func(s *model.Snapshot) { s.Peers, s.Pools[0].IPIPMode = nil, model.EncapAlways }}, "IPv4 and IPv6 pod routes: the node mesh is off, and no BGPPeer exists"},
		{"no IPv6 address", []change{func(s *model.Snapshot) { s.Peers, s.BGP.Mesh, s.Nodes[0].IPv6 = nil, true, netip.Prefix{} }}, "the node has no IPv6 address"},
		{"VXLAN without an IPv6 address", []change{ipv4Only, func(s *model.Snapshot) {
			s.Pools[1].VXLANMode, s.Nodes[0].IPv6 = model.EncapAlways, netip.Prefix{}
		}}, "node's IPv6 pod routes: the node has no IPv6 address"},
		{"VXLAN switched off", []change{ipv4Only, func(s *model.Snapshot) {
			s.Pools[1].VXLANMode, s.Felix.VXLANOff = model.EncapAlways, true
		}}, "node's IPv6 pod routes"},
		{"no route reflector", []change{func(s *model.Snapshot) { s.Peers = []model.BGPPeer{{Name: "rr", PeerSelector: selector.Has("rr")}} }}, "BGPPeer rr yields no IPv4 session"},
	} {
		uses := []model.Use{model.UseWorkload}
		snap := &model.Snapshot{
			BGP: model.BGPConfig{ASN: 64512},
			Nodes: []model.Node{
				{Name: "a", Labels: map[string]string{"rack": "1"}, IPv4: cidr("192.0.2.2/24"), IPv6: cidr("2001:db8::2/64")},
				{Name: "b", Labels: map[string]string{"rack": "1"}, IPv4: cidr("192.0.2.3/24"), IPv6: cidr("2001:db8::3/64")},
			},
			Pools: []model.Pool{{CIDR: cidr("10.0.0.0/16"), BlockSize: 26, AllowedUses: uses}, {CIDR: cidr("fd00::/64"), BlockSize: 122, AllowedUses: uses}},
			Peers: []model.BGPPeer{
				{Name: "tor4", NodeSelector: rack1, PeerIP: netip.MustParseAddr("192.0.2.1"), ASN: 65001},
				{Name: "tor6", NodeSelector: rack1, PeerIP: netip.MustParseAddr("2001:db8::1"), ASN: 65001},
			},
		}
		for _, apply := range x.changes {
			apply(snap)
		}
		speaker, _ := Desired(Input{Snapshot: snap, Node: "a"})
		if got := strings.Join(Uncarried(snap, "a", speaker), "\n"); !strings.Contains(got, x.want) || x.want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", x.name, got, x.want)
		}
	}
}
