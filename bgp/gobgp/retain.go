package gobgp

import (
	"net/netip"
	"reflect"
	"slices"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/internal/model"
)

// The routes of a restarting peer stay until its End-of-RIB or the end of its restart time (RFC 4724, section 4.2).
// In two cases the speaker does not have them, and the agent retains them in the kernel (I3):
//
//   - GoBGP takes every return to Idle for the end of the restart time (v3.37.0, server.handleFSMMessage,
//     nextStateIdle). One failed connection is enough: a daemon that listens before it has read its configuration,
//     or a collision, which GoBGP does not resolve. A collision can also end a session that was established for a
//     moment; that counts as a failed connection, too.
//   - The speaker has restarted itself, and a node of the mesh is not back yet.

// retainPoll is how often restarts are checked, while there are any.
const retainPoll = 100 * time.Millisecond

// collisionTime is how long a session without End-of-RIB can last and still be the loser of a connection collision
// (RFC 4271, section 6.8).
const collisionTime = 3 * time.Second

// mayCollide reports whether the end of the established session at this time would count as a collision.
func (l *life) mayCollide(s *session, now time.Time) bool {
	return s.eors == 0 && now.Before(l.stalls.deadline(s.since, collisionTime))
}

// peerConfig is what a peer's routes were accepted by. The agent cannot filter retained routes again, so a change
// removes them.
type peerConfig struct {
	bgp.Peer
	filters []model.BGPFilter
}

// configOf finds a peer in the desired state, which may be nil.
func configOf(want *bgp.Speaker, a netip.Addr) (c peerConfig, ok bool) {
	if want == nil {
		return c, false
	}
	i, ok := slices.BinarySearchFunc(want.Peers, a, func(p bgp.Peer, a netip.Addr) int { return p.Addr.Compare(a) })
	if !ok {
		return c, false
	}
	c.Peer = want.Peers[i]
	for _, f := range want.Filters {
		if slices.Contains(c.FilterNames(), f.Name) {
			c.filters = append(c.filters, f)
		}
	}
	return c, true
}

// peerRestart is a peer that is expected back.
type peerRestart struct {
	peer     peerConfig // when the restart began
	began    time.Time
	limit    time.Duration // the restart time
	lost     int           // session.lost at that time
	retained map[netip.Prefix]bool
}

// retention is the routes that the kernel keeps and the speaker does not. It belongs to emit.
type retention struct {
	restarts map[netip.Addr]*peerRestart
	byPrefix map[netip.Prefix]*peerRestart
	poll     <-chan time.Time // nil without restarts
}

func (r *retention) begin(p peerConfig, began time.Time, limit time.Duration, lost int) *peerRestart {
	if len(r.restarts) == 0 {
		*r = retention{map[netip.Addr]*peerRestart{}, map[netip.Prefix]*peerRestart{}, time.After(retainPoll)}
	}
	x := r.restarts[p.Addr]
	if x == nil || len(x.retained) == 0 {
		x = &peerRestart{peer: p, began: began, limit: limit, lost: lost, retained: map[netip.Prefix]bool{}}
		r.restarts[p.Addr] = x
	}
	return x
}

func (r *retention) add(x *peerRestart, p netip.Prefix) { x.retained[p], r.byPrefix[p] = true, x }

func (r *retention) remove(p netip.Prefix) {
	if x := r.byPrefix[p]; x != nil {
		delete(x.retained, p)
		delete(r.byPrefix, p)
	}
}

// retain removes from the changes the withdrawals of restarting peers' routes. A session that ends without graceful
// restart is not concerned: its withdrawals precede the event of its end.
func (l *life) retain(changes []change) []change {
	if len(l.retention.restarts) == 0 {
		return changes
	}
	return slices.DeleteFunc(changes, func(c change) bool {
		l.retention.remove(c.prefix)
		if len(c.hops) > 0 || c.local {
			return false
		}
		x := l.restartOf(c.path)
		if x != nil {
			l.retention.add(x, c.prefix)
		}
		return x != nil
	})
}

// restartOf returns the restart of the path's source; nil if that is not expected back, or has a session
// that is too old for a collision.
func (l *life) restartOf(p *api.Path) (x *peerRestart) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range l.sourcesOf(p) {
		y := l.retention.restarts[a]
		if s := l.sessions[a]; s.up() && (y == nil || !l.mayCollide(s, time.Now())) {
			return nil
		}
		if y != nil {
			x = y
		}
	}
	return x
}

// retainMesh adds to the table of a restarted speaker the kernel's routes to mesh nodes that have not sent theirs yet.
// Other peers are not waited for: a route through a router that is gone would hide a wider one through another.
func (l *life) retainMesh(table map[netip.Prefix]model.Route, now time.Time) {
	want := l.r.desired()
	if want == nil || l.r.cfg.Installed == nil {
		return
	}
	var installed map[netip.Addr][]netip.Prefix
	for _, p := range want.Peers {
		if !p.Mesh || l.peerSettled(p.Addr, now) {
			continue
		}
		if installed == nil {
			installed = l.r.cfg.Installed()
		}
		config, _ := configOf(want, p.Addr)
		x := l.retention.begin(config, l.started, p.RestartTime, l.sessionOf(p.Addr).lost)
		for _, prefix := range installed[p.Addr] {
			if _, learned := table[prefix]; !learned && !l.isLocal(prefix) {
				table[prefix] = model.Route{Prefix: prefix, NextHops: []model.NextHop{{Addr: p.Addr}}}
				l.retention.add(x, prefix)
			}
		}
	}
}

// expire ends the restarts that are over, and returns the withdrawals of the routes that were not announced again.
func (l *life) expire(now time.Time) (withdrawals []change) {
	want := l.r.desired()
	for a, x := range l.retention.restarts {
		if p, ok := configOf(want, a); ok && reflect.DeepEqual(p, x.peer) && !l.restartOver(x, now) {
			continue
		}
		if len(x.retained) > 0 {
			l.log.Info("stale routes of a peer removed", "peer", a.String(), "routes", len(x.retained))
		}
		for prefix := range x.retained {
			withdrawals = append(withdrawals, change{prefix: prefix})
			delete(l.retention.byPrefix, prefix)
		}
		delete(l.retention.restarts, a)
	}
	if len(l.retention.restarts) == 0 {
		l.retention = retention{}
	} else {
		l.retention.poll = time.After(retainPoll)
	}
	return withdrawals
}

// restartOver reports whether the peer has sent its routes, has run out of time, or has lost another session.
func (l *life) restartOver(x *peerRestart, now time.Time) bool {
	s := l.sessionOf(x.peer.Addr)
	if s.up() {
		return l.peerSettled(x.peer.Addr, now) || !now.Before(l.stalls.deadline(s.since, l.r.pace.stale))
	}
	if r := lastRefusal(l.inst, x.peer.Addr); s.collided && r.At.After(x.began) && !r.Sent && !isCollision(r) {
		return true // the short session ended for another reason
	}
	return s.dead || s.lost > x.lost || !now.Before(l.stalls.deadline(x.began, x.limit))
}

func isCollision(r child.Refusal) bool {
	return r.Code == packet.BGP_ERROR_CEASE && r.Subcode == packet.BGP_ERROR_SUB_CONNECTION_COLLISION_RESOLUTION
}

// sessionOf returns a copy of the peer's session, which is zero before the first event.
func (l *life) sessionOf(a netip.Addr) session {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.sessions[a]; s != nil {
		return *s
	}
	return session{}
}
