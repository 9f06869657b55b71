package erratum

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/apiutil"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
)

// Upstream defect: GoBGP v3.37.0, pkg/server/peer.go, handleUpdate, skips a path with the node's own AS or
// ORIGINATOR_ID. The peer's previous path then stays in the Loc-RIB, although the new path replaces it (RFC 4271,
// section 3.1). It also accepts the session's local AS, AS 0 (RFC 7607) and the node's own cluster ID (RFC 4456,
// section 8).
//
// The correction replaces the AS_PATH and ORIGINATOR_ID of such an UPDATE before GoBGP checks them. The import policy
// rejects the new AS_PATH, and that removes the previous path. API responses show the received attributes.
//
// Test: TestLoops.

// reservedAS is an AS number that no network has (RFC 7300).
const reservedAS = math.MaxUint32

// LoopCheck holds the parameters of one session's loop detection.
type LoopCheck struct {
	ASN, LocalASN uint32 // of the node and of the session
	AllowOwnAS    int    // how often each of them may occur in an AS_PATH
	Internal      bool
	RouterID      netip.Addr
	ClusterID     netip.Addr // zero unless the node is a route reflector
}

// Reason returns why a received path is refused, or "" if it is not.
func (c LoopCheck) Reason(attrs []bgp.PathAttributeInterface) string {
	path := find[*bgp.PathAttributeAsPath](attrs)
	for _, asn := range []uint32{c.ASN, c.LocalASN} {
		if countAS(path, asn) > c.AllowOwnAS {
			return fmt.Sprintf("its AS path contains this node's AS number %d: a loop", asn)
		}
	}
	if countAS(path, 0) > 0 {
		return "its AS path contains AS 0, which is invalid (RFC 7607)"
	}
	if !c.Internal {
		return ""
	}
	if a := find[*bgp.PathAttributeOriginatorId](attrs); a != nil && addrOf(a.Value) == c.RouterID {
		return "its ORIGINATOR_ID is this node's router ID: the node's own route was reflected back"
	}
	own := func(id net.IP) bool { return addrOf(id) == c.ClusterID }
	if a := find[*bgp.PathAttributeClusterList](attrs); a != nil && slices.ContainsFunc(a.Value, own) {
		return fmt.Sprintf("its CLUSTER_LIST contains this route reflector's cluster ID %s: a loop", c.ClusterID)
	}
	return ""
}

// RefuseLoops returns the import statement that rejects the paths that Routes has marked, and its set.
func RefuseLoops(policy string) (*api.DefinedSet, *api.Statement) {
	name := policy + "-loop"
	return &api.DefinedSet{DefinedType: api.DefinedType_AS_PATH, Name: name, List: []string{fmt.Sprintf("^%d$", uint32(reservedAS))}},
		&api.Statement{
			Name:       name,
			Conditions: &api.Conditions{AsPathSet: &api.MatchSet{Type: api.MatchSet_ANY, Name: name}},
			Actions:    &api.Actions{RouteAction: api.RouteAction_REJECT},
		}
}

// received holds the original attributes of a refused UPDATE.
type received struct {
	asPath     []bgp.AsPathParamInterface
	originator net.IP
}

// refuseLoop marks the UPDATE if its paths are refused, and reports whether they are.
func (r *Routes) refuseLoop(n *neighbor, u update) bool {
	if len(n.refused[0])+len(n.refused[1]) > 0 {
		for _, nlri := range slices.Concat(u.announced, u.withdrawn) {
			key := keyOf(nlri)
			delete(n.refused[familyIndex(key.prefix)], key)
		}
	}
	check := LoopCheck{ASN: r.asn, LocalASN: n.localASN, AllowOwnAS: n.allowOwnAS, Internal: n.internal, RouterID: r.routerID, ClusterID: r.clusterID}
	path := find[*bgp.PathAttributeAsPath](u.attrs)
	if path == nil || check.Reason(u.attrs) == "" {
		return false
	}
	original := &received{asPath: path.Value}
	path.Value = []bgp.AsPathParamInterface{bgp.NewAs4PathParam(bgp.BGP_ASPATH_ATTR_TYPE_SEQ, []uint32{reservedAS})}
	if a := find[*bgp.PathAttributeOriginatorId](u.attrs); a != nil {
		original.originator, a.Value = a.Value, net.IPv4zero.To4()
	}
	for _, nlri := range u.announced {
		key := keyOf(nlri)
		refused := &n.refused[familyIndex(key.prefix)]
		if *refused == nil {
			*refused = map[pathKey]*received{}
		}
		(*refused)[key] = original
	}
	return true
}

func familyIndex(p netip.Prefix) int {
	if p.Addr().Is4() {
		return 0
	}
	return 1
}

// restore changes a response of ListPath or ListPeer so that it shows refused paths as they were received, and does
// not count them as accepted. It ignores other messages.
func (r *Routes) restore(response any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch m := response.(type) {
	case *api.ListPeerResponse:
		n := r.peers[parseAddr(m.Peer.GetState().GetNeighborAddress())]
		for _, f := range m.Peer.GetAfiSafis() {
			if s := f.State; n != nil && s.GetFamily().GetSafi() == api.Family_SAFI_UNICAST {
				family := int(min(1, s.Family.Afi-api.Family_AFI_IP))
				s.Accepted -= min(s.Accepted, uint64(len(n.refused[family])))
				s.Advertised = uint64(r.out.count(n, family))
			}
		}
	case *api.ListPathResponse:
		prefix, _ := netip.ParsePrefix(m.Destination.GetPrefix())
		for _, p := range m.Destination.GetPaths() {
			if original := r.original(parseAddr(p.NeighborIp), pathKey{prefix, p.Identifier}); original != nil {
				original.restore(p)
			}
		}
	}
}

// original finds a refused path. GoBGP reports a link-local source without its zone.
func (r *Routes) original(source netip.Addr, key pathKey) *received {
	if n := r.peers[source]; n != nil {
		return n.refused[familyIndex(key.prefix)][key]
	}
	if !source.IsLinkLocalUnicast() {
		return nil
	}
	for a, n := range r.peers {
		if x := n.refused[familyIndex(key.prefix)][key]; x != nil && a.WithZone("") == source {
			return x
		}
	}
	return nil
}

func (x *received) restore(p *api.Path) {
	attrs, err := apiutil.GetNativePathAttributes(p)
	path := find[*bgp.PathAttributeAsPath](attrs)
	if err != nil || countAS(path, reservedAS) == 0 {
		return
	}
	path.Value = x.asPath
	if a := find[*bgp.PathAttributeOriginatorId](attrs); a != nil && x.originator != nil {
		a.Value = x.originator
	}
	// If an attribute cannot be encoded, the response keeps the marked one.
	if encoded, err := apiutil.MarshalPathAttributes(attrs); err == nil && len(p.Pattrs) > 0 {
		p.Pattrs = encoded
	}
	for i := range p.PattrsBinary {
		if b, err := attrs[i].Serialize(); err == nil {
			p.PattrsBinary[i] = b
		}
	}
}
