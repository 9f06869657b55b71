package gobgp

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/protobuf/proto"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
	"github.com/causeway-net/causeway/internal/model"
)

// The export policy: what the node owns goes to every peer; what an eBGP peer told
// goes to internal peers only, so that a server is no transit; what a client told does not go to
// other route reflectors of the cluster; learned routes need a mark (scope.go). Peers
// are told apart by neighbor sets. The set of internal peers is the one that allows: a peer that
// someone adds by hand gets no transit.
//
// The import policy: this node's own addresses are learned from nobody. From other nodes comes
// only what bgp.Exchange lets through. What it lets through of any peer's routes is marked
// (shared, nodesOnly), and only that is passed on, unless a filter says so; but no route to the address of
// another node on the same subnet, since others there would send to the peer what is for the node.
// The mark stands on the path, and not only in the export policy, since GoBGP withdraws what was
// passed on before when the path changes, and not when the policy does.
//
// BGPFilters stand before all this in both policies (filter.go). What no other rule concerns, which is
// most of a large table, is accepted right after them (fastpath.go).

// classes are the neighbor sets, each sorted.
type classes struct {
	internal []string // sessions that may carry what eBGP peers told
	cluster  []string // route reflectors of our own cluster
	self     []string // nextHopMode Self
	keep     []string // nextHopMode Keep
	own      []string // addresses of this node
	near     []string // addresses of nodes on its subnets
	nodes    []string // sessions with nodes of the cluster
	pods     []string // sessions with pods of this node
	addPath  []string // sessions that send ADD-PATH
	// What nodes exchange, if that is limited: prefixes with the lengths that are meant, and
	// next hops.
	limited        bool
	inside, toward []span
	unexported     []span
	routers        []string
	communities    []model.PrefixCommunities // for re-advertised routes
	readvertise    readvertiseConfig
	shutdown       bool // what is announced is marked (shutdown.go)
	left           leftConfig
	filters        filterConfig
	localPrefs     []uint32 // of the node's own routes
}

// span is a prefix and the longest of those within it that are meant.
type span struct {
	prefix string
	max    int
}

func (c classes) equal(o classes) bool {
	return slices.Equal(c.internal, o.internal) && slices.Equal(c.cluster, o.cluster) && slices.Equal(c.self, o.self) && slices.Equal(c.keep, o.keep) &&
		slices.Equal(c.own, o.own) && slices.Equal(c.near, o.near) && slices.Equal(c.nodes, o.nodes) && slices.Equal(c.pods, o.pods) && c.limited == o.limited &&
		slices.Equal(c.inside, o.inside) && slices.Equal(c.toward, o.toward) && slices.Equal(c.routers, o.routers) && c.readvertise.equal(o.readvertise) &&
		slices.Equal(c.unexported, o.unexported) && reflect.DeepEqual(c.communities, o.communities) &&
		c.shutdown == o.shutdown && slices.Equal(c.addPath, o.addPath) && slices.Equal(c.localPrefs, o.localPrefs) && c.filters.equal(o.filters) &&
		c.left.equal(o.left)
}

func classify(s *bgp.Speaker) classes {
	c := classes{shutdown: s.GracefulShutdown, filters: filters(s), localPrefs: localPrefsOf(s), communities: s.PrefixCommunities}
	for _, p := range s.Peers {
		h := host(p.Addr)
		if p.IBGP() && !sharedWithExternal(s, p.Addr) {
			c.internal = append(c.internal, h)
		}
		if p.Node != "" {
			c.nodes = append(c.nodes, h)
		}
		if p.Workload != "" {
			c.pods = append(c.pods, h)
		}
		if p.AddPath {
			c.addPath = append(c.addPath, h)
		}
		if p.SameCluster {
			c.cluster = append(c.cluster, h)
		}
		switch p.NextHopMode {
		case model.NextHopSelf:
			c.self = append(c.self, h)
		case model.NextHopKeep:
			c.keep = append(c.keep, h)
		}
	}
	for _, a := range s.Own {
		c.own = append(c.own, host(a))
	}
	for _, a := range s.Near {
		c.near = append(c.near, host(a))
	}
	c.readvertise = readvertiseConfigOf(s)
	c.left = leftConfigOf(s)
	if c.limited = s.Exchange != nil; !c.limited {
		return c
	}
	for _, p := range s.Exchange.Inside {
		c.inside = append(c.inside, span{p.String(), p.Addr().BitLen()})
	}
	for _, p := range s.Exchange.Unexported {
		c.unexported = append(c.unexported, span{p.String(), p.Addr().BitLen()})
	}
	for _, r := range s.Exchange.Toward {
		c.toward = append(c.toward, span{r.Prefix.String(), r.Max})
	}
	for _, a := range s.Exchange.Routers {
		if !a.IsLinkLocalUnicast() { // nobody else's next hop
			c.routers = append(c.routers, host(a))
		}
	}
	c.filters.fastPath = fastPath{routers: routers(s), slowPrefixes: slices.Concat(hosts(c.own), hosts(c.near), c.inside, c.toward)}
	return c
}

// sharedWithExternal reports whether an external peer on another link has the same link-local
// address: GoBGP's neighbor sets know no links, and neither peer may become a transit.
func sharedWithExternal(s *bgp.Speaker, a netip.Addr) bool {
	return a.Zone() != "" && slices.ContainsFunc(s.Peers, func(p bgp.Peer) bool { return !p.IBGP() && p.Addr.WithZone("") == a.WithZone("") })
}

// appliedPolicy is what stands in the speaker. GoBGP's policies keep pointing at the sets they
// were made with, so every change makes new sets and a new policy, under names with a higher
// generation, switches over in one step, and deletes the old ones.
type appliedPolicy struct {
	generation  int // 0: none yet
	classes     classes
	imports     string // name of the import policy that is assigned; empty: none yet
	fingerprint string // of what the speaker showed right after the switch; empty: not to be trusted
}

const policyPrefix = "causeway-"

// nobody stands in every neighbor set: an empty one matches everybody.
const nobody = "0.0.0.0/32"

func exportName(generation int) string { return fmt.Sprintf("%sexport-%d", policyPrefix, generation) }
func importName(generation int) string { return fmt.Sprintf("%simport-%d", policyPrefix, generation) }

// ofGeneration reports whether the policy or set of that name was made in the generation.
func ofGeneration(name string, generation int) bool {
	for _, p := range []string{exportName(generation), importName(generation)} {
		if name == p || strings.HasPrefix(name, p+"-") {
			return true
		}
	}
	return false
}

func importPolicy(generation int, c classes) (sets []*api.DefinedSet, policy *api.Policy) {
	name := importName(generation)
	policy = &api.Policy{Name: name}
	state := func(name string, conditions *api.Conditions, actions *api.Actions) {
		policy.Statements = append(policy.Statements, &api.Statement{Name: name, Conditions: conditions, Actions: actions})
	}
	// within adds a statement for each family that has prefixes.
	within := func(what string, spans []span, conditions *api.Conditions, actions *api.Actions) {
		for _, set := range prefixSets(name+"-"+what, spans) {
			if !slices.ContainsFunc(sets, func(s *api.DefinedSet) bool { return s.Name == set.Name }) {
				sets = append(sets, set)
			}
			with := proto.CloneOf(conditions)
			with.PrefixSet = matchAny(set.Name)
			state(fmt.Sprintf("%s-%d", set.Name, len(policy.Statements)), with, actions)
		}
	}
	nodes := name + "-nodes"
	sets = append(sets, &api.DefinedSet{DefinedType: api.DefinedType_NEIGHBOR, Name: nodes, List: append([]string{nobody}, c.nodes...)})
	fromNodes := &api.Conditions{NeighborSet: &api.MatchSet{Type: api.MatchSet_ANY, Name: nodes}}
	external := &api.Conditions{RouteType: api.Conditions_ROUTE_TYPE_EXTERNAL}
	accept, reject := &api.Actions{RouteAction: api.RouteAction_ACCEPT}, &api.Actions{RouteAction: api.RouteAction_REJECT}

	// Of others, that is: the node may announce them itself.
	within("own", hosts(c.own), external, reject)
	within("own", hosts(c.own), &api.Conditions{RouteType: api.Conditions_ROUTE_TYPE_INTERNAL}, reject)
	if len(c.pods) > 0 {
		pods := name + "-pods"
		sets = append(sets, &api.DefinedSet{DefinedType: api.DefinedType_NEIGHBOR, Name: pods, List: c.pods})
		state(pods, &api.Conditions{NeighborSet: &api.MatchSet{Type: api.MatchSet_ANY, Name: pods}}, reject)
	}
	sets = append(sets, c.left.addImport(policy)...)
	leaving, lower := shutdownImportStatement(name)
	sets, policy.Statements = append(sets, leaving), append(policy.Statements, lower)
	for _, from := range learnedTypes {
		learned := &api.Conditions{RouteType: from}
		if !c.limited {
			state(name+"-share-"+from.String(), learned, addCommunities(shared))
		}
		within("inside", c.inside, learned, addCommunities(shared))
		within("toward", c.toward, learned, addCommunities(nodesOnly))
		within("unexported", c.unexported, learned, addCommunities(bgp.UnexportedMark))
	}
	within("near", hosts(c.near), external, removeCommunities(shared, nodesOnly))
	markSets, marking := c.readvertise.importStatements(name, nodes)
	sets, policy.Statements = append(sets, markSets...), append(policy.Statements, marking...)
	if !c.limited {
		return sets, policy
	}
	within("inside", c.inside, &api.Conditions{}, accept)
	if len(c.routers) > 0 { // an empty list would match every next hop
		within("toward", c.toward, &api.Conditions{NeighborSet: fromNodes.NeighborSet, NextHopInList: c.routers}, accept)
	}
	state(nodes, fromNodes, reject)
	return sets, policy
}

// hosts are the spans of single addresses.
func hosts(list []string) []span {
	out := make([]span, len(list))
	for i, h := range list {
		out[i] = span{h, netip.MustParsePrefix(h).Bits()}
	}
	return out
}

func exportPolicy(generation int, c classes) (sets []*api.DefinedSet, policy *api.Policy) {
	name := exportName(generation)
	sets = append(sets, &api.DefinedSet{DefinedType: api.DefinedType_COMMUNITY, Name: name + "-shared", List: []string{shared, nodesOnly}})
	setOf := func(kind api.DefinedType, what string, list []string) string {
		n := name + "-" + what
		sets = append(sets, &api.DefinedSet{DefinedType: kind, Name: n, List: list})
		return n
	}
	set := func(what string, list []string) string {
		return setOf(api.DefinedType_NEIGHBOR, what, append([]string{nobody}, list...))
	}
	internal := set("internal", c.internal)
	match := func(t api.MatchSet_Type, set string) *api.MatchSet { return &api.MatchSet{Type: t, Name: set} }
	policy = &api.Policy{Name: name, Statements: []*api.Statement{
		{
			Name: name + "-no-transit",
			Conditions: &api.Conditions{
				NeighborSet: match(api.MatchSet_INVERT, internal),
				RouteType:   api.Conditions_ROUTE_TYPE_EXTERNAL,
			},
			Actions: &api.Actions{RouteAction: api.RouteAction_REJECT},
		}, {
			// GoBGP v3 reflects to a peer that is no client without ORIGINATOR_ID and
			// CLUSTER_LIST, so that the other reflector would not know to drop it.
			Name: name + "-no-reflection-within-the-cluster",
			Conditions: &api.Conditions{
				NeighborSet: match(api.MatchSet_ANY, set("cluster", c.cluster)),
				RouteType:   api.Conditions_ROUTE_TYPE_INTERNAL,
			},
			Actions: &api.Actions{RouteAction: api.RouteAction_REJECT},
		}, {
			// A next hop that only this node's link knows (RFC 2545, section 2), or a pod, which may be gone
			// before the others hear of it.
			Name:       name + "-next-hop-on-a-link",
			Conditions: &api.Conditions{RouteType: api.Conditions_ROUTE_TYPE_EXTERNAL, NextHopInList: append([]string{"::/128", "fe80::/10"}, c.pods...)},
			Actions:    &api.Actions{Nexthop: &api.NexthopAction{Self: true}},
		}, {
			Name:       name + "-next-hop-self",
			Conditions: &api.Conditions{NeighborSet: match(api.MatchSet_ANY, set("self", c.self))},
			Actions:    &api.Actions{Nexthop: &api.NexthopAction{Self: true}},
		}, {
			Name:       name + "-next-hop-keep",
			Conditions: &api.Conditions{NeighborSet: match(api.MatchSet_ANY, set("keep", c.keep))},
			Actions:    &api.Actions{Nexthop: &api.NexthopAction{Unchanged: true}},
		}, {
			Name:       name + "-shared",
			Conditions: &api.Conditions{CommunitySet: match(api.MatchSet_ANY, name+"-shared")},
			Actions:    removeCommunities(shared, nodesOnly),
		}, {
			Name:       name + "-link-tags",
			Conditions: &api.Conditions{LargeCommunitySet: matchAny(setOf(api.DefinedType_LARGE_COMMUNITY, "link-tags", []string{"^" + linkTagPrefix}))},
			Actions:    removeLinkTags(),
		},
	}}
	// After what must not leave, and before what the peer's next hop mode says.
	const refusals = 2
	nodes := set("nodes", c.nodes)
	policy.Statements = slices.Insert(policy.Statements, refusals, slices.Concat(scopeStatements(name, nodes, setOf), c.readvertise.exportStatements(name, nodes, setOf))...)
	communitySets, communities := prefixCommunityStatements(name, c.communities)
	sets, policy.Statements = append(sets, communitySets...), append(policy.Statements, communities...)
	sets = append(sets, c.left.addExport(policy)...)
	if c.shutdown { // first: what follows may accept
		policy.Statements = append([]*api.Statement{shutdownExportStatement(name)}, policy.Statements...)
	}
	return sets, policy
}

// withoutUnusedNear removes Near unless the node has both eBGP and iBGP peers, including those that are about to be
// removed. Near only keeps routes of the former from the latter. Without it, a node that joins the subnet needs no
// new policy (I8).
func (l *life) withoutUnusedNear(want *bgp.Speaker) *bgp.Speaker {
	var internal, external bool
	for _, p := range want.Peers {
		internal, external = internal || p.IBGP(), external || !p.IBGP()
	}
	for _, p := range l.peers {
		internal, external = internal || p.IBGP(), external || !p.IBGP()
	}
	if internal && external {
		return want
	}
	s := *want
	s.Near = nil
	return &s
}

// applyPolicy makes the policy match the desired peers. A change of the sets bounces nothing:
// who is internal changes only with a new session, and whose next hop mode changed is sent the
// routes again.
func (l *life) applyPolicy(ctx context.Context, want *bgp.Speaker) error {
	c := classify(l.withoutUnusedNear(want))
	p := &l.policy
	l.keepFiltersOfRemovedPeers(want, &c.filters)
	c.pods = l.withRemovedPods(want, c.pods)
	drift := p.generation > 0 && p.fingerprint == ""
	if p.generation > 0 && !drift && p.classes.equal(c) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, policyTimeout)
	defer cancel()
	// A failed attempt may have left sets and statements of its generation behind.
	p.generation++
	name := exportName(p.generation)
	sets, export := c.filters.addFilters(exportPolicy(p.generation, c))
	sets = append(sets, addExportChecks(export, c.localPrefs)...)
	sets = append(sets, addElevatedTags(export, c.filters.speaker.ElevatedPriorities)...)
	more, imports := c.filters.addFilters(importPolicy(p.generation, c))
	more = append(more, addImportChecks(imports, c.own)...)
	linkSets, links := linkPolicy(p.generation, c.filters.linkTags)
	assigned, addPathSets := erratum.WithdrawRejected(export, sets, c.addPath)
	sets = slices.Concat(sets, more, linkSets, addPathSets)
	for _, s := range sets {
		if _, err := l.client.AddDefinedSet(ctx, &api.AddDefinedSetRequest{DefinedSet: s, Replace: true}); err != nil {
			return fmt.Errorf("policy %s: AddDefinedSet: %w", name, err)
		}
	}
	for _, x := range []*api.Policy{assigned, links, imports} {
		if _, err := l.client.AddPolicy(ctx, &api.AddPolicyRequest{Policy: x}); err != nil {
			return fmt.Errorf("policy %s: AddPolicy: %w", x.Name, err)
		}
	}
	// Routes get their link tags before export rules match them, and lose them afterwards.
	oldTags := p.classes.filters.linkTags
	var untagged error
	if len(c.filters.linkTags) > 0 && p.imports != "" && !drift {
		if err := l.assign(ctx, api.PolicyDirection_IMPORT, links.Name, p.imports); err != nil {
			return fmt.Errorf("policy %s: %w", name, err)
		}
		untagged, oldTags = l.retag(ctx, oldTags, c.filters.linkTags), c.filters.linkTags
	}
	missed, err := l.softResetOut(ctx, p.classes, c, export)
	if err != nil {
		return fmt.Errorf("policy %s: %w", name, err)
	}
	if err := l.assign(ctx, api.PolicyDirection_EXPORT, name); err != nil {
		return fmt.Errorf("policy %s: %w", name, err)
	}
	if err := l.assign(ctx, api.PolicyDirection_IMPORT, links.Name, imports.Name); err != nil {
		return fmt.Errorf("policy %s: %w", name, err)
	}
	p.imports = imports.Name
	l.mu.Lock()
	l.evaluator = sync.OnceValue(func() *evaluator { return newEvaluator(sets, export, imports) })
	l.mu.Unlock()
	old := p.classes
	p.classes = c
	err = errors.Join(untagged, missed, l.sweepPolicies(ctx, p.generation))
	if p.fingerprint, _ = l.policyFingerprint(ctx); p.fingerprint == "" {
		err = errors.Join(err, fmt.Errorf("policy %s: cannot read it back from the speaker", name))
	}
	if drift {
		return errors.Join(err, l.resendAll(ctx))
	}
	err = errors.Join(err, l.resend(ctx, old, c), l.reconsider(ctx, old, c), l.softResetIn(ctx, old.filters, c.filters), l.retag(ctx, oldTags, c.filters.linkTags))
	err = errors.Join(err, l.softResetLeft(ctx, old.left, c.left))
	if ctx.Err() != nil { // some peers' routes were not judged anew: all is to be done again
		p.classes = old
	}
	return err
}

// assign replaces the policies of one direction.
func (l *life) assign(ctx context.Context, direction api.PolicyDirection, names ...string) error {
	a := &api.PolicyAssignment{Name: "global", Direction: direction, DefaultAction: api.RouteAction_ACCEPT}
	for _, name := range names {
		a.Policies = append(a.Policies, &api.Policy{Name: name})
	}
	if _, err := l.client.SetPolicyAssignment(ctx, &api.SetPolicyAssignmentRequest{Assignment: a}); err != nil {
		return fmt.Errorf("SetPolicyAssignment: %w", err)
	}
	return nil
}

// sweepPolicies deletes our policies and sets of other generations.
func (l *life) sweepPolicies(ctx context.Context, keep int) error {
	var errs []error
	var policies []*api.Policy
	s, err := l.client.ListPolicy(ctx, &api.ListPolicyRequest{})
	errs = append(errs, list(s, err, func(x *api.ListPolicyResponse) { policies = append(policies, x.Policy) }))
	for _, p := range policies {
		if strings.HasPrefix(p.Name, policyPrefix) && !ofGeneration(p.Name, keep) {
			_, err := l.client.DeletePolicy(ctx, &api.DeletePolicyRequest{Policy: &api.Policy{Name: p.Name}, All: true})
			errs = append(errs, err)
		}
	}
	var sets []*api.DefinedSet
	for _, t := range setTypes {
		d, err := l.client.ListDefinedSet(ctx, &api.ListDefinedSetRequest{DefinedType: t})
		errs = append(errs, list(d, err, func(x *api.ListDefinedSetResponse) { sets = append(sets, x.DefinedSet) }))
	}
	for _, x := range sets {
		if strings.HasPrefix(x.Name, policyPrefix) && !ofGeneration(x.Name, keep) {
			_, err := l.client.DeleteDefinedSet(ctx, &api.DeleteDefinedSetRequest{DefinedSet: &api.DefinedSet{DefinedType: x.DefinedType, Name: x.Name}, All: true})
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("old policies: %w", err)
	}
	return nil
}

// setTypes are the types of the sets that our policies use.
var setTypes = []api.DefinedType{api.DefinedType_NEIGHBOR, api.DefinedType_PREFIX, api.DefinedType_COMMUNITY, api.DefinedType_LARGE_COMMUNITY, api.DefinedType_AS_PATH}

// policyFingerprint is the text of all that has a say in what is exported and imported.
func (l *life) policyFingerprint(ctx context.Context) (string, error) {
	var b strings.Builder
	marshal := proto.MarshalOptions{Deterministic: true}
	put := func(m proto.Message) {
		x, _ := marshal.Marshal(m)
		b.Write(x)
	}
	a, err := l.client.ListPolicyAssignment(ctx, &api.ListPolicyAssignmentRequest{Name: "global"})
	err = list(a, err, func(x *api.ListPolicyAssignmentResponse) { put(x.Assignment) })
	if err != nil {
		return "", fmt.Errorf("ListPolicyAssignment: %w", err)
	}
	var sets []*api.DefinedSet
	for _, t := range setTypes {
		d, err := l.client.ListDefinedSet(ctx, &api.ListDefinedSetRequest{DefinedType: t})
		err = list(d, err, func(x *api.ListDefinedSetResponse) {
			if strings.HasPrefix(x.DefinedSet.Name, policyPrefix) {
				sets = append(sets, x.DefinedSet)
			}
		})
		if err != nil {
			return "", fmt.Errorf("ListDefinedSet: %w", err)
		}
	}
	slices.SortFunc(sets, func(a, b *api.DefinedSet) int { return strings.Compare(a.Name, b.Name) })
	for _, s := range sets {
		put(s)
	}
	return b.String(), nil
}

// observePolicy notices what someone else changed.
func (l *life) observePolicy(ctx context.Context) error {
	if l.policy.generation == 0 || l.policy.fingerprint == "" {
		return nil
	}
	f, err := l.policyFingerprint(ctx)
	if err != nil {
		return err
	}
	if f != l.policy.fingerprint {
		l.log.Warn("routing policy was changed outside the agent; restoring it")
		l.policy.fingerprint = ""
	}
	return nil
}

// resend sends the routes again to the peers whose next hop mode changed, and to all when the marks
// of a graceful shutdown come or go.
func (l *life) resend(ctx context.Context, old, now classes) error {
	var errs []error
	for a := range l.peers {
		h := host(a)
		in := func(c classes) [3]bool {
			return [3]bool{slices.Contains(c.self, h), slices.Contains(c.keep, h), c.readvertise.onSubnet(h)}
		}
		if in(old) != in(now) || old.shutdown != now.shutdown || !reflect.DeepEqual(old.communities, now.communities) {
			errs = append(errs, l.softReset(ctx, a, api.ResetPeerRequest_OUT))
		}
	}
	return errors.Join(errs...)
}

// reconsider runs what peers told through the import policy again where it may have changed its
// mind. Nodes tell a few routes each; of the others, which may have told a full table, only those
// are asked that told something that is concerned, unless all may be.
func (l *life) reconsider(ctx context.Context, old, now classes) error {
	if len(l.peers) == 0 {
		return nil
	}
	again := map[netip.Addr]struct{}{}
	all := !slices.Equal(old.own, now.own) || !slices.Equal(old.inside, now.inside) || !slices.Equal(old.unexported, now.unexported)
	nodes := !slices.Equal(old.toward, now.toward) || !slices.Equal(old.routers, now.routers) || !sameLists(old.readvertise.direct, now.readvertise.direct) || len(old.readvertise.external) == 0 != (len(now.readvertise.external) == 0)
	nodes = nodes || !sameLists(old.readvertise.subnets, now.readvertise.subnets)
	moved := symmetricDifference(old.nodes, now.nodes)
	for a, p := range l.peers {
		if all || nodes && p.Node != "" || slices.Contains(moved, host(a)) {
			again[a] = struct{}{}
		}
	}
	if !all {
		told, err := l.tellers(ctx, append(symmetricDifference(hosts(old.near), hosts(now.near)), symmetricDifference(old.toward, now.toward)...))
		if err != nil {
			return err
		}
		for _, a := range told {
			if _, ok := l.peers[a]; ok {
				again[a] = struct{}{}
			}
		}
	}
	var errs []error
	for _, a := range sortedAddrs(again) {
		errs = append(errs, l.softReset(ctx, a, api.ResetPeerRequest_IN))
	}
	return errors.Join(errs...)
}

// tellers returns the peers that have a path to one of the prefixes in the speaker's table.
func (l *life) tellers(ctx context.Context, spans []span) ([]netip.Addr, error) {
	lookups := map[bool][]*api.TableLookupPrefix{}
	for _, s := range spans {
		p := netip.MustParsePrefix(s.prefix)
		ask := &api.TableLookupPrefix{Prefix: s.prefix}
		if s.max > p.Bits() {
			ask.Type = api.TableLookupPrefix_LONGER
		}
		lookups[p.Addr().Is6()] = append(lookups[p.Addr().Is6()], ask)
	}
	found := map[netip.Addr]struct{}{}
	for v6, ask := range lookups {
		s, err := l.client.ListPath(ctx, &api.ListPathRequest{TableType: api.TableType_GLOBAL, Family: familyOf(v6), Prefixes: ask})
		err = list(s, err, func(x *api.ListPathResponse) {
			for _, p := range x.Destination.GetPaths() {
				if a, err := netip.ParseAddr(p.NeighborIp); err == nil {
					found[a.Unmap()] = struct{}{}
				}
			}
		})
		if err != nil {
			return nil, fmt.Errorf("ListPath: %w", err)
		}
	}
	return sortedAddrs(found), nil
}

// symmetricDifference lists what stands in one of two lists.
func symmetricDifference[T comparable](a, b []T) []T {
	in := map[T]int{}
	for _, s := range a {
		in[s]++
	}
	for _, s := range b {
		in[s]--
	}
	maps.DeleteFunc(in, func(_ T, n int) bool { return n == 0 })
	return slices.Collect(maps.Keys(in))
}

// resendAll repairs what a foreign policy may have done. A soft reset does not withdraw what
// should not have been sent, so sessions that may have been made a transit are reset hard.
func (l *life) resendAll(ctx context.Context) error {
	external := 0
	for _, p := range l.peers {
		if !p.IBGP() {
			external++
		}
	}
	var errs []error
	for a, p := range l.peers {
		if p.IBGP() || external < 2 {
			errs = append(errs, l.softReset(ctx, a, api.ResetPeerRequest_BOTH))
			continue
		}
		if _, err := l.client.ResetPeer(ctx, &api.ResetPeerRequest{Address: a.String(), Communication: "routing policy restored"}); err != nil {
			errs = append(errs, fmt.Errorf("peer %s: ResetPeer: %w", a, err))
		}
	}
	return errors.Join(errs...)
}

func (l *life) softReset(ctx context.Context, a netip.Addr, d api.ResetPeerRequest_SoftResetDirection) error {
	if _, err := l.client.ResetPeer(ctx, &api.ResetPeerRequest{Address: a.String(), Soft: true, Direction: d}); err != nil {
		return fmt.Errorf("peer %s: ResetPeer: %w", a, err)
	}
	return nil
}
