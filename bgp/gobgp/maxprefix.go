package gobgp

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// This file enforces the max-prefix limit (bgp.Peer.MaxPrefixes). Without it, a ToR that leaks a full Internet table
// would exhaust the node's memory. When a peer exceeds the limit, GoBGP closes the session (RFC 4486, Cease subcode 1)
// and leaves the peer disabled. The agent then deletes the peer and holds it back, as it does with a peer that crashed
// the speaker. The peer is retried later, and the status shows the reason meanwhile.

// firstMaxPrefixHold is how long a peer is held back after it first exceeds the limit. The time doubles with each
// repetition, up to maxHold.
const firstMaxPrefixHold = 5 * time.Minute

// A peer without a configured AS number must be an eBGP peer. If it turns out to be in this node's AS, it is held back
// too, because the result would be an iBGP session that was never configured.

// unexpectedIBGPHold is how long a peer is held back after it established an unexpected iBGP session.
const unexpectedIBGPHold = 30 * time.Second

// unexpectedIBGP reports whether a peer without a configured AS number has established an iBGP session.
func unexpectedIBGP(p *api.Peer) bool {
	return p.GetConf().GetPeerAsn() == 0 && p.GetState().GetSessionState() == api.PeerState_ESTABLISHED && p.GetState().GetPeerAsn() == p.GetConf().GetLocalAsn()
}

// overMaxPrefix reports whether GoBGP has disabled the peer for exceeding its prefix limit.
func overMaxPrefix(p *api.Peer) bool { return p.GetState().GetAdminState() == api.PeerState_PFX_CT }

// holdForMaxPrefix records that the peer exceeded its prefix limit, and returns the time until which it is held back.
func (s suspects) holdForMaxPrefix(a netip.Addr, at time.Time, limit uint32) time.Time {
	x := s.entry(a, at)
	x.maxPrefixHits++
	x.limit = limit
	reason := fmt.Sprintf("prefix limit exceeded: the peer advertised more than %d routes; filter them at the peer, or raise the BGPPeer's annotation max-prefixes", limit)
	hold := reconcile.Backoff(x.maxPrefixHits, firstMaxPrefixHold, maxHold)
	x.died, x.returned, x.until, x.reason = at, time.Time{}, at.Add(hold), reason
	return x.until
}

// limitChanged releases a peer that is held back for a prefix limit, if limit is higher or 0 (none).
func (s suspects) limitChanged(a netip.Addr, limit uint32) {
	if x := s[a]; x != nil && x.limit != 0 && (limit == 0 || limit > x.limit) {
		x.limit, x.maxPrefixHits, x.until = 0, 0, time.Time{}
	}
}

// entry returns the peer's record for a new hold. It creates one if there is none, or if the old one has expired.
func (s suspects) entry(a netip.Addr, at time.Time) *suspect {
	s.forget(at)
	x := s[a]
	if x == nil {
		x = &suspect{}
		s[a] = x
	}
	x.crashed = false
	return x
}

// holdForIBGP records that the peer is unexpectedly in this node's AS, and returns the time until which it is held
// back.
func (s suspects) holdForIBGP(a netip.Addr, at time.Time, asn uint32) time.Time {
	x := s.entry(a, at)
	x.died, x.returned, x.until = at, time.Time{}, at.Add(unexpectedIBGPHold)
	x.limit = 0
	x.reason = fmt.Sprintf("the peer is in this node's own AS %d; to allow iBGP, set asNumber in its BGPPeer", asn)
	return x.until
}

// enforceMaxPrefix deletes and holds back the peers that exceeded their prefix limit. It does the same for peers with
// an unexpected iBGP session.
func (l *life) enforceMaxPrefix(ctx context.Context, now time.Time) error {
	var peers []netip.Addr
	internal := map[netip.Addr]bool{}
	l.mu.Lock()
	for a, s := range l.sessions {
		if _, ours := l.peers[a]; ours && (s.overMaxPrefix || s.internal) {
			peers = append(peers, a)
			internal[a] = s.internal
		}
	}
	l.mu.Unlock()
	var errs []error
	for _, a := range peers {
		p := l.peers[a]
		if err := l.deletePeer(ctx, a.String()); err != nil {
			errs = append(errs, fmt.Errorf("peer %s: delete: %w", a, err))
			continue
		}
		delete(l.peers, a)
		l.forgetSession(a)
		l.r.mu.Lock()
		if internal[a] {
			until := l.r.suspects.holdForIBGP(a, now, p.LocalASN)
			l.r.mu.Unlock()
			l.log.Error("expected an eBGP peer, but it is in this node's AS; session closed and the peer held back", "peer", a.String(), "asn", p.LocalASN, "heldBackUntil", until.Format(time.RFC3339))
			l.r.changed()
			continue
		}
		until := l.r.suspects.holdForMaxPrefix(a, now, p.MaxPrefixes)
		l.r.mu.Unlock()
		l.log.Error("prefix limit (max-prefixes) exceeded; session closed, the peer's routes removed and the peer held back", "peer", a.String(), "limit", p.MaxPrefixes, "heldBackUntil", until.Format(time.RFC3339))
		l.r.changed()
	}
	return errors.Join(errs...)
}
