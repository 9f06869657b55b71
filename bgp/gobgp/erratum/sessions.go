package erratum

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"sync"
	"sync/atomic"

	api "github.com/osrg/gobgp/v3/api"
	"github.com/osrg/gobgp/v3/pkg/log"
	"github.com/osrg/gobgp/v3/pkg/packet/bgp"
	"github.com/osrg/gobgp/v3/pkg/server"
	"google.golang.org/grpc"
)

// Sessions applies the session corrections that run in the speaker process. It reads the peers' configuration from the
// gRPC calls (Unary) and their state changes from GoBGP's log (Logger).
type Sessions struct {
	log log.Logger
	srv atomic.Pointer[server.BgpServer]

	changing sync.Mutex // held during a call that changes a peer

	mu         sync.Mutex // guards the rest; never held during a call to GoBGP
	port       uint16     // of the BGP listeners
	peers      map[netip.Addr]*peerState
	keys       map[netip.Addr]string // TCP MD5 keys of the listeners, by address without zone
	signing    bool                  // signDials is running
	refreshing bool                  // the zone cache is being refreshed
}

// transport is the part of a peer's configuration that concerns its TCP connections.
type transport struct {
	port     uint16
	password string
	minTTL   uint8 // 0: no TTL security
}

type peerState struct {
	transport
	state  string // the name of a bgp.FSMState
	signed uint64 // SO_COOKIE of the last outgoing socket that got its key in time
}

// NewSessions returns Sessions that log to logger. Call Attach before the server gets a peer.
func NewSessions(logger log.Logger) *Sessions {
	return &Sessions{log: logger, peers: map[netip.Addr]*peerState{}, keys: map[netip.Addr]string{}}
}

// Attach sets the server.
func (s *Sessions) Attach(srv *server.BgpServer) { s.srv.Store(srv) }

// Unary is the gRPC interceptor for the server's API.
func (s *Sessions) Unary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if err := checkIfDown(ctx, s.srv.Load()); err != nil {
		return nil, err
	}
	call := func() (any, error) { return next(ctx, req) }
	switch q := req.(type) {
	case *api.StartBgpRequest:
		resp, err := call()
		if err == nil {
			s.mu.Lock()
			s.port = uint16(cmp.Or(q.GetGlobal().GetListenPort(), bgp.BGP_PORT))
			s.mu.Unlock()
		}
		return resp, err
	case *api.AddPeerRequest:
		return s.changePeer(q.GetPeer().GetConf().GetNeighborAddress(), transportOf(q.GetPeer()), call)
	case *api.UpdatePeerRequest:
		return s.changePeer(q.GetPeer().GetConf().GetNeighborAddress(), transportOf(q.GetPeer()), call)
	case *api.DeletePeerRequest:
		return s.changePeer(q.GetAddress(), nil, call)
	}
	return call()
}

func transportOf(p *api.Peer) *transport {
	t := &transport{port: uint16(cmp.Or(p.GetTransport().GetRemotePort(), bgp.BGP_PORT)), password: p.GetConf().GetAuthPassword()}
	if ttl := p.GetTtlSecurity(); ttl.GetEnabled() {
		t.minTTL = uint8(cmp.Or(ttl.GetTtlMin(), 255))
	}
	return t
}

// changePeer runs a call that adds, updates or (with a nil transport) deletes a peer. A new MD5 key or TTL check is
// installed before the call, and an old one is removed after it. A new peer is recorded before the call, because its
// state can change before AddPeer returns.
func (s *Sessions) changePeer(address string, want *transport, call func() (any, error)) (resp any, err error) {
	a, err := netip.ParseAddr(address)
	if err != nil {
		return call() // GoBGP reports the error
	}
	s.changing.Lock()
	defer s.changing.Unlock()
	old := s.transport(a)
	if want != nil && (old == nil || want.password != "" || want.minTTL > 0) {
		err = s.setTransport(a, want)
	}
	if err == nil {
		resp, err = call()
	}
	if err != nil {
		return nil, errors.Join(err, s.setTransport(a, old))
	}
	return resp, s.setTransport(a, want)
}

// transport returns a copy of the peer's transport, or nil.
func (s *Sessions) transport(a netip.Addr) *transport {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.peers[a]; p != nil {
		t := p.transport
		return &t
	}
	return nil
}

func (s *Sessions) setTransport(a netip.Addr, t *transport) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch p := s.peers[a]; {
	case t == nil:
		delete(s.peers, a)
	case p == nil:
		s.peers[a] = &peerState{transport: *t}
	default:
		p.transport = *t
	}
	if t != nil && t.minTTL > 0 {
		if err := s.saveSYNs(a); err != nil {
			return err
		}
	}
	return s.setListenerKey(a)
}

// Logger wraps the logger that the server is created with.
func (s *Sessions) Logger(next log.Logger) log.Logger { return sessionLogger{next, s} }

type sessionLogger struct {
	log.Logger
	sessions *Sessions
}

// Debug receives "state changed" at every log level. GoBGP logs it in its main goroutine, before the peer's connection is
// used in the new state (pkg/server/fsm.go, StateChange).
func (l sessionLogger) Debug(msg string, f log.Fields) {
	l.Logger.Debug(msg, f)
	if msg != "state changed" {
		return
	}
	key, _ := f["Key"].(string)
	state, _ := f["new"].(string)
	if a, err := netip.ParseAddr(key); err == nil {
		l.sessions.stateChanged(a, state)
	}
}

func (l sessionLogger) Warn(msg string, f log.Fields) {
	addNotificationCode(msg, f)
	l.Logger.Warn(msg, f)
}

func (s *Sessions) stateChanged(a netip.Addr, state string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.peers[a]
	if p == nil {
		return
	}
	p.state = state
	switch state {
	case bgp.BGP_FSM_ACTIVE.String():
		s.startSigning(a, p)
		s.startZoneRefresh(a)
	case bgp.BGP_FSM_OPENSENT.String():
		s.closeUnsigned(a, p)
		s.closeDistant(a, p)
	}
}

// ConnectionRejected is the log message for a connection that lacks a configured protection. The field Reason has the
// details.
const ConnectionRejected = "connection rejected"

func (s *Sessions) logRejected(a netip.Addr, reason string) {
	s.log.Warn(ConnectionRejected, log.Fields{"Topic": "Peer", "Key": a.String(), "Reason": reason})
}
