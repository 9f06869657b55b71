package bgp

import (
	"cmp"
	"slices"
)

// reverseByAddress adds the sessions of other nodes' BGPPeers whose peerIP is this node, as Calico does. A session that
// a BGPPeer of this node or the mesh has configured stays as it is.
func (b *builder) reverseByAddress() {
	for i := range b.peers {
		r := &b.peers[i]
		own := r.PeerIP.Unmap()
		if !r.ReversePeering || !slices.Contains(addresses(b.self), own) || r.ASN != b.asn(b.self) {
			continue
		}
		if r.PeerPort != 0 && r.PeerPort != b.Snapshot.BGP.ListenPort {
			continue // the peer is another daemon of this host
		}
		back := *r
		back.LocalASN = 0
		for j := range b.Snapshot.Nodes {
			n := &b.Snapshot.Nodes[j]
			a := family(n, own)
			if _, configured := b.sessions[a]; configured || !a.IsValid() || n.Name == b.self.Name || !r.AppliesTo(n) {
				continue
			}
			b.session(&back, a, cmp.Or(n.ListenPort, DefaultPort), cmp.Or(r.LocalASN, b.asn(n)), n)
		}
	}
}
