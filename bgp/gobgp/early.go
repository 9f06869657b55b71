package gobgp

import (
	"context"
	"errors"
	"net/netip"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc/metadata"

	"github.com/causeway-net/causeway/bgp/child"
)

// After a restart GoBGP defers all updates until its peers have sent End-of-RIB. Meanwhile the node's routes are stale at
// the peers, which delete them at a second restart (RFC 4724, section 4.2). This file advertises the node's own routes
// early, at the start of each session.

// deferralPoll is the interval at which the agent queries whether GoBGP still defers a peer's updates.
const deferralPoll = 250 * time.Millisecond

// earlyUpdate records the messages that a session has carried ahead of GoBGP's deferral.
type earlyUpdate struct {
	ownRoutes bool
	deferred  bool // GoBGP may still suppress the withdrawals of those routes
}

// advertiseEarly sends the node's own routes to each returning peer, once in a session. End-of-RIB follows at once
// unless the node re-advertises other routes to that peer.
func (l *life) advertiseEarly(ctx context.Context) error {
	var errs []error
	for a, p := range l.established() {
		l.mu.Lock()
		s := l.sessions[a]
		due := s.up() && l.returning[a] && !s.early.ownRoutes
		l.mu.Unlock()
		if !due {
			continue
		}
		complete := !l.passesOn(p)
		if !complete && p.AddPath {
			continue // path identifiers change in a restart, so an own route could replace another node's stale path
		}
		call := ctx
		if !complete {
			call = metadata.AppendToOutgoingContext(ctx, child.OwnRoutesKey, "1")
		}
		if err := l.softReset(call, a, api.ResetPeerRequest_OUT); err != nil {
			errs = append(errs, err)
			continue
		}
		l.mu.Lock()
		s.early = earlyUpdate{ownRoutes: true, deferred: true}
		if complete {
			l.endOfRIBAt = time.Now()
		}
		l.mu.Unlock()
	}
	return errors.Join(errs...)
}

// deferredSessions returns the sessions that have carried own routes, and whose updates GoBGP may still suppress. A route
// that is deleted now would never be withdrawn from those peers.
func (l *life) deferredSessions() map[netip.Addr]*session {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[netip.Addr]*session{}
	for a := range l.peers {
		if s := l.sessions[a]; s.up() && s.early.deferred {
			out[a] = s
		}
	}
	return out
}

// observeDeferral records the sessions whose deferral has ended. While a connected peer's End-of-RIB is missing, the
// deferral outlasts the restart gate by up to deferralTime. next is the time of the next query, or zero.
func (l *life) observeDeferral(ctx context.Context) (next time.Time, err error) {
	if l.choreo.gate != nil {
		return time.Time{}, nil
	}
	for a, s := range l.deferredSessions() {
		p, err := l.getPeer(ctx, a.String())
		if err != nil || p.GetGracefulRestart().GetLocalRestarting() {
			return time.Now().Add(deferralPoll), err
		}
		l.mu.Lock()
		s.early.deferred = false
		l.mu.Unlock()
	}
	return time.Time{}, nil
}
