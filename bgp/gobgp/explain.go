package gobgp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/apiutil"
	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
	"github.com/causeway-net/causeway/internal/model"
)

// ErrNoSpeaker is returned by route queries while no configured speaker is running.
var ErrNoSpeaker = errors.New("the BGP speaker is not running or is not configured yet")

// ErrNoPeer is returned by route queries that name an address that is not a peer of this node.
var ErrNoPeer = errors.New("this node has no such BGP peer; causewayctl peers lists them")

// explainer answers one route query. It holds a snapshot of the sessions and the applied policies.
type explainer struct {
	client    api.GobgpApiClient
	evaluator *evaluator
	router    netip.Addr
	asn       uint32
	clusterID netip.Addr                                // zero unless the node is a route reflector
	peers     []peerInfo                                // sorted by address
	kernel    func(netip.Prefix) map[model.NextHop]bool // Config.NextHops
}

// peerInfo is a configured peer together with the state of its session in the speaker.
type peerInfo struct {
	bgp.Peer
	state    string
	routerID string
	local    netip.Addr
	families map[bool]bool // address families of the session; the key is true for IPv6
	class    string        // peers of one class get the same result from the export policy
}

// newExplainer reads the session states from the running speaker. It returns ErrNoSpeaker if there is none.
func (r *Reconciler) newExplainer(ctx context.Context) (*explainer, error) {
	r.mu.Lock()
	l := r.life
	r.mu.Unlock()
	want := r.desired()
	if l == nil || want == nil {
		return nil, ErrNoSpeaker
	}
	l.mu.Lock()
	rules := l.evaluator
	l.mu.Unlock()
	if rules == nil {
		return nil, ErrNoSpeaker
	}
	q := &explainer{client: l.client, evaluator: rules(), router: want.RouterID, asn: want.ASN, kernel: r.cfg.NextHops}
	known := map[netip.Addr]*api.Peer{}
	s, err := q.client.ListPeer(ctx, &api.ListPeerRequest{})
	err = list(s, err, func(x *api.ListPeerResponse) {
		if a, err := netip.ParseAddr(x.Peer.GetState().GetNeighborAddress()); err == nil {
			known[a.Unmap()] = x.Peer
		}
	})
	if err != nil {
		return nil, fmt.Errorf("ListPeer: %w", err)
	}
	for _, p := range want.Peers {
		q.clusterID = cmp.Or(q.clusterID, p.ClusterID)
		t := peerInfo{Peer: p, state: "Waiting", families: map[bool]bool{}}
		if x := known[p.Addr]; x != nil {
			t.state, t.routerID = stateName(x.State.SessionState), x.State.RouterId
			t.ASN = cmp.Or(t.ASN, x.State.PeerAsn) // an unnumbered peer may be configured without an AS number
			t.local, _ = netip.ParseAddr(x.GetTransport().GetLocalAddress())
			t.families[p.Addr.Is6()] = true
			if linkLocal(p.Addr) {
				t.families = peerFamilies(x)
			}
		}
		t.class = fmt.Sprint(p.IBGP(), t.ASN, p.LocalASN, p.RRClient, t.local, q.evaluator.membership(p.Addr))
		q.peers = append(q.peers, t)
	}
	return q, nil
}

// peerFamilies returns the unicast families in the peer's multiprotocol capabilities. The key is true for IPv6.
func peerFamilies(p *api.Peer) map[bool]bool {
	out := map[bool]bool{}
	for _, c := range p.GetState().GetRemoteCap() {
		m := &api.MultiProtocolCapability{}
		if c.UnmarshalTo(m) == nil && unicast(m.Family) {
			out[m.Family.Afi == api.Family_AFI_IP6] = true
		}
	}
	return out
}

// path is one path in the Loc-RIB or in an Adj-RIB-In.
type path struct {
	policyRoute
	neighbor     string // address of the source peer; empty for a locally originated route
	asn          uint32
	id           string // router ID of the source peer
	best         bool
	notInstalled bool
	cluster      []string
	attrs        []packet.PathAttributeInterface
	pathID       uint32 // ADD-PATH identifier (RFC 7911)
	rank         rank
}

// paths calls f for each path in the peer's Adj-RIB-In, or in the Loc-RIB if peer is the zero Addr. lookups limits the
// prefixes; nil selects all.
func (q *explainer) paths(ctx context.Context, peer netip.Addr, v6 bool, lookups []*api.TableLookupPrefix, f func(*path)) error {
	r := &api.ListPathRequest{TableType: api.TableType_GLOBAL, Family: familyOf(v6), Prefixes: lookups, EnableOnlyBinary: true}
	if peer.IsValid() {
		r.TableType, r.Name = api.TableType_ADJ_IN, peer.String()
	}
	s, err := q.client.ListPath(ctx, r)
	err = list(s, err, func(x *api.ListPathResponse) {
		prefix, err := netip.ParsePrefix(x.Destination.Prefix)
		if err != nil {
			return
		}
		var first *path
		for _, p := range x.Destination.Paths {
			out := path{asn: p.SourceAsn, id: p.SourceId, pathID: p.Identifier, rank: rank{localPref: defaultLocalPref}}
			out.prefix = prefix
			if !isLocal(p) {
				out.neighbor = p.NeighborIp
			}
			out.read(p)
			if first = cmp.Or(first, &out); !peer.IsValid() {
				out.best, out.notInstalled = q.selected(&out, first)
			}
			f(&out)
		}
	})
	if err != nil {
		return fmt.Errorf("ListPath: %w", err)
	}
	return nil
}

func (p *path) read(from *api.Path) {
	attrs, _ := apiutil.GetNativePathAttributes(from) // attributes that cannot be decoded are ignored
	p.attrs = attrs
	addr := func(ip net.IP) netip.Addr { a, _ := netip.AddrFromSlice(ip); return a.Unmap() }
	for _, a := range attrs {
		switch a := a.(type) {
		case *packet.PathAttributeNextHop:
			p.hop = addr(a.Value)
		case *packet.PathAttributeMpReachNLRI:
			p.hop = addr(a.Nexthop)
		case *packet.PathAttributeAsPath:
			for _, s := range a.Value {
				p.path = append(p.path, s.GetAS()...)
				p.rank.length += s.ASLen()
			}
		case *packet.PathAttributeLocalPref:
			p.rank.localPref = a.Value
		case *packet.PathAttributeOrigin:
			p.rank.origin = a.Value
		case *packet.PathAttributeCommunities:
			for _, c := range a.Value {
				p.community = append(p.community, fmt.Sprintf("%d:%d", c>>16, c&0xffff))
			}
		case *packet.PathAttributeLargeCommunities:
			for _, c := range a.Values {
				p.large = append(p.large, c.String())
			}
		case *packet.PathAttributeClusterList:
			for _, c := range a.Value {
				p.cluster = append(p.cluster, c.String())
			}
		}
	}
}

// sourcePeer returns the peer that advertised the path. It returns nil for a locally originated path, and if the peer
// is no longer configured.
func (q *explainer) sourcePeer(p *path) *bgp.Peer {
	for i := range q.peers {
		if x := &q.peers[i]; x.advertised(p) {
			return &x.Peer
		}
	}
	return nil
}

// advertised reports whether the peer is the source of a path. GoBGP's paths have no interface, so the router ID
// distinguishes link-local peers with the same address.
func (t *peerInfo) advertised(p *path) bool {
	return p.neighbor == t.Addr.WithZone("").String() && p.asn == t.ASN && (!linkLocal(t.Addr) || t.routerID == "" || t.routerID == p.id)
}

// Prefixes returns the originated and received prefixes that match query. If query has a peer and no prefix, these are
// the routes received from that peer, advertised to it, or rejected for it by a BGPFilter. Other routes are omitted,
// because they may be a full table.
func (r *Reconciler) Prefixes(ctx context.Context, query model.RouteQuery) ([]netip.Prefix, error) {
	q, err := r.newExplainer(ctx)
	if err != nil {
		return nil, err
	}
	found := map[netip.Prefix]struct{}{}
	add := func(p *path) {
		if query.Selects(p.prefix) {
			found[p.prefix] = struct{}{}
		}
	}
	only, onePeer := q.find(query.Peer)
	if query.Peer.IsValid() && !onePeer {
		return nil, fmt.Errorf("%s: %w", query.Peer, ErrNoPeer)
	}
	sent, err := q.sent(ctx, only, nil)
	if err != nil {
		return nil, err
	}
	for p := range sent {
		if query.Selects(p) {
			found[p] = struct{}{}
		}
	}
	for _, v6 := range []bool{false, true} {
		if query.Prefix.IsValid() && query.Prefix.Addr().Is6() != v6 {
			continue
		}
		lookups := lookupsOf(query)
		for i := range q.peers {
			if t := &q.peers[i]; t.families[v6] && (!onePeer || t.Addr == only.Addr) {
				if err := q.paths(ctx, t.Addr, v6, lookups, add); err != nil {
					return nil, err
				}
			}
		}
		err := q.paths(ctx, netip.Addr{}, v6, lookups, func(p *path) {
			if onePeer && !query.Prefix.IsValid() {
				if advertised, _, filter := q.evalExport(only, p, q.sourcePeer(p)); !advertised && !filter { // sent prefixes were added above
					return
				}
			}
			add(p)
		})
		if err != nil {
			return nil, err
		}
	}
	return slices.Collect(maps.Keys(found)), nil
}

// find returns the peer with the given address. The zone of a link-local address may be omitted.
func (q *explainer) find(a netip.Addr) (*peerInfo, bool) {
	for i := range q.peers {
		if x := q.peers[i].Addr; x == a || a.Zone() == "" && x.WithZone("") == a {
			return &q.peers[i], true
		}
	}
	return nil, false
}

func lookupsOf(query model.RouteQuery) []*api.TableLookupPrefix {
	switch {
	case !query.Prefix.IsValid():
		return nil
	case query.Covering:
		return []*api.TableLookupPrefix{{Prefix: query.Prefix.String(), Type: api.TableLookupPrefix_SHORTER}}
	}
	return []*api.TableLookupPrefix{{Prefix: query.Prefix.String(), Type: api.TableLookupPrefix_LONGER}}
}

// Explain returns, for each prefix, the peers it was received from and the peers it is advertised to, with the reason
// for each import and export decision. A valid peer limits the result to that peer. The cost depends on the number of
// prefixes and peers in the query, not on the size of the table.
func (r *Reconciler) Explain(ctx context.Context, prefixes []netip.Prefix, peer netip.Addr) (map[netip.Prefix]*model.RouteReasons, error) {
	q, err := r.newExplainer(ctx)
	if err != nil {
		return nil, err
	}
	out := map[netip.Prefix]*model.RouteReasons{}
	lookups := map[bool][]*api.TableLookupPrefix{}
	for _, p := range prefixes {
		out[p] = &model.RouteReasons{Prefix: p}
		lookups[p.Addr().Is6()] = append(lookups[p.Addr().Is6()], &api.TableLookupPrefix{Prefix: p.String()})
	}
	only, onePeer := q.find(peer)
	if peer.IsValid() && !onePeer {
		return nil, fmt.Errorf("%s: %w", peer, ErrNoPeer)
	}
	targets := q.peers
	if onePeer {
		targets = []peerInfo{*only}
	}
	table := map[netip.Prefix][]*path{}
	for v6, lookup := range lookups {
		used := map[netip.Prefix][]*path{}
		if err := q.paths(ctx, netip.Addr{}, v6, lookup, func(p *path) { used[p.prefix] = append(used[p.prefix], p) }); err != nil {
			return nil, err
		}
		for i := range targets {
			t := &targets[i]
			if !t.families[v6] {
				continue
			}
			err := q.paths(ctx, t.Addr, v6, lookup, func(p *path) {
				if to := out[p.prefix]; to != nil {
					to.Received = append(to.Received, q.received(t, p, used[p.prefix]))
				}
			})
			if err != nil {
				return nil, err
			}
		}
		maps.Copy(table, used)
	}
	if len(prefixes) == 0 {
		return out, nil
	}
	sent, err := q.sent(ctx, only, prefixes)
	if err != nil {
		return nil, err
	}
	for prefix, to := range out {
		if i := slices.IndexFunc(table[prefix], func(p *path) bool { return p.neighbor == "" }); i >= 0 {
			to.Origin = "this node"
			to.Weight = table[prefix][i].weight()
		}
		to.Advertised = q.advertised(targets, table[prefix], sent[prefix])
	}
	return out, nil
}

// Learned returns the accepted paths from peers for each prefix. It reads only the Loc-RIB and gives no reasons.
func (r *Reconciler) Learned(ctx context.Context, prefixes []netip.Prefix) (map[netip.Prefix][]model.ReceivedRoute, error) {
	q, err := r.newExplainer(ctx)
	if err != nil {
		return nil, err
	}
	lookups := map[bool][]*api.TableLookupPrefix{}
	for _, p := range prefixes {
		lookups[p.Addr().Is6()] = append(lookups[p.Addr().Is6()], &api.TableLookupPrefix{Prefix: p.String()})
	}
	out := map[netip.Prefix][]model.ReceivedRoute{}
	for v6, lookup := range lookups {
		err := q.paths(ctx, netip.Addr{}, v6, lookup, func(p *path) {
			if from := q.sourcePeer(p); from != nil {
				out[p.prefix] = append(out[p.prefix], model.ReceivedRoute{Peer: from.Addr, NextHop: p.hop, Accepted: true, Best: p.best, NotInstalled: p.notInstalled})
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// received describes a path of the peer's Adj-RIB-In. used holds the Loc-RIB paths of the same prefix.
func (q *explainer) received(t *peerInfo, p *path, used []*path) model.ReceivedRoute {
	out := model.ReceivedRoute{Peer: t.Addr, ASPath: p.path, Communities: slices.Concat(p.community, p.large)}
	if p.hop.IsValid() && !p.hop.IsUnspecified() {
		out.NextHop = p.hop
	}
	for _, u := range used {
		if t.advertised(u) && u.pathID == p.pathID {
			out.Accepted, out.Best, out.NotInstalled = true, u.best, u.notInstalled
		}
	}
	accepted, why := q.evalImport(t, p)
	switch {
	case accepted != out.Accepted:
		why = "the speaker has not applied the current routing policy yet"
	case accepted && martian(p.prefix):
		why = "no rule rejects it, but martian prefixes (loopback, link-local, multicast) are not installed in the kernel"
	}
	out.Why = why
	return out
}

// evalImport reports whether a received path is accepted, and why. It applies GoBGP's loop checks first
// (pkg/server/peer.go, handleUpdate) and then the import policy.
func (q *explainer) evalImport(t *peerInfo, p *path) (bool, string) {
	check := erratum.LoopCheck{ASN: q.asn, LocalASN: t.LocalASN, AllowOwnAS: t.AllowOwnAS, Internal: t.IBGP(), RouterID: q.router, ClusterID: q.clusterID}
	if why := check.Reason(p.attrs); why != "" {
		return false, why
	}
	s := p.policyRoute
	s.peer, s.from = t.Addr.WithZone(""), routeTypeOf(&t.Peer)
	ok, by := evaluate(q.evaluator.imports, &s)
	why, _ := reason(by, false, ok)
	if ok && s.left {
		why += reasonLeftImport
	}
	return ok, why
}

// exportBlocked returns the reason why BGP forbids advertising the path to the peer, regardless of policy. It returns
// "" if the path may be advertised. It mirrors GoBGP's filterpath (pkg/server/server.go).
func (q *explainer) exportBlocked(t *peerInfo, p *path, from *bgp.Peer) string {
	switch {
	case t.state != "Established":
		return "the session is " + t.state
	case !t.families[p.prefix.Addr().Is6()]:
		return "the session does not carry this address family"
	case p.neighbor == "":
	case t.IBGP() && p.asn == t.ASN && !t.RRClient && (from == nil || !from.RRClient):
		return "routes from an iBGP peer are not re-advertised to iBGP peers (split horizon)"
	case t.IBGP() && t.RRClient && slices.Contains(p.cluster, t.ClusterID.String()):
		return "the route's CLUSTER_LIST contains this route reflector's cluster ID"
	case t.routerID == p.id:
		return "the route was received from this router"
	}
	if slices.Contains(p.path, t.ASN) {
		return fmt.Sprintf("the AS path contains the peer's AS %d (a loop)", t.ASN)
	}
	return ""
}

// evalExport reports whether a Loc-RIB path is advertised to the peer, and why. filter is true if a BGPFilter decided.
func (q *explainer) evalExport(t *peerInfo, p *path, from *bgp.Peer) (advertised bool, why string, filter bool) {
	if why := q.exportBlocked(t, p, from); why != "" {
		return false, why, false
	}
	s := p.policyRoute
	s.peer, s.from = t.Addr.WithZone(""), routeTypeOf(from)
	if p.neighbor != "" && from == nil { // the source peer is about to be removed
		s.from = api.Conditions_ROUTE_TYPE_EXTERNAL
	}
	if !t.IBGP() {
		s.path = append([]uint32{t.LocalASN}, s.path...)
		if s.hop.IsUnspecified() {
			s.hop = t.local
		}
	}
	ok, by := evaluate(q.evaluator.export, &s)
	why, filter = reason(by, true, ok)
	if ok && s.left {
		why += reasonLeftExport
	}
	return ok, why, filter
}
