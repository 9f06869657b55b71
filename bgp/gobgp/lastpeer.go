package gobgp

import (
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/bgp"
)

// A peer that crashed the speaker is held back only while another peer replaces it. One route can reach the node through
// all of its routers, and without any session it would lose all routes. While the speaker keeps crashing they stay.

// replaces reports whether a session with q keeps the node connected without one with p. Only a router replaces a router.
func replaces(q, p bgp.Peer) bool {
	return q.Addr != p.Addr && q.Workload == "" && (p.Mesh || !q.Mesh) && setOf(families(q.Addr)...)&setOf(families(p.Addr)...) != 0
}

// releaseLast ends the hold of each peer that crashed the speaker, and that no working peer replaces. It returns these
// peers. Pods stay held back, and so do peers that exceeded their prefix limit.
func (s suspects) releaseLast(peers []bgp.Peer, working func(bgp.Peer) bool, now time.Time) (released []netip.Addr) {
	for _, p := range peers {
		x := s[p.Addr]
		if x == nil || !x.crashed || !now.Before(x.until) || p.Workload != "" {
			continue
		}
		if !slices.ContainsFunc(peers, func(q bgp.Peer) bool {
			_, _, held := s.held(q.Addr, now)
			return replaces(q, p) && !held && working(q)
		}) {
			x.until = now
			released = append(released, p.Addr)
		}
	}
	return released
}

// releaseLastPeers applies releaseLast. While the peers return from a restart, one that had a session before counts as
// working. l.r.mu is held.
func (l *life) releaseLastPeers(want *bgp.Speaker, now time.Time) {
	returning := now.Before(l.stalls.deadline(l.started, l.r.pace.gate))
	working := func(q bgp.Peer) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.sessions[q.Addr].up() || returning && now.Before(l.r.grace[q.Addr])
	}
	for _, a := range l.r.suspects.releaseLast(want.Peers, working, now) {
		l.log.Warn("a peer that crashed the speaker is not held back, because no other peer replaces it", "peer", a.String())
	}
}
