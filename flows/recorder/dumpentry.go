package recorder

import (
	"maps"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
)

// This file has the methods of connections for a dump of the conntrack table.

// dumpEntry describes a connection in a dump.
type dumpEntry struct {
	now    flows.Millis
	known  bool // the previous dump had it
	open   bool
	room   bool // the connection is tracked, or can be
	missed bool // it began between two sessions, so no event has counted its start
	active bool // it had packets since that dump; for a new one: it is in use
}

func (c *connections) beginDump() {
	c.dump++
	c.ended = map[uint64]struct{}{}
	c.postponed = false
}

// dumped handles an entry of a dump.
func (c *connections) dumped(f *conntrack.Flow, u conntrack.Usage, now flows.Millis) {
	id := identify(f, &u)
	if _, ended := c.ended[id]; ended || c.unusedCopy(f, &u) {
		return
	}
	before, known := c.tracked[id]
	e := c.classify(f, &u, now, known)
	if !e.room {
		c.postponed = true
	}
	state := c.stateOf(f, &u, now)
	state.cut = state.forbidden && (e.open || before.cut)
	e.active = c.setBaseline(f, &u, &before, &state, e)
	c.recordWithoutPackets(f, &u, &before, &state, e)

	// A cut connection without counters has no allowed packets.
	cutWithoutCounters := state.forbidden && state.packets[0] == 0
	if e.active && !cutWithoutCounters && state.owned >= now-linger {
		wanted := c.recordIncrement(f, &u, &before, &state, e)
		if !wanted && !known {
			return // the room is for recorded connections
		}
	}
	if e.room {
		c.tracked[id] = state
	}
}

// classify returns a dumpEntry without the field active.
func (c *connections) classify(f *conntrack.Flow, u *conntrack.Usage, now flows.Millis, known bool) dumpEntry {
	e := dumpEntry{now: now, known: known, open: u.Open}
	if !e.open && f.Protocol != model.ProtocolTCP {
		e.open = u.Start == 0 || now-startOf(u, now) > longDatagrams
	}
	limit := maxTrackedShort
	if e.open {
		limit = maxTracked
	}
	e.room = known || len(c.tracked) < limit
	if !known && c.lastDump == 0 {
		e.missed = c.resumed <= u.Start && u.Start < c.subscribed
	}
	return e
}

// setBaseline sets state.owned, and sets before to state if the counters must not be added now. It returns the value of
// dumpEntry.active.
func (c *connections) setBaseline(f *conntrack.Flow, u *conntrack.Usage, before, state *tracked, e dumpEntry) (active bool) {
	switch {
	case e.known && state.idleSince(before):
		state.owned = before.owned
		state.expires = before.expires
		return false
	case e.known:
		state.owned = c.owned(f, before, state, e.open)
	case c.inherited(u) || !e.room && !e.missed:
		// The counters are not added now. The connection only appears, if it is in use.
		*before = *state
		state.owned = e.now
		if u.Open && !f.Offloaded { // each packet restarts the timeout, so its used part is the idle time
			state.owned -= max(c.establishedTimeout-flows.Millis(u.Timeout)*1000, 0)
		}
		return e.open && !state.forbidden
	case !e.room: // only the missed start counts now; the packets count at the end
		*before = *state
	case e.open:
		state.owned = max(state.owned, c.lastDump)
	}
	return true
}

// recordIncrement records the packets since before, and reports whether such connections are recorded.
func (c *connections) recordIncrement(f *conntrack.Flow, u *conntrack.Usage, before, state *tracked, e dumpEntry) bool {
	o := c.increment(f, u, before, state)
	// The allowed part of a connection ends when policy cuts it.
	o.closing = !e.open || state.forbidden && !o.Denied
	if !o.closing {
		o.Last = max(e.now, o.Last)
	}
	if e.missed {
		o.Started = 1
	}
	return c.record(o)
}

// recordWithoutPackets records the open connections that their counters do not show: one that policy has cut, and an
// idle one from before the recording.
func (c *connections) recordWithoutPackets(f *conntrack.Flow, u *conntrack.Usage, before, state *tracked, e dumpEntry) {
	idle := state.owned < e.now-linger
	var denied bool
	switch {
	case !e.open:
		return
	case state.forbidden && (!e.known || !before.forbidden):
		denied = true
	case state.forbidden && e.active && state.packets[0] == 0: // it has no counters, and its timeout was refreshed
		denied = true
	case !e.known && idle && u.Open:
	default:
		return
	}
	o := observeConnection(f, e.now)
	o.continued = true
	o.began = startOf(u, 0)
	o.Idle = idle
	o.Denied = denied
	o.Answered = !denied
	if f.Midstream {
		o.Midstream = 1
	}
	c.record(o)
}

func (t *tracked) idleSince(before *tracked) bool {
	const rounding = 2 // seconds
	if t.packets[0] == 0 {
		return max(t.expires, before.expires)-min(t.expires, before.expires) <= rounding
	}
	return t.packets == before.packets
}

// endDump forgets the connections whose DESTROY event was lost. A dump of a changing table can skip an entry, so a
// connection must be absent twice.
func (c *connections) endDump(began flows.Millis, complete bool) {
	c.ended = nil
	c.lastDump = began
	if complete {
		maps.DeleteFunc(c.tracked, func(_ uint64, t tracked) bool { return c.dump-t.dump >= 2 })
	}
}
