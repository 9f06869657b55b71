package bgp

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Router is who was found at the other end of a link.
type Router struct {
	Addr netip.Addr // link-local, with its link; the zero Addr: nobody
	Why  string     // what keeps it from being found, or from being the only one; empty: nothing that is known
}

// Uplinks are the links of this node on which BGPPeers ask for a session with whoever is there.
func Uplinks(snap *model.Snapshot, node string) []string {
	self := snap.Node(node)
	if self == nil {
		return nil
	}
	var out []string
	for i := range snap.Peers {
		if p := &snap.Peers[i]; p.PeerInterface != "" && p.AppliesTo(self) {
			out = append(out, p.PeerInterface)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// toRouter adds the session of a resource with peerInterface.
func (b *builder) toRouter(r *model.BGPPeer) {
	found := b.Routers[r.PeerInterface]
	if found.Why != "" {
		b.problem(r.Name, ".spec.peerInterface", "%s", found.Why)
		b.problems[len(b.problems)-1].Ignored = found.Addr.IsValid()
	}
	if !found.Addr.IsValid() {
		if i, there := slices.BinarySearch(b.awaited, r.PeerInterface); !there {
			b.awaited = slices.Insert(b.awaited, i, r.PeerInterface)
		}
		return
	}
	b.session(r, found.Addr, cmp.Or(r.PeerPort, DefaultPort), r.ASN, nil)
}

// linkAddresses are the addresses on the links that the configuration chooses, such as the node's own on its loopback.
func (b *builder) linkAddresses() []Advert {
	cfg := &b.Snapshot.BGP
	var out []Advert
	for link, addrs := range b.Addresses {
		matches := func(pattern string) bool { return MatchLink(pattern, link) }
		if !slices.ContainsFunc(cfg.OwnLinks, matches) || slices.ContainsFunc(cfg.OtherLinks, matches) {
			continue
		}
		if ProxyLink(link) && !slices.Contains(cfg.OwnLinks, link) {
			continue
		}
		for _, a := range addrs {
			out = append(out, Advert{Prefix: netip.PrefixFrom(a, a.BitLen())})
		}
	}
	return out
}

// ProxyLink reports whether the interface holds addresses of Services on every node, with or without an endpoint.
// These are the dummy devices of kube-proxy in mode IPVS, of kube-router and of NodeLocal DNSCache.
func ProxyLink(name string) bool {
	return name == "kube-ipvs0" || name == "kube-dummy-if" || name == "nodelocaldns"
}
