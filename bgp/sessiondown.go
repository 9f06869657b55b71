package bgp

import (
	"fmt"
	"hash/fnv"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// A node whose session with a router is down adds a community to its own routes. Other nodes then re-advertise these
// routes to that router, with the node itself as next hop (RFC 4271, section 5.1.3), so packets take the same path as
// before. This needs the router and both nodes on one subnet. A detour through the re-advertising node is unsafe: it
// may route the packets back to the router, and its connection tracking sees only one direction.

// SessionDownCommunity returns the large community for a session with router that is down. Releases that do not know
// it remove all communities 4294967295:2:* from the routes of other nodes.
func SessionDownCommunity(router netip.Addr) string {
	h := fnv.New32a()
	h.Write(router.AsSlice())
	return fmt.Sprintf("4294967295:2:%d", h.Sum32())
}

// SubnetRouters returns the external peers to which other nodes can re-advertise this node's routes, sorted.
func (s *Speaker) SubnetRouters() (out []netip.Addr) {
	if !slices.ContainsFunc(s.Peers, func(p Peer) bool { return p.Node != "" && p.IBGP() }) {
		return nil
	}
	for i := range s.Peers {
		p := &s.Peers[i]
		if p.External() && !slices.Contains(s.Own, p.Addr) && slices.ContainsFunc(s.Subnets, func(n netip.Prefix) bool { return n.Contains(p.Addr) }) {
			out = append(out, p.Addr)
		}
	}
	return out
}

// WithSessionsDown returns the adverts with the SessionDownCommunity of each router.
func WithSessionsDown(adverts []Advert, routers []netip.Addr) []Advert {
	if len(routers) == 0 {
		return adverts
	}
	var down model.RouteAttributes
	for _, router := range routers {
		down.Communities = append(down.Communities, SessionDownCommunity(router))
	}
	slices.Sort(down.Communities)
	out := slices.Clone(adverts)
	for i := range out {
		out[i].Communities = down.Merge(model.RouteAttributes{Communities: out[i].Communities}).Communities
	}
	return out
}
