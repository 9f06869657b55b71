package erratum

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"sync"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// Routes applies the corrections of route handling inside the speaker process. It needs these connections:
//
//   - Log receives GoBGP's Debug and Info lines, and the logger's GetLevel must be Debug or higher. The fields of
//     these lines are the parsed UPDATE messages, which GoBGP logs before it processes them.
//   - Unary and Stream are interceptors of the gRPC server.
//   - BestChanged is called for each change of a prefix's best paths, before the change is passed on.
//   - Run runs as a goroutine.
//
// The import policy must start with RefuseLoops, and the export policy with WithdrawShadow.
type Routes struct {
	wake chan struct{} // dirty or rescan is set

	mu         sync.Mutex
	service    api.GobgpApiServer // nil before StartBgp
	asn        uint32
	routerID   netip.Addr
	clusterID  netip.Addr // zero unless a peer is a route reflector client
	peers      map[netip.Addr]*neighbor
	dirty      map[netip.Prefix]struct{} // prefixes that Run must look up
	rescan     bool                      // Run must look up all prefixes
	withdrawn  map[bgp.AddrPrefixInterface]struct{}
	advertised advertised
	ecmp       multipathState
	out        adjRIBOut
}

// neighbor is a peer that was added over the API.
type neighbor struct {
	addr       netip.Addr
	asn        uint32 // configured, or else from its last OPEN
	localASN   uint32
	internal   bool
	allowOwnAS int
	clusterID  netip.Addr
	addPath    addPathState
	refused    [2]map[pathKey]*received // by family; see loop.go
}

// pathKey identifies a path in an Adj-RIB-In.
type pathKey struct {
	prefix netip.Prefix
	id     uint32 // path identifier (RFC 7911)
}

// NewRoutes returns the corrections for one GoBGP server.
func NewRoutes() *Routes {
	return &Routes{
		wake: make(chan struct{}, 1), peers: map[netip.Addr]*neighbor{}, dirty: map[netip.Prefix]struct{}{},
		advertised: advertised{}, ecmp: multipathState{corrected: map[netip.Prefix]struct{}{}},
	}
}

// Unary records the configuration that GoBGP accepts.
func (r *Routes) Unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	undo := r.expectPeer(req)
	resp, err := next(ctx, req)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		if undo != "" {
			r.setPeer(undo, nil)
		}
		return resp, err
	}
	switch q := req.(type) {
	case *api.StartBgpRequest:
		clear(r.peers)
		r.out = adjRIBOut{}
		r.service, _ = info.Server.(api.GobgpApiServer)
		r.asn, r.routerID = q.Global.Asn, parseAddr(q.Global.RouterId)
	case *api.UpdatePeerRequest:
		r.setPeer(q.Peer.GetConf().GetNeighborAddress(), q.Peer)
	case *api.DeletePeerRequest:
		r.setPeer(q.Address, nil)
		r.out.reset(parseAddr(q.Address))
	case *api.ResetPeerRequest:
		if q.Soft && q.Direction != api.ResetPeerRequest_OUT && r.ecmp.active() {
			r.rescan = true // GoBGP logs nothing about a path that the import policy accepts for the first time
			r.wakeUp()
		}
	}
	return resp, nil
}

// Stream corrects the responses of ListPath and ListPeer (see restore and listSent).
func (r *Routes) Stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if info.FullMethod == "/apipb.GobgpApi/ListPath" && len(metadata.ValueFromIncomingContext(ss.Context(), SentKey)) > 0 {
		return r.listSent(ss)
	}
	if info.FullMethod == "/apipb.GobgpApi/ListPeer" && len(metadata.ValueFromIncomingContext(ss.Context(), UnsendableKey)) > 0 {
		ss.SetTrailer(metadata.MD{UnsendableKey: r.unsendable()})
	}
	return next(srv, restoringStream{batchingStream{ss}, r})
}

type restoringStream struct {
	grpc.ServerStream
	routes *Routes
}

func (s restoringStream) SendMsg(m any) error {
	s.routes.restore(m)
	return s.ServerStream.SendMsg(m)
}

// expectPeer records a new peer before GoBGP adds it, because its session can start before AddPeer returns. It
// returns the peer's address, or "" if the request adds no new peer.
func (r *Routes) expectPeer(req any) string {
	q, _ := req.(*api.AddPeerRequest)
	address := q.GetPeer().GetConf().GetNeighborAddress()
	r.mu.Lock()
	defer r.mu.Unlock()
	if address == "" || r.peers[parseAddr(address)] != nil {
		return ""
	}
	r.setPeer(address, q.Peer)
	return address
}

// setPeer adds or changes a peer. It removes the peer if p is nil.
func (r *Routes) setPeer(address string, p *api.Peer) {
	a := parseAddr(address)
	old := r.peers[a]
	delete(r.peers, a)
	if c := p.GetConf(); c != nil && a.IsValid() {
		n := &neighbor{addr: a, asn: c.PeerAsn, localASN: cmp.Or(c.LocalAsn, r.asn), allowOwnAS: int(c.AllowOwnAsn)}
		if old != nil {
			n.asn, n.refused = cmp.Or(n.asn, old.asn), old.refused
		}
		n.internal = n.asn == n.localASN
		if rr := p.RouteReflector; rr.GetRouteReflectorClient() {
			n.clusterID = cmp.Or(parseAddr(rr.RouteReflectorClusterId), r.routerID)
		}
		if slices.ContainsFunc(p.AfiSafis, func(f *api.AfiSafi) bool { return f.GetAddPaths().GetConfig().GetSendMax() > 0 }) {
			n.addPath = addPathOffered
			if old != nil && old.addPath != addPathOff {
				n.addPath = old.addPath // the session continues, or its end resets this
			}
		}
		r.peers[a] = n
	}
	r.clusterID = netip.Addr{}
	for _, n := range r.peers {
		if n.clusterID.IsValid() {
			r.clusterID = n.clusterID
			break
		}
	}
}

// Log handles one line of GoBGP's log. It must be called in the goroutine that logs the line.
func (r *Routes) Log(msg string, f log.Fields) {
	var handle func(*Routes, log.Fields)
	switch msg {
	case "received update":
		handle = (*Routes).receivedUpdate
	case "sent update":
		handle = (*Routes).sentUpdate
	case "create Destination":
		handle = (*Routes).createDestination
	case "Removing withdrawals", "Implicit withdrawal of old path, since we have learned new path from the same peer":
		handle = (*Routes).pathRemoved
	case "state changed", "skipped asn negotiation":
		handle = (*Routes).sessionChanged
	default:
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	handle(r, f)
}

// peerOf returns the peer that a log line is about, or nil.
func (r *Routes) peerOf(f log.Fields) *neighbor {
	key, _ := f["Key"].(string)
	return r.peers[parseAddr(key)]
}

func (r *Routes) sessionChanged(f log.Fields) {
	n := r.peerOf(f)
	if n == nil {
		return
	}
	if asn, ok := f["Asn"].(uint32); ok {
		n.asn, n.internal = asn, asn == n.localASN
	}
	r.out.reset(n.addr)
	if f["new"] == bgp.BGP_FSM_ESTABLISHED.String() {
		n.refused = [2]map[pathKey]*received{}
		n.addPath = min(n.addPath, addPathOffered)
	}
}

func (r *Routes) receivedUpdate(f log.Fields) {
	u := updateOf(f)
	r.trackWithdrawals(u)
	if n := r.peerOf(f); n != nil && r.refuseLoop(n, u) {
		return
	}
	if r.ecmp.observe(u); r.ecmp.active() {
		for _, nlri := range u.announced {
			r.markDirty(prefixOf(nlri))
		}
	}
}

// pathRemoved is called before a path leaves the Loc-RIB or is replaced.
func (r *Routes) pathRemoved(f log.Fields) {
	setShadowID(f)
	key, _ := f["Key"].(string)
	prefix, _ := netip.ParsePrefix(key)
	if r.ecmp.active() || slices.ContainsFunc(r.advertised[prefix], func(a advertisement) bool { return a.id != 0 }) {
		r.markDirty(prefix)
	}
}

// BestChanged records that the best paths of a prefix have changed. It must be called in GoBGP's server goroutine.
func (r *Routes) BestChanged(prefix netip.Prefix) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ecmp.active() || len(r.advertised[prefix]) > 0 {
		r.markDirty(prefix)
	}
}

func (r *Routes) markDirty(prefix netip.Prefix) {
	if prefix.IsValid() && !prefix.Addr().Is4In6() && prefix == prefix.Masked() {
		r.dirty[prefix] = struct{}{}
		r.wakeUp()
	}
}

func (r *Routes) wakeUp() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func parseAddr(s string) netip.Addr {
	a, _ := netip.ParseAddr(s)
	return a.Unmap()
}
