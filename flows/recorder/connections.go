package recorder

import (
	"hash/maphash"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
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
	// continued is set unless the observation is of the first packet. began is that packet's time, or 0 if unknown.
	continued bool
	began     flows.Millis
}

func observe(p trace.Packet, at flows.Millis) observation {
	o := observation{packet: p, began: at}
	o.Source, o.Dest = p.Src, p.Dst
	o.Port.Protocol = p.Protocol
	o.First = at
	o.Owned = at
	o.Last = at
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
	forbidden      bool // policy denies the connection's packets
	cut            bool // it was open when a dump found it forbidden
}

// connections turns conntrack's events and dumps into observations. It keeps no state for a connection that begins and
// ends between two dumps, so its memory does not grow with the connection rate.
type connections struct {
	// record adds an observation, and reports whether such connections are recorded.
	record func(observation) bool
	// The previous agent has counted the connections that began before resumed. Events count those since subscribed.
	// The first dump counts those in between. Both are Unix times in nanoseconds.
	resumed, subscribed int64
	forbiddenMark       uint32
	establishedTimeout  flows.Millis // nf_conntrack_tcp_timeout_established

	midstream map[int64]struct{} // by eventID
	copies    map[int64]struct{} // by eventID; see unusedCopy
	tracked   map[uint64]tracked
	dump      uint16
	postponed bool                // the last dump had no room for a connection, whose packets count only when it ends
	lastDump  flows.Millis        // the start of the last finished dump; 0 before the first
	ended     map[uint64]struct{} // during the running dump, which may still list them; nil without one
}

// eventID identifies a connection in all events. A later connection between the same ports can have it too.
func eventID(f *conntrack.Flow, u *conntrack.Usage) int64 {
	return int64(u.ID)<<16 | int64(f.Source.Port())
}

func identify(f *conntrack.Flow, u *conntrack.Usage) uint64 {
	return maphash.Comparable(seed, [2]int64{eventID(f, u), u.Start})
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
	if f.Edited {
		if c.copies == nil || len(c.copies) >= maxTracked {
			c.copies = map[int64]struct{}{}
		}
		c.copies[eventID(f, &u)] = struct{}{}
		return
	}
	o := observeConnection(f, startOf(&u, now))
	if u.Open && f.Protocol == model.ProtocolTCP { // nf_conntrack_tcp_loose has picked it up
		if c.midstream == nil || len(c.midstream) >= maxTracked {
			c.midstream = map[int64]struct{}{}
		}
		c.midstream[eventID(f, &u)] = struct{}{}
		o.Midstream = 1
	} else {
		delete(c.midstream, eventID(f, &u))
		o.Started = 1
	}
	c.record(o)
}

// unusedCopy reports whether a program has created the entry, and no packet has used it. A live migration copies a
// machine's entries, whose start the source's node has counted.
func (c *connections) unusedCopy(f *conntrack.Flow, u *conntrack.Usage) bool {
	_, copied := c.copies[eventID(f, u)]
	return copied && u.Packets == [2]uint64{}
}

// destroyed handles a DESTROY event.
func (c *connections) destroyed(f *conntrack.Flow, u conntrack.Usage, now flows.Millis) {
	id := identify(f, &u)
	if c.ended != nil {
		c.ended[id] = struct{}{}
	}
	before, known := c.tracked[id]
	delete(c.tracked, id)
	defer delete(c.midstream, eventID(f, &u)) // increment still reads it
	defer delete(c.copies, eventID(f, &u))
	if c.unusedCopy(f, &u) {
		return
	}
	if !known && c.inherited(&u) {
		return // its packets would be counted twice
	}
	state := c.stateOf(f, &u, now)
	if known {
		state.owned = c.owned(f, &before, &state, false)
	} else {
		state.owned = max(startOf(&u, now), now-linger)
	}
	if state.owned < now-linger {
		return // the connection was idle, and its addresses may have other owners by now
	}
	o := c.increment(f, &u, &before, &state)
	o.Completed = 1
	o.closing = true
	if before.cut && state.forbidden {
		o.Denied = true
		o.Answered = false
	}
	c.record(o)
}

func (c *connections) stateOf(f *conntrack.Flow, u *conntrack.Usage, now flows.Millis) tracked {
	return tracked{
		packets:   u.Packets,
		bytes:     u.Bytes,
		owned:     startOf(u, now),
		expires:   uint32(now/1000) + u.Timeout,
		dump:      c.dump,
		answered:  u.Answered,
		forbidden: f.Mark&c.forbiddenMark != 0,
	}
}

// owned returns the last time at which both ends certainly had their addresses. The entry of a TCP connection can outlive
// a remote pod by days. A keepalive, and the reset from the address's next owner, therefore prove nothing.
func (c *connections) owned(f *conntrack.Flow, before, state *tracked, open bool) flows.Millis {
	exchanged := min(grown(before.packets[0], state.packets[0]), grown(before.packets[1], state.packets[1]))
	uncounted := state.packets[0] == 0
	alive := exchanged > 1 || open && (exchanged > 0 || uncounted || state.forbidden)
	newDatagrams := f.Protocol != model.ProtocolTCP && state.packets != before.packets
	if alive || newDatagrams {
		return max(before.owned, c.lastDump)
	}
	return before.owned
}

// inherited reports whether the previous agent may have counted packets of the connection.
func (c *connections) inherited(u *conntrack.Usage) bool {
	return u.Start < c.resumed && (u.Start != 0 || c.lastDump == 0)
}

func grown(from, to uint64) uint64 {
	if to < from { // conntrack -z has reset the counter
		return to
	}
	return to - from
}

// increment returns the growth of a connection's counters.
func (c *connections) increment(f *conntrack.Flow, u *conntrack.Usage, before, state *tracked) observation {
	o := observeConnection(f, state.owned)
	o.continued = true
	o.began = startOf(u, 0)
	o.Packets = grown(before.packets[0], u.Packets[0])
	o.ReplyPackets = grown(before.packets[1], u.Packets[1])
	o.Bytes = grown(before.bytes[0], u.Bytes[0])
	o.ReplyBytes = grown(before.bytes[1], u.Bytes[1])
	// Conntrack also counts the dropped packets of a connection that policy has cut.
	o.Denied = before.forbidden && state.forbidden && o.Packets+o.ReplyPackets > 0
	o.Answered = u.Answered && !o.Denied
	if o.Answered && !before.answered {
		o.Established = 1
	}
	if _, ok := c.midstream[eventID(f, u)]; ok || f.Midstream { // the entry may be older than the recording
		o.Midstream = 1
	}
	return o
}
