package bgp

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Several nodes advertise one egress address, and all routers must prefer the same one. The length of the AS path is the
// only attribute that every router compares and that crosses AS borders, so it alone encodes the order. LOCAL_PREF is
// the same on all holders: if it differed, an iBGP router in another AS would not see the order.

const (
	// PaddingAS fills the AS path of an egress address. It is the last private AS number (RFC 6996). The node's own
	// number cannot be used, because iBGP peers and other nodes would reject the route as a loop.
	PaddingAS = 4294967294
	// rankPadding is the padding per rank. It must exceed the number of ASes between any two routers of the fabric.
	rankPadding = 8
	// demotedPadding is added on a holder that must rank behind all others.
	demotedPadding = model.MaxEgressHolders * rankPadding
)

// addEgress adds the routes of the egress addresses that this node holds to s.
func (b *builder) addEgress(s *Speaker) {
	for _, h := range b.Egress {
		prefix := netip.PrefixFrom(h.Addr, h.Addr.BitLen())
		if pool := b.pool(prefix); pool != nil && pool.DisableBGPExport {
			b.problems = append(b.problems, model.Problem{
				Object: model.Object{Kind: "IPPool", Name: pool.Name}, Field: ".spec.disableBGPExport",
				Message: fmt.Sprintf("the egress address %s is not advertised, so replies do not reach it; remove disableBGPExport, or use another pool in the EgressGateway", h.Addr),
			})
			continue
		}
		if i, taken := FindAdvert(s.Adverts, prefix); !taken {
			s.Adverts = slices.Insert(s.Adverts, i, b.described(Advert{Prefix: prefix, Padding: h.Rank * rankPadding}))
			s.Egress = append(s.Egress, prefix)
		}
	}
	slices.SortFunc(s.Egress, ComparePrefix)
}

// DemoteEgress ranks this node behind the other holders of its egress addresses. Demoted holders keep their order among
// themselves. It is idempotent, and replaces s.Adverts with a copy.
func (s *Speaker) DemoteEgress() {
	if len(s.Egress) == 0 {
		return
	}
	s.Adverts = slices.Clone(s.Adverts)
	for _, prefix := range s.Egress {
		if i, ok := FindAdvert(s.Adverts, prefix); ok && s.Adverts[i].Padding < demotedPadding {
			s.Adverts[i].Padding += demotedPadding
		}
	}
}

// EgressRouters returns the routers through which egress traffic leaves this node, sorted. It returns nil if the node
// holds no egress address or peers with no other node, because its routes then disappear with these sessions.
func (s *Speaker) EgressRouters() (out []netip.Addr) {
	if len(s.Egress) == 0 || !slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.Node != "" }) {
		return nil
	}
	for i := range s.Peers {
		if p := &s.Peers[i]; p.Node == "" && p.Workload == "" && !slices.Contains(s.Own, p.Addr) {
			out = append(out, p.Addr)
		}
	}
	return out
}
