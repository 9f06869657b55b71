package recorder

import (
	"hash/maphash"
	"maps"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/felix/conntrack"
	"github.com/causeway-net/causeway/felix/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// A dump remembers the counters of at most maxTracked connections. It adds closed and short ones only below
	// maxTrackedShort. All others are counted when they end.
	maxTracked      = 56_000
	maxTrackedShort = 7000
	// longDatagrams is the age from which a flow other than TCP counts as open. A single exchange expires after 30 s.
	longDatagrams flows.Millis = 35_000
)

// observation is an increment of one row. Key lacks the local identities and the verdict.
type observation struct {
	flows.Row
	packet  trace.Packet
	closing bool // the connection is no longer open
}

func observe(p trace.Packet, at flows.Millis) observation {
	o := observation{packet: p}
	o.Source, o.Dest, o.Port.Protocol, o.First, o.Owned, o.Last = p.Src, p.Dst, p.Protocol, at, at, at
	if o.Port.ICMP() {
		o.Port.Number = uint16(p.ICMPType)<<8 | uint16(p.ICMPCode)
	} else if trace.HasPorts(p.Protocol) {
		o.Port.Number = p.DstPort
	}
	if p.FirstDst.IsValid() {
		o.Service = netip.AddrPortFrom(p.FirstDst, p.FirstDstPort)
	}
	return o
}

func observeConnection(f *conntrack.Flow, at flows.Millis) observation {
	o := observe(f.Packet(), at)
	o.SNAT = f.ReplyTo.Addr() != f.Source.Addr()
	return o
}

// tracked is the part of a connection that dumps have counted.
type tracked struct {
	packets, bytes [2]uint64
	owned          flows.Millis // the last Row.Owned
	expires        uint32       // Unix time; it shows the activity of a connection without counters
	dump           uint16       // the last dump that had the connection
	answered       bool
}

// connections turns conntrack's events and dumps into observations. It keeps no state for a connection that begins and
// ends between two dumps, so its memory does not grow with the connection rate.
type connections struct {
	// record adds an observation, and reports whether such connections are recorded.
	record func(observation) bool
	// The previous agent has counted the connections that began before resumed. Events count those since subscribed.
	// The first dump counts those in between. Both are Unix times in nanoseconds.
	resumed, subscribed int64

	tracked  map[uint64]tracked
	dump     uint16
	lastDump flows.Millis        // the start of the last finished dump; 0 before the first
	ended    map[uint64]struct{} // during the running dump, which may still list them; nil without one
}

func identify(f *conntrack.Flow, u *conntrack.Usage) uint64 {
	return maphash.Comparable(seed, [2]int64{int64(u.ID)<<16 | int64(f.Source.Port()), u.Start})
}

// startOf returns the start of a connection, or now if it is unknown.
func startOf(u *conntrack.Usage, now flows.Millis) flows.Millis {
	if u.Start == 0 {
		return now
	}
	return flows.Millis(u.Start / int64(time.Millisecond))
}

// started handles a NEW event.
func (c *connections) started(f *conntrack.Flow, u conntrack.Usage, now flows.Millis) {
	o := observeConnection(f, startOf(&u, now))
	if u.Open && f.Protocol == model.ProtocolTCP { // nf_conntrack_tcp_loose has picked it up
		o.Midstream = 1
	} else {
		o.Started = 1
	}
	c.record(o)
}

// destroyed handles a DESTROY event.
func (c *connections) destroyed(f *conntrack.Flow, u conntrack.Usage, now flows.Millis) {
	id := identify(f, &u)
	if c.ended != nil {
		c.ended[id] = struct{}{}
	}
	before, known := c.tracked[id]
	delete(c.tracked, id)
	if !known && c.inherited(&u) {
		return
	}
	owned := max(startOf(&u, now), now-linger)
	if known && u.Packets == before.packets {
		if owned = before.owned; owned < now-linger {
			return // the entry of an idle connection has expired, and its addresses may have other owners
		}
	} else if known {
		owned = max(before.owned, c.lastDump)
	}
	o := increment(f, &u, &before, owned)
	o.Completed, o.closing = 1, true
	c.record(o)
}

// inherited reports whether the previous agent may have counted packets of the connection.
func (c *connections) inherited(u *conntrack.Usage) bool {
	return u.Start < c.resumed && (u.Start != 0 || c.lastDump == 0)
}

// increment returns the growth of a connection's counters.
func increment(f *conntrack.Flow, u *conntrack.Usage, before *tracked, owned flows.Millis) observation {
	grown := func(from, to uint64) uint64 {
		if to < from { // conntrack -z has reset the counter
			return to
		}
		return to - from
	}
	o := observeConnection(f, owned)
	o.Packets, o.ReplyPackets = grown(before.packets[0], u.Packets[0]), grown(before.packets[1], u.Packets[1])
	o.Bytes, o.ReplyBytes = grown(before.bytes[0], u.Bytes[0]), grown(before.bytes[1], u.Bytes[1])
	if o.Answered = u.Answered; u.Answered && !before.answered {
		o.Established = 1
	}
	return o
}

func (c *connections) beginDump() {
	c.dump++
	c.ended = map[uint64]struct{}{}
}

// dumped handles an entry of a dump.
func (c *connections) dumped(f *conntrack.Flow, u conntrack.Usage, now flows.Millis) {
	id := identify(f, &u)
	if _, ended := c.ended[id]; ended {
		return
	}
	start := startOf(&u, now)
	open := u.Open || f.Protocol != model.ProtocolTCP && (u.Start == 0 || now-start > longDatagrams)
	// Packets have passed since the last dump, so both ends still had their addresses then.
	state := tracked{u.Packets, u.Bytes, max(start, c.lastDump), uint32(now/1000) + u.Timeout, c.dump, u.Answered}
	before, known := c.tracked[id]
	room := known || len(c.tracked) < maxTrackedShort || open && len(c.tracked) < maxTracked
	missed := !known && c.lastDump == 0 && u.Start >= c.resumed && u.Start < c.subscribed
	switch {
	case known && state.idleSince(&before):
		before.dump = c.dump
		c.tracked[id] = before
		return
	case !known && c.inherited(&u):
		before, state.owned = state, now
		if !open {
			if room && u.Start == 0 { // without a timestamp, only this entry marks the connection as counted
				c.tracked[id] = tracked{packets: u.Packets, bytes: u.Bytes, expires: state.expires, dump: c.dump, answered: u.Answered}
			}
			return
		}
	case !room && !open && !missed:
		return
	case !room:
		before = state
	case !known && !open:
		state.owned = start
	}
	o := increment(f, &u, &before, state.owned)
	if o.closing = !open; open {
		o.Last = max(now, o.Last)
	}
	if missed {
		o.Started = 1
	}
	if c.record(o) && room {
		c.tracked[id] = state
	}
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
	c.ended, c.lastDump = nil, began
	if complete {
		maps.DeleteFunc(c.tracked, func(_ uint64, t tracked) bool { return c.dump-t.dump >= 2 })
	}
}
