package erratum

import (
	"math/big"
	"net/netip"
	"slices"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc"
)

// Upstream defect: GoBGP v3.37.0, pkg/server/server.go, getAdjRib, keeps no Adj-RIB-Out. ListPath(ADJ_OUT) runs the
// whole Loc-RIB through the present export policy instead. It lists routes that were not sent, and omits routes that
// were sent and never withdrawn. ListPeer counts the advertised routes in the same way.
//
// The correction records the prefixes of each UPDATE after it was written to the socket.
//
// Test: TestAdjRIBOut in bgp/gobgp.

// SentKey is the gRPC metadata key that makes ListPath return the recorded prefixes, of both families. The request's
// Name is one peer, or empty for all. If the request has Prefixes, each result has a path for each peer, with only
// NeighborIp set, and one with Filtered for each peer that the route cannot be sent to. Otherwise all prefixes are returned,
// without paths.
const SentKey = "causeway-sent"

// adjRIBOut holds the prefixes that each session has advertised and not withdrawn. Most prefixes go to most peers, so
// each prefix has a bit set of sessions.
type adjRIBOut struct {
	prefixes map[netip.Prefix]*big.Int
	sessions map[netip.Addr]*outSession
	used     big.Int // bits of sessions
}

type outSession struct {
	bit int
	ids map[netip.Prefix][]uint32 // path identifiers, while the session may use ADD-PATH
	// prefixes and paths count the session's bits and the elements of ids, by family.
	prefixes, paths [2]int
	unsendable      map[netip.Prefix][]uint32 // path identifiers; see unsendable.go
}

// session returns the record of a peer's session, and creates it if it is missing.
func (a *adjRIBOut) session(peer netip.Addr) *outSession {
	s := a.sessions[peer]
	if s == nil {
		if a.sessions == nil {
			a.sessions, a.prefixes = map[netip.Addr]*outSession{}, map[netip.Prefix]*big.Int{}
		}
		s = &outSession{ids: map[netip.Prefix][]uint32{}, unsendable: map[netip.Prefix][]uint32{}}
		for a.used.Bit(s.bit) == 1 {
			s.bit++
		}
		a.used.SetBit(&a.used, s.bit, 1)
		a.sessions[peer] = s
	}
	return s
}

// record applies an UPDATE that was sent to n.
func (a *adjRIBOut) record(n *neighbor, u update) {
	s := a.session(n.addr)
	if n.addPath != addPathOn && n.addPath != addPathOffered {
		s.ids = nil
	}
	for _, nlri := range u.withdrawn {
		prefix := prefixOf(nlri)
		if i := slices.Index(s.ids[prefix], nlri.PathLocalIdentifier()); i >= 0 {
			s.ids[prefix] = slices.Delete(s.ids[prefix], i, i+1)
			s.paths[familyIndex(prefix)]--
		}
		if len(s.ids[prefix]) == 0 {
			delete(s.ids, prefix)
		}
		a.remove(prefix, s)
	}
	for _, nlri := range u.announced {
		prefix := prefixOf(nlri)
		if id := nlri.PathLocalIdentifier(); s.ids != nil && !slices.Contains(s.ids[prefix], id) {
			s.ids[prefix] = append(s.ids[prefix], id)
			s.paths[familyIndex(prefix)]++
		}
		if a.prefixes[prefix] == nil {
			a.prefixes[prefix] = new(big.Int)
		}
		if set := a.prefixes[prefix]; set.Bit(s.bit) == 0 {
			set.SetBit(set, s.bit, 1)
			s.prefixes[familyIndex(prefix)]++
		}
	}
}

func (a *adjRIBOut) remove(prefix netip.Prefix, s *outSession) {
	set := a.prefixes[prefix]
	if set == nil || set.Bit(s.bit) == 0 {
		return
	}
	s.prefixes[familyIndex(prefix)]--
	if set.SetBit(set, s.bit, 0).Sign() == 0 {
		delete(a.prefixes, prefix)
	}
}

// count returns the number of routes that n has in a family of unicast. With ADD-PATH each path is a route.
func (a *adjRIBOut) count(n *neighbor, family int) int {
	s := a.sessions[n.addr]
	switch {
	case s == nil:
		return 0
	case n.addPath == addPathOn:
		return s.paths[family]
	}
	return s.prefixes[family]
}

// reset forgets a session that has ended.
func (a *adjRIBOut) reset(peer netip.Addr) {
	s := a.sessions[peer]
	if s == nil {
		return
	}
	for prefix := range a.prefixes {
		a.remove(prefix, s)
	}
	a.used.SetBit(&a.used, s.bit, 0)
	delete(a.sessions, peer)
}

// has reports whether n has a path to the prefix. Without ADD-PATH the last message for the prefix decides.
func (a *adjRIBOut) has(n *neighbor, prefix netip.Prefix) bool {
	s, set := a.sessions[n.addr], a.prefixes[prefix]
	if s != nil && n.addPath == addPathOn {
		return len(s.ids[prefix]) > 0
	}
	return s != nil && set != nil && set.Bit(s.bit) == 1
}

// listSent serves a ListPath call that has SentKey.
func (r *Routes) listSent(stream grpc.ServerStream) error {
	var request api.ListPathRequest
	if err := stream.RecvMsg(&request); err != nil {
		return err
	}
	for prefix, paths := range r.sentTo(&request) {
		d := &api.Destination{Prefix: prefix.String(), Paths: paths}
		if err := stream.SendMsg(&api.ListPathResponse{Destination: d}); err != nil {
			return err
		}
	}
	return nil
}

func (r *Routes) sentTo(request *api.ListPathRequest) map[netip.Prefix][]*api.Path {
	r.mu.Lock()
	defer r.mu.Unlock()
	var peers []*neighbor
	for addr, n := range r.peers {
		if request.Name == "" || addr == parseAddr(request.Name) {
			peers = append(peers, n)
		}
	}
	out := map[netip.Prefix][]*api.Path{}
	for _, lookup := range request.Prefixes {
		prefix, _ := netip.ParsePrefix(lookup.Prefix)
		for _, n := range peers {
			if r.out.has(n, prefix) {
				out[prefix] = append(out[prefix], &api.Path{NeighborIp: n.addr.String()})
			} else if s := r.out.sessions[n.addr]; s != nil && len(s.unsendable[prefix]) > 0 {
				out[prefix] = append(out[prefix], &api.Path{NeighborIp: n.addr.String(), Filtered: true})
			}
		}
	}
	if len(request.Prefixes) > 0 {
		return out
	}
	for prefix := range r.out.prefixes {
		if request.Name == "" || len(peers) > 0 && r.out.has(peers[0], prefix) {
			out[prefix] = nil
		}
	}
	for _, n := range peers {
		if s := r.out.sessions[n.addr]; s != nil && n.addPath == addPathOn {
			for prefix := range s.ids {
				out[prefix] = nil
			}
		}
	}
	return out
}
