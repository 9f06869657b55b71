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
			b.unadvertised(s, h.Addr, model.Problem{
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

func (b *builder) unadvertised(s *Speaker, addr netip.Addr, p model.Problem) {
	if s.Unadvertised == nil {
		s.Unadvertised = map[netip.Addr]model.Problem{}
	}
	s.Unadvertised[addr], b.problems = p, append(b.problems, p)
}

// checkEgress reports the egress addresses that BGPFilters keep from all peers that could pass them to the outside. These
// are the configured peers, or the mesh if there are none. s must have its filters.
func (b *builder) checkEgress(s *Speaker) {
	for _, prefix := range s.Egress {
		peers := slices.DeleteFunc(slices.Clone(s.Peers), func(p Peer) bool {
			return p.Workload != "" || p.Addr.Is6() != prefix.Addr().Is6() && !p.Addr.IsLinkLocalUnicast()
		})
		if slices.ContainsFunc(peers, func(p Peer) bool { return !p.Mesh }) {
			peers = slices.DeleteFunc(peers, func(p Peer) bool { return p.Mesh })
		}
		i, _ := FindAdvert(s.Adverts, prefix)
		if len(peers) == 0 || slices.ContainsFunc(peers, func(p Peer) bool { return s.decideOwn(&p, &s.Adverts[i]).Accept }) {
			continue
		}
		v, list := s.decideOwn(&peers[0], &s.Adverts[i]), ".spec.exportV4"
		if prefix.Addr().Is6() {
			list = ".spec.exportV6"
		}
		problem := model.Problem{
			Object: model.Object{Kind: "BGPFilter", Name: v.Filter}, Field: fmt.Sprintf("%s[%d]", list, v.Rule),
			Message: fmt.Sprintf("rejects the egress address %s, so no router receives it from this node; accept it in an earlier rule", prefix.Addr()),
		}
		if v.Rule < 0 {
			problem.Field, problem.Message = "", fmt.Sprintf("is missing or invalid, so no router receives the egress address %s from this node; create or correct it", prefix.Addr())
		}
		b.unadvertised(s, prefix.Addr(), problem)
	}
}

// decideOwn evaluates a peer's export filters for a route that this node originates.
func (s *Speaker) decideOwn(p *Peer, a *Advert) Verdict {
	r := Route{Prefix: a.Prefix, Communities: a.Communities, Priority: s.Priority4, ASPath: slices.Repeat([]uint32{PaddingAS}, a.Padding)}
	if a.Prefix.Addr().Is6() {
		r.Priority = s.Priority6
	}
	if !p.IBGP() {
		r.ASPath = slices.Insert(r.ASPath, 0, p.LocalASN)
	}
	return s.Decide(p, true, r)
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
