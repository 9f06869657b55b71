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

// What nodes originate is passed on to an external router for those that have no session of their own with it
// (bgp.Direct). If every node passed on everything, the router would see each pod block by way of every node, and
// lose what is served by one node alone (bgp.Advert.Here) at all others.
//
// Who has such a session is said by marks, which are put on the paths when they come in: GoBGP withdraws what it has
// passed on when a path changes, and not when the policy does. They leave the node with no route. Marks are large
// communities of AS 4294967295, which nobody can have (RFC 7300).
const (
	markAS = "4294967295"
	// hereMark marks what only its originator serves. It travels between nodes.
	hereMark = markAS + ":1:0"
	// directMarks are those of the routers that the originator tells itself.
	directMarks = "^" + markAS + ":6:"
	// downMarks are the values of bgp.SessionDownCommunity. They travel between nodes.
	downMarks = "^" + markAS + ":2:"
	// transitMark, one of them, marks what another node has from a router: passed on to ours it would lead one rack by
	// way of the hosts of another.
	transitMark = markAS + ":6:0"
)

// directMark stands for an external router.
func directMark(router string) string {
	h := fnv.New32a()
	h.Write([]byte(router))
	return fmt.Sprintf("%s:6:%d", markAS, h.Sum32())
}

// subnetMark, one of directMarks, marks a route whose next hop is on that subnet of this node.
func subnetMark(subnet string) string { return directMark("subnet " + subnet) }

// passOn is what the policies need to know of external peers.
type passOn struct {
	external []string            // all of them
	direct   map[string][]string // by router: the nodes that tell it themselves
	subnets  map[string][]string // by this node's subnets: the routers on them
	// unchanged are the peers that receive another node's route with that node as next hop, on whichever subnet.
	unchanged []string
}

func passOnOf(s *bgp.Speaker) passOn {
	p := passOn{direct: map[string][]string{}, subnets: map[string][]string{}}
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

func (p passOn) equal(o passOn) bool {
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

// onSubnet reports whether a router gets the next hops of this subnet as they are.
func (p passOn) onSubnet(router string) bool {
	for _, routers := range p.subnets {
		if slices.Contains(routers, router) {
			return true
		}
	}
	return false
}

// importStatements mark what comes from nodes; fromNodes is their neighbor set.
func (p passOn) importStatements(name, fromNodes string) (sets []*api.DefinedSet, out []*api.Statement) {
	nodes := func() *api.MatchSet { return &api.MatchSet{Type: api.MatchSet_ANY, Name: fromNodes} }
	out = []*api.Statement{{
		Name: name + "-unmarked", Conditions: &api.Conditions{NeighborSet: nodes()},
		Actions: &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{directMarks}}},
	}}
	if len(p.external) > 0 {
		out = append(out, &api.Statement{
			Name: name + "-transit", Conditions: &api.Conditions{NeighborSet: nodes(), AsPathLength: &api.AsPathLength{Type: api.AsPathLength_GE, Length: 1}},
			Actions: &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{transitMark}}},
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

// exportStatements keep back what external peers are told by others, and give what is passed on its next hop.
func (p passOn) exportStatements(name, nodes string, set func(kind api.DefinedType, what string, list []string) string) []*api.Statement {
	match := func(t api.MatchSet_Type, set string) *api.MatchSet { return &api.MatchSet{Type: t, Name: set} }
	neighbors := func(what string, list []string) *api.MatchSet {
		return match(api.MatchSet_ANY, set(api.DefinedType_NEIGHBOR, what, append([]string{nobody}, list...)))
	}
	remove := func(mark string) *api.Actions {
		return &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{mark}}}
	}
	here := set(api.DefinedType_LARGE_COMMUNITY, "here", []string{hereMark})
	marked := set(api.DefinedType_LARGE_COMMUNITY, "direct", []string{directMarks})
	out := []*api.Statement{{
		Name: name + "-nodes-no-transit", // of those that a filter's Accept goes before
		Conditions: &api.Conditions{
			NeighborSet: neighbors("external", p.external), LargeCommunitySet: match(api.MatchSet_ANY, set(api.DefinedType_LARGE_COMMUNITY, "transit", []string{transitMark})),
		},
		Actions: &api.Actions{RouteAction: api.RouteAction_REJECT},
	}}
	// A mark and not the next hop decides: GoBGP evaluates a replaced path with the next hop of its successor.
	for _, subnet := range slices.Sorted(maps.Keys(p.subnets)) {
		out = append(out, &api.Statement{
			Name: name + "-here-on-subnet-" + subnet,
			Conditions: &api.Conditions{
				NeighborSet:       neighbors("here-on-subnet-"+subnet, p.subnets[subnet]),
				LargeCommunitySet: match(api.MatchSet_ANY, set(api.DefinedType_LARGE_COMMUNITY, "subnet-"+subnet, []string{subnetMark(subnet)})),
			},
			Actions: remove("^" + hereMark + "$"),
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
		Actions:    remove("^" + hereMark + "$"),
	})
}

// nextHopReplaced lists the peers that received other nodes as next hops and now receive this node. The addresses of
// Local Services must be withdrawn from them.
func (l *life) nextHopReplaced(old, now classes) (out []netip.Addr) {
	for _, h := range slices.Concat(now.passOn.external, now.self) {
		unchanged := func(c classes) bool { return slices.Contains(c.passOn.unchanged, h) || c.passOn.onSubnet(h) }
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
