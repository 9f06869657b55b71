package bgp

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestHostRouted(t *testing.T) {
	pods := prefix("10.99.0.0/16")
	rejectHosts := []model.FilterRule{{CIDR: pods, Match: model.FilterIn, Lengths: &model.FilterLengths{Min: 32, Max: 32}}}
	filters := []model.BGPFilter{
		{Name: "blocks-out", ExportV4: rejectHosts},
		{Name: "blocks-in", ImportV4: rejectHosts},
		{Name: "nothing-out", ExportV4: []model.FilterRule{{}}},
	}
	router := func(filters ...string) model.BGPPeer {
		return model.BGPPeer{PeerIP: netip.MustParseAddr("192.0.2.1"), ASN: 65001, Filters: filters}
	}
	elsewhere := router()
	elsewhere.Node = "another"
	for name, c := range map[string]struct {
		pool           model.Pool
		mesh           bool
		meshFilters    []string
		peers          []model.BGPPeer
		owned, unowned bool
	}{
		"mesh":                  {mesh: true, owned: true, unowned: true},
		"router":                {peers: []model.BGPPeer{router()}, owned: true, unowned: true},
		"no BGP":                {},
		"another node's router": {peers: []model.BGPPeer{elsewhere}},
		"disableBGPExport":      {pool: model.Pool{DisableBGPExport: true}, mesh: true},
		"VXLAN":                 {pool: model.Pool{VXLANMode: model.EncapAlways}, owned: true, unowned: true},
		"another program":       {pool: model.Pool{DisableBGPExport: true, ExternalHostRoutes: true}, owned: true, unowned: true},
		"export filter":         {peers: []model.BGPPeer{router("blocks-out")}},
		"import filter":         {peers: []model.BGPPeer{router("blocks-in")}},
		"mesh filter":           {mesh: true, meshFilters: []string{"blocks-out"}},
		"the owner forwards":    {mesh: true, peers: []model.BGPPeer{router("blocks-out")}, owned: true},
		"a peer without blocks": {mesh: true, peers: []model.BGPPeer{router("nothing-out")}, owned: true, unowned: true},
	} {
		snap := base()
		c.pool.CIDR = pods
		c.pool.BlockSize = 26
		snap.Pools = []model.Pool{c.pool}
		snap.Filters = filters
		snap.Peers = c.peers
		snap.BGP.Mesh = c.mesh
		snap.BGP.MeshFilters = c.meshFilters
		for owned, want := range map[bool]bool{true: c.owned, false: c.unowned} {
			if got := HostRouted(snap, snap.Nodes[0].Name, netip.MustParseAddr("10.99.0.1"), owned); got != want {
				t.Errorf("%s, block owned %t: got %t", name, owned, got)
			}
		}
	}
}

// Only a host route inside an own block is padded. Any other is the address's only route.
func TestLowHostRoute(t *testing.T) {
	snap := base()
	in := Input{Snapshot: snap, Node: snap.Nodes[0].Name}
	block, inside, outside := prefix("10.99.0.0/26"), prefix("10.99.0.1/32"), prefix("10.99.1.1/32")
	snap.Pools = []model.Pool{{CIDR: prefix("10.99.0.0/16"), BlockSize: 26}}
	snap.Blocks = []model.Block{{CIDR: block, Node: in.Node}}
	in.Local = []netip.Addr{outside.Addr()}
	in.Migrating = map[netip.Addr]model.Preference{inside.Addr(): model.PreferenceLow, outside.Addr(): model.PreferenceLow}
	want := []Advert{{Prefix: block}, {Prefix: inside, Padding: 7}, {Prefix: outside}}
	if s, _ := Desired(in); !slices.EqualFunc(s.Adverts, want, Advert.Equal) {
		t.Errorf("got %v, want %v", s.Adverts, want)
	}
}
