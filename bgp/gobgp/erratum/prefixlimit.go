package erratum

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/server"
	"google.golang.org/protobuf/proto"
)

// Upstream defect: GoBGP v3.37.0, pkg/server/peer.go, doPrefixLimit, counts all routes of a peer at each UPDATE. The
// time to load a table grows with the square of its size.
//
// The correction counts the routes periodically, and gives GoBGP a limit only when it is exceeded. GoBGP then ends
// the session.
//
// Tests: TestPrefixLimitIsDeferred, TestPrefixLimits.

// PrefixLimits enforces the peers' prefix limits in the speaker process.
type PrefixLimits struct {
	srv  PeerServer
	seen atomic.Int32  // messages from peers since the last count
	wake chan struct{} // at the first of them, and when there are many

	mu    sync.Mutex // held over calls that change a peer, so that a limit meets the peer it is for
	peers map[netip.Addr]*api.Peer
}

// PeerServer is the part of GoBGP's server that PrefixLimits uses.
type PeerServer interface {
	ListPeer(ctx context.Context, r *api.ListPeerRequest, fn func(*api.Peer)) error
	UpdatePeer(ctx context.Context, r *api.UpdatePeerRequest) (*api.UpdatePeerResponse, error)
}

// When routes are counted: a moment after any message, sooner after many, and for a hundredth of the
// time at most.
const (
	countAfter = 2 * time.Second
	countMany  = 64
	countShare = 100
)

// NewPrefixLimits returns PrefixLimits without peers.
func NewPrefixLimits() *PrefixLimits {
	return &PrefixLimits{wake: make(chan struct{}, 1), peers: map[netip.Addr]*api.Peer{}}
}

// Observe is called by GoBGP's server goroutine after each thing it did.
func (l *PrefixLimits) Observe(op server.FSMOperation, _, _ time.Duration) {
	if op != server.FSMMessage {
		return
	}
	if n := l.seen.Add(1); n == 1 || n == countMany {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// Call makes a gRPC call, and keeps the limits in it from GoBGP.
func (l *PrefixLimits) Call(req any, next func(req any) (any, error)) (any, error) {
	var address string
	var peer *api.Peer // as asked for
	switch q := req.(type) {
	case *api.AddPeerRequest:
		peer = q.Peer
		req = &api.AddPeerRequest{Peer: unlimited(peer)}
	case *api.UpdatePeerRequest:
		peer = q.Peer
		req = &api.UpdatePeerRequest{Peer: unlimited(peer), DoSoftResetIn: q.DoSoftResetIn}
	case *api.DeletePeerRequest:
		address = q.Address
	default:
		return next(req)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	resp, err := next(req)
	if err != nil {
		return resp, err
	}
	if peer != nil {
		address = peer.GetConf().GetNeighborAddress()
	}
	if a, err := netip.ParseAddr(address); err == nil {
		delete(l.peers, a)
		if limited(peer) {
			l.peers[a] = peer
		}
	}
	return resp, nil
}

func limited(p *api.Peer) bool {
	for _, f := range p.GetAfiSafis() {
		if f.GetPrefixLimits().GetMaxPrefixes() > 0 {
			return true
		}
	}
	return false
}

// unlimited is the peer without its limits.
func unlimited(p *api.Peer) *api.Peer {
	if !limited(p) {
		return p
	}
	out := proto.Clone(p).(*api.Peer)
	for _, f := range out.AfiSafis {
		if f.PrefixLimits != nil {
			f.PrefixLimits.MaxPrefixes = 0
		}
	}
	return out
}

// Run counts until ctx is done.
func (l *PrefixLimits) Run(ctx context.Context, srv PeerServer) {
	l.srv = srv
	for wait(ctx, l.wake, nil) {
		soon := time.After(countAfter)
		for l.seen.Load() < countMany && wait(ctx, l.wake, soon) {
		}
		l.seen.Store(0)
		begin := time.Now()
		l.enforce(ctx)
		wait(ctx, nil, time.After(countShare*time.Since(begin)))
	}
}

// wait returns true when there is a wake-up, and false after the timeout or the end of ctx.
func wait(ctx context.Context, wake <-chan struct{}, timeout <-chan time.Time) bool {
	select {
	case <-wake:
		return true
	case <-timeout:
	case <-ctx.Done():
	}
	return false
}

// enforce tells GoBGP the limits that are exceeded.
func (l *PrefixLimits) enforce(ctx context.Context) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.peers) == 0 {
		return
	}
	var over []netip.Addr
	err := l.srv.ListPeer(ctx, &api.ListPeerRequest{}, func(have *api.Peer) {
		if a, err := netip.ParseAddr(have.GetConf().GetNeighborAddress()); err == nil && exceeded(l.peers[a], have) {
			over = append(over, a)
		}
	})
	if err != nil {
		return // GoBGP is stopped
	}
	for _, a := range over {
		// It fails if GoBGP removed the peer itself; then there is nothing to limit.
		_, _ = l.srv.UpdatePeer(ctx, &api.UpdatePeerRequest{Peer: l.peers[a]})
		delete(l.peers, a) // from here on GoBGP counts
	}
}

// exceeded reports whether the peer has told more routes of a family than its limit.
func exceeded(limits, have *api.Peer) bool {
	for _, l := range limits.GetAfiSafis() {
		for _, f := range have.GetAfiSafis() {
			if n := l.GetPrefixLimits().GetMaxPrefixes(); n > 0 && proto.Equal(l.GetConfig().GetFamily(), f.GetState().GetFamily()) && f.GetState().GetReceived() > uint64(n) {
				return true
			}
		}
	}
	return false
}
