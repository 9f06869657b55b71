package gobgp

import (
	"fmt"
	"hash/fnv"
	"maps"
	"net/netip"
	"slices"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// A node re-advertises another node's routes to an eBGP router only if that node has no session of its own with the
// router (bgp.Direct). If every node re-advertised everything, the router would have a path to each pod block through
// every node. Traffic to an address that only one node serves (bgp.Advert.Here) would be dropped at all other nodes.
//
// The import policy marks each route with the routers that its originating node peers with, and the export policy
// matches the marks. This is needed because GoBGP withdraws a re-advertised route when the path changes, but not when
// the export policy changes. The marks are removed on export, except where noted below. They are large communities of
// the reserved AS 4294967295 (RFC 7300).
const (
	markAS = "4294967295"
	// localOnlyMark marks a prefix that only its originating node serves. It is sent to other nodes.
	localOnlyMark = markAS + ":1:0"
	// directMarks matches the marks for routers that have their own session with the originating node.
	directMarks = "^" + markAS + ":6:"
	// downMarks matches the values of bgp.SessionDownCommunity. They are sent to other nodes.
	downMarks = "^" + markAS + ":2:"
	// transitMark marks a route that another node learned over eBGP. Re-advertising it to this node's routers would
	// send one rack's traffic through the hosts of another rack. directMarks matches it too.
	transitMark = markAS + ":6:0"
)

// directMark returns the mark for routes whose originating node has its own session with the router.
func directMark(router string) string {
	h := fnv.New32a()
	h.Write([]byte(router))
	return fmt.Sprintf("%s:6:%d", markAS, h.Sum32())
}

// subnetMark returns the mark for routes whose next hop is on the given subnet of this node. directMarks matches it
// too.
func subnetMark(subnet string) string { return directMark("subnet " + subnet) }

// readvertiseConfig holds the inputs that decide which routes of other nodes are re-advertised to eBGP routers.
type readvertiseConfig struct {
	external []string            // all eBGP routers
	direct   map[string][]string // for each router, the nodes that have their own session with it
	subnets  map[string][]string // for each subnet of this node, the routers on it
	// unchanged lists the peers that receive other nodes' routes with the original next hop, regardless of subnet.
	unchanged []string
}

func readvertiseConfigOf(s *bgp.Speaker) readvertiseConfig {
	p := readvertiseConfig{direct: map[string][]string{}, subnets: map[string][]string{}}
	for _, d := range s.Direct {
		for _, a := range d.Nodes {
			p.direct[host(d.Peer)] = append(p.direct[host(d.Peer)], host(a))
		}
	}
	for i := range s.Peers {
		x := &s.Peers[i]
		internal := x.IBGP() && !sharedWithExternal(s, x.Addr)
		if x.NextHopMode == model.NextHopKeep || internal && (x.NextHopMode != model.NextHopSelf || x.Node != "") {
			p.unchanged = append(p.unchanged, host(x.Addr))
		}
		if !x.External() {
			continue
		}
		p.external = append(p.external, host(x.Addr))
		if x.NextHopMode == model.NextHopSelf {
			continue
		}
		if j := slices.IndexFunc(s.Subnets, func(n netip.Prefix) bool { return n.Contains(x.Addr) }); j >= 0 {
			n := s.Subnets[j].String()
			p.subnets[n] = append(p.subnets[n], host(x.Addr))
		}
	}
	return p
}

func (p readvertiseConfig) equal(o readvertiseConfig) bool {
	return slices.Equal(p.external, o.external) && sameLists(p.direct, o.direct) && sameLists(p.subnets, o.subnets) && slices.Equal(p.unchanged, o.unchanged)
}

func sameLists(a, b map[string][]string) bool {
	if len(a) != len(b) {
		return false
	}
	for k, v := range a {
		if !slices.Equal(v, b[k]) {
			return false
		}
	}
	return true
}

// onSubnet reports whether the router is on a subnet of this node, and so receives next hops on that subnet unchanged.
func (p readvertiseConfig) onSubnet(router string) bool {
	for _, routers := range p.subnets {
		if slices.Contains(routers, router) {
			return true
		}
	}
	return false
}

// importStatements returns the statements that mark routes from other nodes, and their defined sets. fromNodes is the
// name of the neighbor set of those nodes.
func (p readvertiseConfig) importStatements(name, fromNodes string) (sets []*api.DefinedSet, out []*api.Statement) {
	nodes := func() *api.MatchSet { return &api.MatchSet{Type: api.MatchSet_ANY, Name: fromNodes} }
	out = []*api.Statement{{
		Name: name + "-unmarked", Conditions: &api.Conditions{NeighborSet: nodes()},
		Actions: &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{directMarks}}},
	}}
	if len(p.external) > 0 {
		padded := &api.DefinedSet{DefinedType: api.DefinedType_AS_PATH, Name: name + "-padded", List: []string{paddedPaths}}
		sets = append(sets, padded)
		out = append(out, &api.Statement{
			Name:       name + "-transit",
			Conditions: &api.Conditions{NeighborSet: nodes(), AsPathLength: &api.AsPathLength{Type: api.AsPathLength_GE, Length: 1}, AsPathSet: matchNone(padded.Name)},
			Actions:    &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{transitMark}}},
		})
	}
	for _, router := range slices.Sorted(maps.Keys(p.direct)) {
		out = append(out, &api.Statement{
			Name: name + "-direct-" + router, Conditions: &api.Conditions{NeighborSet: nodes(), NextHopInList: p.direct[router]},
			Actions: &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{directMark(router)}}},
		})
	}
	for _, subnet := range slices.Sorted(maps.Keys(p.subnets)) {
		out = append(out, &api.Statement{
			Name: name + "-subnet-" + subnet, Conditions: &api.Conditions{NeighborSet: nodes(), NextHopInList: []string{subnet}},
			Actions: &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{subnetMark(subnet)}}},
		})
		for _, router := range p.subnets[subnet] {
			if len(p.direct[router]) == 0 {
				continue
			}
			down := name + "-session-down-" + router
			community := bgp.SessionDownCommunity(netip.MustParsePrefix(router).Addr())
			sets = append(sets, &api.DefinedSet{DefinedType: api.DefinedType_LARGE_COMMUNITY, Name: down, List: []string{community}})
			out = append(out, &api.Statement{
				Name: down, Conditions: &api.Conditions{NeighborSet: nodes(), NextHopInList: []string{subnet}, LargeCommunitySet: matchAny(down)},
				Actions: &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{directMark(router)}}},
			})
		}
	}
	return sets, out
}

// exportStatements returns the statements that reject routes that a router receives directly from their originating
// node. They also set the next hop of re-advertised routes and remove the marks.
func (p readvertiseConfig) exportStatements(name, nodes string, set func(kind api.DefinedType, what string, list []string) string) []*api.Statement {
	match := func(t api.MatchSet_Type, set string) *api.MatchSet { return &api.MatchSet{Type: t, Name: set} }
	neighbors := func(what string, list []string) *api.MatchSet {
		return match(api.MatchSet_ANY, set(api.DefinedType_NEIGHBOR, what, append([]string{nobody}, list...)))
	}
	remove := func(mark string) *api.Actions {
		return &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{mark}}}
	}
	here := set(api.DefinedType_LARGE_COMMUNITY, "here", []string{localOnlyMark})
	marked := set(api.DefinedType_LARGE_COMMUNITY, "direct", []string{directMarks})
	out := []*api.Statement{{
		Name: name + "-nodes-no-transit", // the suffix makes it overridable by a filter's Accept rule
		Conditions: &api.Conditions{
			NeighborSet: neighbors("external", p.external), LargeCommunitySet: match(api.MatchSet_ANY, set(api.DefinedType_LARGE_COMMUNITY, "transit", []string{transitMark})),
		},
		Actions: &api.Actions{RouteAction: api.RouteAction_REJECT},
	}}
	// Match the mark, not the next hop: GoBGP evaluates a replaced path with the next hop of the new path.
	for _, subnet := range slices.Sorted(maps.Keys(p.subnets)) {
		out = append(out, &api.Statement{
			Name: name + "-here-on-subnet-" + subnet,
			Conditions: &api.Conditions{
				NeighborSet:       neighbors("here-on-subnet-"+subnet, p.subnets[subnet]),
				LargeCommunitySet: match(api.MatchSet_ANY, set(api.DefinedType_LARGE_COMMUNITY, "subnet-"+subnet, []string{subnetMark(subnet)})),
			},
			Actions: remove("^" + localOnlyMark + "$"),
		})
	}
	for _, router := range slices.Sorted(maps.Keys(p.direct)) {
		out = append(out, &api.Statement{
			Name: name + "-direct-" + router,
			Conditions: &api.Conditions{
				NeighborSet:       neighbors("direct-"+router, []string{router}),
				LargeCommunitySet: match(api.MatchSet_ANY, set(api.DefinedType_LARGE_COMMUNITY, "direct-"+router, []string{directMark(router)})),
			},
			Actions: &api.Actions{RouteAction: api.RouteAction_REJECT},
		})
	}
	out = append(out, &api.Statement{
		Name: name + "-unmarked", Conditions: &api.Conditions{LargeCommunitySet: match(api.MatchSet_ANY, marked)}, Actions: remove(directMarks),
	}, &api.Statement{
		Name: name + "-down-unmarked",
		Conditions: &api.Conditions{
			NeighborSet: match(api.MatchSet_INVERT, nodes), LargeCommunitySet: match(api.MatchSet_ANY, set(api.DefinedType_LARGE_COMMUNITY, "down", []string{downMarks})),
		},
		Actions: remove(downMarks),
	})
	for _, subnet := range slices.Sorted(maps.Keys(p.subnets)) {
		out = append(out, &api.Statement{
			Name: name + "-on-subnet-" + subnet,
			Conditions: &api.Conditions{
				NeighborSet: neighbors("on-subnet-"+subnet, p.subnets[subnet]), RouteType: api.Conditions_ROUTE_TYPE_INTERNAL, NextHopInList: []string{subnet},
			},
			Actions: &api.Actions{Nexthop: &api.NexthopAction{Unchanged: true}},
		})
	}
	return append(out, &api.Statement{
		Name: name + "-here-only",
		Conditions: &api.Conditions{
			NeighborSet: match(api.MatchSet_INVERT, neighbors("unchanged", p.unchanged).Name), RouteType: api.Conditions_ROUTE_TYPE_INTERNAL, LargeCommunitySet: match(api.MatchSet_ANY, here),
		},
		Actions: &api.Actions{RouteAction: api.RouteAction_REJECT},
	}, &api.Statement{
		Name:       name + "-here-unmarked",
		Conditions: &api.Conditions{NeighborSet: match(api.MatchSet_INVERT, nodes), LargeCommunitySet: match(api.MatchSet_ANY, here)},
		Actions:    remove("^" + localOnlyMark + "$"),
	})
}

// nextHopReplaced returns the peers that received other nodes as next hops so far, and receive this node from now on.
// The addresses of Services with externalTrafficPolicy Local must be withdrawn from these peers.
func (l *life) nextHopReplaced(old, now classes) (out []netip.Addr) {
	for _, h := range slices.Concat(now.readvertise.external, now.self) {
		unchanged := func(c classes) bool { return slices.Contains(c.readvertise.unchanged, h) || c.readvertise.onSubnet(h) }
		if !unchanged(old) || unchanged(now) {
			continue
		}
		for a := range l.peers {
			if host(a) == h && !slices.Contains(out, a) {
				out = append(out, a)
			}
		}
	}
	return out
}
