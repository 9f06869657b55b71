package dataplane

import (
	"cmp"
	"net/netip"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestAsymmetricPaths(t *testing.T) {
	prefix := netip.MustParsePrefix
	for name, c := range map[string]struct {
		remote, local model.EncapMode // of the pools; the node has a pod of the second
		change        func(*model.Snapshot)
		want          string
	}{
		"no tunnel":       {remote: model.EncapNever, local: model.EncapNever},
		"equal modes":     {remote: model.EncapCrossSubnet, local: model.EncapCrossSubnet},
		"a routed pool":   {remote: model.EncapCrossSubnet, local: model.EncapNever, want: "remote>local"},
		"no routed pod":   {remote: model.EncapNever, local: model.EncapAlways},
		"within a subnet": {remote: model.EncapAlways, local: model.EncapCrossSubnet, want: "remote>local"},
		"alone in the subnet": {remote: model.EncapAlways, local: model.EncapCrossSubnet,
			change: func(s *model.Snapshot) { s.Nodes[1].IPv4 = prefix("198.51.100.2/24") }},
		"VXLAN is off": {remote: model.EncapAlways, local: model.EncapNever,
			change: func(s *model.Snapshot) { s.Felix.VXLANOff = true }},
		"no natOutgoing": {remote: model.EncapAlways, local: model.EncapAlways, want: "remote>node",
			change: func(s *model.Snapshot) { s.Pools[0].NATOutgoing = false }},
		"no NAT to nodes": {remote: model.EncapAlways, local: model.EncapAlways, want: "remote>node local>node",
			change: func(s *model.Snapshot) { s.Felix.NATExcludesHosts = true }},
		"a pool over the nodes": {remote: model.EncapNever, local: model.EncapAlways, want: "local>node",
			change: func(s *model.Snapshot) { s.Pools[0].CIDR = prefix("192.0.2.0/24") }},
		"IPv6 has no rp_filter": {remote: model.EncapAlways, local: model.EncapNever,
			change: func(s *model.Snapshot) { s.Pools[0].CIDR = prefix("fd00::/64") }},
	} {
		uses := []model.Use{model.UseWorkload}
		snap := &model.Snapshot{
			Nodes: []model.Node{{Name: "n1", IPv4: prefix("192.0.2.1/24")}, {Name: "n2", IPv4: prefix("192.0.2.2/24")}},
			Pools: []model.Pool{
				{Name: "remote", CIDR: prefix("10.1.0.0/16"), VXLANMode: c.remote, NATOutgoing: true, AllowedUses: uses},
				{Name: "local", CIDR: prefix("10.2.0.0/16"), VXLANMode: c.local, NATOutgoing: true, AllowedUses: uses},
			},
		}
		if c.change != nil {
			c.change(snap)
		}
		var got []string
		for _, p := range AsymmetricPaths(snap, "n1", []netip.Addr{netip.MustParseAddr("10.2.0.1")}) {
			got = append(got, p.From.Name+">"+cmp.Or(p.To, &model.Pool{Name: "node"}).Name)
		}
		if text := strings.Join(got, " "); text != c.want {
			t.Errorf("%s: %q, want %q", name, text, c.want)
		}
	}
}
