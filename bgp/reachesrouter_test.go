package bgp

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestReachesRouter(t *testing.T) {
	near, far := netip.MustParseAddr("10.0.1.1"), netip.MustParseAddr("10.0.2.1")
	for name, c := range map[string]struct {
		peer model.BGPPeer
		want bool
	}{
		"its own session":       {model.BGPPeer{Node: "a", PeerIP: far, ASN: 65001}, true},
		"on its subnet":         {model.BGPPeer{Node: "b", PeerIP: near, ASN: 65001}, true},
		"on another subnet":     {model.BGPPeer{Node: "b", PeerIP: far, ASN: 65001}, false},
		"the next hop is kept":  {model.BGPPeer{Node: "b", PeerIP: far, ASN: 65001, NextHopMode: model.NextHopKeep}, true},
		"the next hop is taken": {model.BGPPeer{Node: "b", PeerIP: near, ASN: 65001, NextHopMode: model.NextHopSelf}, false},
	} {
		snap := &model.Snapshot{
			Nodes: []model.Node{{Name: "a", IPv4: netip.MustParsePrefix("10.0.1.2/24")}, {Name: "b", IPv4: netip.MustParsePrefix("10.0.1.3/24")}},
			BGP:   model.BGPConfig{ASN: 64512, Mesh: true},
			Peers: []model.BGPPeer{c.peer},
		}
		speaker, _ := Desired(Input{Snapshot: snap, Node: "a"})
		if got := ReachesRouter(snap, "a", speaker); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
