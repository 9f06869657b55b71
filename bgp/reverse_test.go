package bgp

import (
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestReverseByAddress gives node b a BGPPeer with the address of node a, and counts the sessions of a.
func TestReverseByAddress(t *testing.T) {
	for name, c := range map[string]struct {
		change   func(*model.BGPPeer)
		sessions int
	}{
		"default":         {func(*model.BGPPeer) {}, 1},
		"the node's port": {func(p *model.BGPPeer) { p.PeerPort = DefaultPort }, 1},
		"Manual":          {func(p *model.BGPPeer) { p.ReversePeering = false }, 0},
		"another AS":      {func(p *model.BGPPeer) { p.ASN = 65001 }, 0},
		"another daemon":  {func(p *model.BGPPeer) { p.PeerPort = 1790 }, 0},
	} {
		s := base()
		s.BGP.Mesh = false
		p := model.BGPPeer{Name: "up", Node: "b", PeerIP: s.Node("a").IPv4.Addr(), ASN: s.BGP.ASN, ReversePeering: true}
		c.change(&p)
		s.Peers = []model.BGPPeer{p}
		speaker, problems := Desired(Input{Snapshot: s, Node: "a"})
		if len(speaker.Peers) != c.sessions || len(problems) > 0 || c.sessions > 0 && speaker.Peers[0].Node != "b" {
			t.Errorf("%s: sessions %+v, problems %v", name, speaker.Peers, problems)
		}
	}
}
