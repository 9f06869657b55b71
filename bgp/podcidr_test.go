package bgp

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestPodCIDRAdverts(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*model.Snapshot)
		want   string
	}{
		"own block":       {func(*model.Snapshot) {}, "[10.9.1.0/24]"},
		"no block yet":    {func(s *model.Snapshot) { s.Blocks = nil }, "[10.9.1.0/24]"},
		"disabled":        {func(s *model.Snapshot) { s.Pools[0].Disabled = true }, "[10.9.1.0/24]"},
		"another podCIDR": {func(s *model.Snapshot) { s.Pools[0].PodCIDR = prefix("10.9.2.0/24") }, "[10.9.1.0/26 10.9.2.0/24]"},
		"borrowed":        {func(s *model.Snapshot) { s.Blocks[0].Node = "b" }, "[10.9.1.0/24 10.9.1.5/32]"},
		"around a node":   {func(s *model.Snapshot) { s.Nodes[1].IPv4 = prefix("10.9.1.200/29") }, "[10.9.1.0/26]"},
		"unclaimed block": {func(s *model.Snapshot) { s.Blocks, s.Pools[0].BlockSize = nil, 24 }, "[10.9.1.0/24]"},
		"unused block": {func(s *model.Snapshot) {
			s.Blocks, s.Pools[0].BlockSize, s.Pools[0].PodCIDR = nil, 24, prefix("10.9.2.0/24")
		}, "[10.9.1.5/32]"},
		"only a tunnel": {func(s *model.Snapshot) {
			s.Blocks, s.Pools[0].BlockSize, s.Pools[0].PodCIDR = nil, 24, prefix("10.9.2.0/24")
			s.Nodes[0].Tunnels[model.TunnelIPIP].Addr = addr("10.9.2.1")
		}, "[10.9.1.5/32 10.9.2.0/24]"},
		"another node's block": {func(s *model.Snapshot) {
			s.Blocks[0], s.Pools[0].BlockSize = model.Block{CIDR: prefix("10.9.1.0/24"), Node: "b"}, 24
		}, "[10.9.1.5/32]"},
	} {
		s := base()
		s.Pools = []model.Pool{{Name: "p", CIDR: prefix("10.9.0.0/16"), BlockSize: 26, UsePodCIDR: true, PodCIDR: prefix("10.9.1.0/24")}}
		s.Blocks = []model.Block{{CIDR: prefix("10.9.1.0/26"), Node: "a"}}
		c.change(s)
		speaker, _ := Desired(Input{Snapshot: s, Node: "a", Local: []netip.Addr{addr("10.9.1.5")}})
		var got []netip.Prefix
		for _, a := range speaker.Adverts {
			got = append(got, a.Prefix)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: %v, want %s", name, got, c.want)
		}
	}
}
