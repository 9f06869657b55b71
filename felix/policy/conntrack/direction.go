package conntrack

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/listener"
)

// Conntrack takes the sender of the first packet that it sees for the client. An entry is therefore reversed if its
// connection is older than the tracking or a flush, and the server sends first. This file finds the real direction.

const (
	// firstEphemeral begins Linux's default ip_local_port_range. The range of RFC 6335 is above it.
	firstEphemeral = 32768
	// probeBudget limits the time that one round spends on SYNs to pods.
	probeBudget = time.Second
	// tcpSACKPermitted is IP_CT_TCP_FLAG_SACK_PERM.
	tcpSACKPermitted = 0x02
)

// Listeners finds the servers of this node. Table implements it.
type Listeners interface {
	// Sockets returns the host's listening TCP sockets, or its unconnected UDP sockets.
	Sockets(protocol uint8) ([]listener.Socket, error)
	// Listens reports whether a local pod accepts a SYN.
	Listens(ctx context.Context, to netip.AddrPort) (bool, error)
}

// Sockets implements Listeners.
func (t *Table) Sockets(protocol uint8) (sockets []listener.Socket, err error) {
	err = t.in(func() error {
		sockets, err = listener.Sockets(protocol)
		return err
	})
	return sockets, err
}

// Listens implements Listeners.
func (t *Table) Listens(ctx context.Context, to netip.AddrPort) (open bool, err error) {
	err = t.in(func() error {
		open, err = listener.Listens(ctx, to)
		return err
	})
	return open, err
}

// direction is a set of the directions in which a connection may have been opened.
type direction uint8

const (
	asTracked direction = 1 << iota
	reversed
	unknown = asTracked | reversed
)

// entryID identifies an entry across rounds.
type entryID struct {
	id                  uint32
	source, destination netip.AddrPort
}

func (f *Flow) entryID() entryID { return entryID{f.id, f.Source, f.Destination} }

// pickedUp reports whether CTA_PROTOINFO describes a TCP connection whose handshake conntrack has not seen. tcp_new in
// nf_conntrack_proto_tcp.c sets SACK_PERM and BE_LIBERAL for both ends of such an entry. A flowtable and the Editor also
// set BE_LIBERAL, but their entries have WINDOW_SCALE, which packets set only in a handshake.
func pickedUp(protoInfo []byte) bool {
	const loose = tcpSACKPermitted | tcpLiberal
	_, orig, reply := tcpInfo(protoInfo)
	return orig&reply&loose == loose && (orig|reply)&tcpWindowScale == 0
}

func ephemeral(end netip.AddrPort) bool { return end.Port() >= firstEphemeral }

// byPorts returns the direction that the port numbers suggest.
func byPorts(f *Flow) direction {
	switch {
	case ephemeral(f.Source) == ephemeral(f.Destination):
		return unknown
	case ephemeral(f.Source):
		return asTracked
	}
	return reversed
}

// mayBeReversed reports whether an entry's direction needs a check.
func (r *round) mayBeReversed(f *Flow) bool {
	if f.First != f.Destination || f.ReplyTo != f.Source || f.oneWay() {
		return false // no connection survives a NAT that begins in the wrong direction
	}
	if f.Protocol == unix.IPPROTO_UDP { // no entry of UDP is marked as picked up, so only a socket is evidence
		_, toHost := r.own[f.Destination.Addr()]
		return toHost && byPorts(f) == reversed
	}
	if f.Offloaded { // the kernel omits the TCP flags
		return r.c.directions[f.entryID()] != 0
	}
	return f.Midstream
}

// verdictOf evaluates a flow in the direction in which it was opened. If that is unknown, both must be allowed (I2).
func (r *round) verdictOf(f *Flow) Verdict {
	tracked := r.evaluate(f)
	if !r.mayBeReversed(f) {
		return tracked
	}
	opposite := r.evaluate(&Flow{Protocol: f.Protocol, Source: f.Destination, ReplyTo: f.Destination, Destination: f.Source, First: f.Source})
	if tracked == opposite {
		return tracked
	}
	switch d := r.direction(f); {
	case d == asTracked:
		return tracked
	case d == reversed:
		return opposite
	case tracked == Cut || opposite == Cut:
		return Cut
	}
	return Leave
}

// direction returns the direction of a flow for which mayBeReversed is true. A result from the local ends of a TCP
// connection is kept, so a listener that opens or closes later does not change it.
func (r *round) direction(f *Flow) direction {
	if f.Protocol == unix.IPPROTO_UDP {
		if unconnected, ok := r.hostListens(f.Protocol, f.Destination); ok && !unconnected {
			return reversed
		}
		return asTracked
	}
	d := r.c.directions[f.entryID()]
	if d == 0 {
		bySource, sourceOK := r.byEnd(f.Source, f.Destination, asTracked)
		byDestination, destinationOK := r.byEnd(f.Destination, f.Source, reversed)
		d = bySource | byDestination
		if !sourceOK || !destinationOK {
			return d | asTracked | byPorts(f) // port numbers alone never reverse the entry of a local end
		}
		r.progress = true
	}
	if d == 0 { // the host only forwards the connection
		d = byPorts(f)
	}
	r.directions[f.entryID()] = d
	return d
}

// byEnd returns the direction according to one end of a TCP connection, or 0 if that end is not on this node. asClient
// is the direction in which it is the client. ok is false if its listeners are unknown.
func (r *round) byEnd(end, peer netip.AddrPort, asClient direction) (d direction, ok bool) {
	_, host := r.own[end.Addr()]
	var listens bool
	switch {
	case r.c.cfg.IsPod != nil && r.c.cfg.IsPod(end.Addr()):
		listens, ok = r.podListens(end)
		if listens && !ephemeral(peer) { // a pod can listen on the source port of its own connection
			return unknown, true
		}
	case host:
		listens, ok = r.hostListens(unix.IPPROTO_TCP, end)
	default:
		return 0, true
	}
	switch {
	case !ok:
		return 0, false
	case listens:
		return unknown &^ asClient, true
	case !ephemeral(end) && ephemeral(peer): // probably a server that has closed its listener
		return unknown, true
	}
	return asClient, true
}

// hostListens reports whether a socket of the host waits for clients at end. It reads the sockets once in a round.
func (r *round) hostListens(protocol uint8, end netip.AddrPort) (listens, ok bool) {
	sockets, read := r.sockets[protocol]
	if !read {
		var err error
		if sockets, err = r.c.cfg.Listeners.Sockets(protocol); err != nil {
			r.c.cfg.Log.Debug("cannot find the direction of the host's connections", "error", err)
			return false, false
		}
		r.sockets[protocol] = sockets
	}
	return slices.ContainsFunc(sockets, func(s listener.Socket) bool { return s.Port() == end.Port() && s.Accepts(end.Addr()) }), true
}

// podListens probes a pod's port. A pod's sockets cannot be listed on every kernel, and never in a virtual machine.
func (r *round) podListens(end netip.AddrPort) (listens, ok bool) {
	if listens, ok = r.probed[end]; ok || r.silent[end.Addr()] {
		return listens, ok
	}
	if r.probing > probeBudget {
		r.unfinished = true
		return false, false
	}
	began := time.Now()
	listens, err := r.c.cfg.Listeners.Listens(r.ctx, end)
	r.probing += time.Since(began)
	if err != nil {
		r.c.cfg.Log.Debug("cannot find the direction of a pod's connections", "port", end, "error", err)
		r.silent[end.Addr()] = true
		return false, false
	}
	r.probed[end] = listens
	return listens, true
}
