package bgp

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Router is the result of router discovery on an unnumbered link.
type Router struct {
	Addr    netip.Addr // link-local, with the interface as its zone; zero if no router was found
	Problem string     // why discovery failed or is ambiguous; empty if no problem is known
}

// Uplinks returns the interfaces that the node's BGPPeers name in peerInterface, sorted.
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

// toRouter adds the session of a BGPPeer with peerInterface, or records that its router has not been discovered yet.
func (b *builder) toRouter(r *model.BGPPeer) {
	found := b.Routers[r.PeerInterface]
	if found.Problem != "" {
		b.problem(r.Name, ".spec.peerInterface", "%s", found.Problem)
		b.problems[len(b.problems)-1].Ignored = found.Addr.IsValid()
	}
	if !found.Addr.IsValid() {
		b.await(r.PeerInterface)
		return
	}
	b.session(r, found.Addr, cmp.Or(r.PeerPort, DefaultPort), r.ASN, nil)
}

// await records a link or default route on which no router was found.
func (b *builder) await(where string) {
	if i, exists := slices.BinarySearch(b.awaited, where); !exists {
		b.awaited = slices.Insert(b.awaited, i, where)
	}
}

// linkAddresses returns a host route for each address on the interfaces that the annotation announce-interfaces
// selects. A typical one is the node's address on the loopback interface.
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
