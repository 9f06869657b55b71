package overlay

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/felix/routing/tunnel/probe"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// A node whose agent is down or stalled keeps its devices and routes. The handshake therefore
// delays two steps of a change until the other node has confirmed them:
//
//   - Routes to a node move to a new tunnel when that node reports probe.Active.
//   - A device is removed when every node reports probe.Drained or probe.Absent.
//
// If a node does not reply within Config.Timeout, the change proceeds without it.

// Probes exchanges the state of tunnels with other nodes. probe.Prober implements it.
type Probes interface {
	Listen(model.Tunnel, func(probe.Message)) error
	Send(context.Context, probe.Endpoint, []probe.Message) error
	Close(model.Tunnel)
}

const (
	// queryInterval is the time between two queries to one node. Linux sends one ICMP error per
	// second to each address (net.ipv4.icmp_ratelimit).
	queryInterval = time.Second
	// absentFor is how long an ICMP error marks a node's device as absent. The state must expire, because an older
	// release creates its device without sending a probe.
	absentFor = 5 * time.Second
	// firstReportWait is how long a restarted agent waits for the replies and ICMP errors to its first query.
	firstReportWait = 3 * time.Second
)

// handshake is the state of one tunnel's handshake with all other nodes.
type handshake struct {
	open    bool      // the probe listener is running
	wanted  bool      // a pool needs the tunnel
	since   time.Time // when open or wanted changed
	greeted bool      // every node has been queried after since
	queried time.Time // time of the last round of queries
	failure string    // the last error that was logged
	peers   map[netip.Addr]report
	replies map[netip.Addr]bool // nodes whose query this node has not replied to yet

	// previous is the overlay from before a pool needed the tunnel. It is nil after the host boots.
	previous *dataplane.Overlay
	// strict means that a node that has not replied is assumed to have no device. It is set only for a change that this
	// agent observed. After a restart, the other node may have been using the tunnel for a long time.
	strict bool
	// firstReports is the deadline for the first reports after a restart.
	firstReports time.Time
}

// report is the last state that a node reported.
type report struct {
	state probe.State
	at    time.Time
}

// deferred holds the nodes that cannot receive on a new tunnel yet. It maps each node's address to the old overlay,
// which routes to that node still use.
type deferred map[netip.Addr]*dataplane.Overlay

// received is a message that the loop has not processed yet.
type received struct {
	tunnel model.Tunnel
	probe.Message
}

// maxInbox limits the number of messages queued for the loop. Dropping is safe, because senders retry their queries.
const maxInbox = 1 << 15

// listen receives probes on each existing device, and restarts the handshake of a tunnel that
// was switched on or off.
func (o *Overlay) listen(in input, wants tunnels) {
	if o.cfg.Probes == nil {
		return
	}
	n := &o.now
	for t := range model.Tunnel(model.Tunnels) {
		h := &n.handshakes[t]
		if local, _, _ := in.want.Underlay(t); !n.have[t] || n.held[t] || !local.IsValid() {
			o.cfg.Probes.Close(t)
			*h = handshake{}
			continue
		}
		err := o.cfg.Probes.Listen(t, func(m probe.Message) {
			o.mu.Lock()
			defer o.mu.Unlock()
			if len(o.inbox) < maxInbox {
				o.inbox = append(o.inbox, received{t, m})
			}
			o.loop.Poke()
		})
		if err != nil {
			o.probeFailed(h, err)
			continue
		}
		if h.open && h.wanted == wants[t] {
			continue
		}
		*h = handshake{open: true, wanted: wants[t], since: time.Now(), peers: map[netip.Addr]report{}, replies: map[netip.Addr]bool{}}
		switch {
		case !wants[t]:
		case n.whole != nil:
			h.previous, h.strict = n.whole, !slices.Contains(n.whole.Wants(), t)
		case o.cfg.Restarted:
			h.previous = dataplane.PreviousOverlay(in.snap, o.cfg.Node, n.have.without(wants))
			h.firstReports = time.Now().Add(firstReportWait)
		}
	}
}

func (o *Overlay) probeFailed(h *handshake, err error) {
	if h.failure != err.Error() {
		h.failure = err.Error()
		o.log.Warn("cannot probe other nodes; a change of encapsulation may lose packets", "error", err)
	}
}

// receive records the messages of known nodes.
func (o *Overlay) receive(want *dataplane.Overlay) {
	o.mu.Lock()
	inbox := o.inbox
	o.inbox = nil
	o.mu.Unlock()
	for _, m := range inbox {
		if h := &o.now.handshakes[m.tunnel]; h.open && want.IsNode(m.Peer) {
			h.peers[m.Peer] = report{m.State, time.Now()}
			if m.Query {
				h.replies[m.Peer] = true
			}
		}
	}
}

// awaitsFirstReports reports whether a restarted agent is still waiting to learn which nodes lack a device.
func (o *Overlay) awaitsFirstReports(want *dataplane.Overlay) bool {
	for t := range model.Tunnel(model.Tunnels) {
		h := &o.now.handshakes[t]
		silent := func(p model.TunnelPeer) bool { return h.peers[p.Underlay].state == 0 }
		if time.Now().Before(h.firstReports) && slices.ContainsFunc(want.Remotes(t), silent) && o.soon(h.firstReports) {
			return true
		}
	}
	return false
}

// deferrals returns the nodes whose routes must not move to a wanted tunnel yet.
func (o *Overlay) deferrals(want *dataplane.Overlay) deferred {
	n, out := &o.now, deferred{}
	for t := range model.Tunnel(model.Tunnels) {
		h := &n.handshakes[t]
		if h.previous == nil {
			continue
		}
		for _, p := range want.Remotes(t) {
			r := h.peers[p.Underlay]
			absent := r.state == probe.Absent && time.Since(r.at) < absentFor
			// If this agent created the device, no route has used the tunnel yet. A node that reports that it is not
			// ready then delays the change, also after a restart.
			notReady := !n.inherited[t] && (r.state == probe.Draining || r.state == probe.Drained)
			strict := h.strict || n.unmoved[p.Underlay]
			unconfirmed := (strict && r.state != probe.Active || notReady) && time.Since(h.since) < o.cfg.Timeout && h.previous.IsNode(p.Underlay)
			previous := cmp.Or(n.deferred[p.Underlay], h.previous)
			if (absent || unconfirmed) && !o.oldDeviceGone(previous, t, p.Underlay) {
				out[p.Underlay] = previous
			}
		}
		// The handshake is complete. A later ICMP error indicates a fault on the other node, and must not change
		// routes.
		if !out.hasFamily(t) && want.Whole() && time.Since(h.since) > absentFor {
			h.previous = nil
		}
	}
	return out
}

// oldDeviceGone reports whether either node has removed the device that t replaces, as an older
// release does without replying. The previous path then no longer works.
func (o *Overlay) oldDeviceGone(previous *dataplane.Overlay, t model.Tunnel, peer netip.Addr) bool {
	return slices.ContainsFunc(previous.Wants(), func(old model.Tunnel) bool {
		return old != t && old.Is4() == t.Is4() && (!o.now.have[old] || o.now.handshakes[old].peers[peer].state == probe.Absent)
	})
}

func (d deferred) hasFamily(t model.Tunnel) bool {
	for a := range d {
		if a.Is4() == t.Is4() {
			return true
		}
	}
	return false
}

// via wraps next, so that learned routes to deferred nodes keep their previous path. Routes in a new pool have no
// previous path, and use next.
func (d deferred) via(next func(netip.Prefix, model.NextHop) model.NextHop) func(netip.Prefix, model.NextHop) model.NextHop {
	if len(d) == 0 {
		return next
	}
	return func(p netip.Prefix, h model.NextHop) model.NextHop {
		if previous := d[h.Addr.Unmap()]; previous != nil {
			if _, _, known := previous.Asks(p); known {
				return previous.Via(p, h)
			}
		}
		return next(p, h)
	}
}

// routes replaces each block route through a tunnel to a deferred node by the previous route. If
// there was none, it omits the route, and the learned route applies.
func (d deferred) routes(want *dataplane.Overlay, routes []model.Route) []model.Route {
	if len(d) == 0 {
		return routes
	}
	byHop := map[model.NextHop]*dataplane.Overlay{}
	for _, t := range want.Wants() {
		for _, p := range want.Remotes(t) {
			byHop[model.NextHop{Addr: p.Addr, Device: t.Device(), OnLink: true}] = d[p.Underlay]
		}
	}
	var out []model.Route
	for _, r := range routes {
		previous := byHop[r.NextHops[0]]
		if previous == nil {
			out = append(out, r)
		} else if _, _, known := previous.Asks(r.Prefix); !known {
			out = append(out, r)
		}
	}
	seen := map[*dataplane.Overlay]bool{}
	for _, previous := range d {
		if !seen[previous] {
			seen[previous] = true
			out = append(out, d.blockRoutes(previous)...)
		}
	}
	return firstPerPrefix(out)
}

// blockRoutes returns the routes in previous that lead to the nodes deferred to that overlay.
func (d deferred) blockRoutes(previous *dataplane.Overlay) (out []model.Route) {
	hops := map[netip.Addr]bool{}
	for _, t := range previous.Wants() {
		for _, p := range previous.Remotes(t) {
			if d[p.Underlay] == previous {
				hops[p.Addr], hops[p.Underlay] = true, true
			}
		}
	}
	for _, r := range previous.Routes() {
		if hops[r.NextHops[0].Addr] {
			out = append(out, r)
		}
	}
	return out
}

// senders returns the nodes that may still send through the unwanted tunnel t, or that this
// node still sends to.
func (o *Overlay) senders(want *dataplane.Overlay, t model.Tunnel) (out []model.TunnelPeer) {
	h := &o.now.handshakes[t]
	if !h.open {
		return nil
	}
	for _, p := range want.Remotes(t) {
		r, replied := h.peers[p.Underlay]
		if !replied {
			r.at = h.since
		}
		mayStillSend := r.state != probe.Drained && r.state != probe.Absent && time.Since(r.at) < o.cfg.Timeout
		if mayStillSend || o.uses(t, p.Underlay) {
			out = append(out, p)
		}
	}
	return out
}

// uses reports whether routes to a deferred node use the unwanted tunnel t.
func (o *Overlay) uses(t model.Tunnel, peer netip.Addr) bool {
	previous := o.now.deferred[peer]
	return previous != nil && slices.Contains(previous.Wants(), t)
}

// send replies to queries, and queries the nodes whose confirmation is pending. moved means that the kernel has no
// route through an unwanted tunnel, except to deferred nodes.
func (o *Overlay) send(ctx context.Context, want *dataplane.Overlay, moved bool) {
	for t := range model.Tunnel(model.Tunnels) {
		h := &o.now.handshakes[t]
		if !h.open {
			continue
		}
		queries := o.queries(want, t)
		var messages []probe.Message
		maps.Copy(h.replies, queries)
		for peer := range h.replies {
			m := probe.Message{Peer: peer, State: probe.Draining, Query: queries[peer]}
			if h.wanted && o.canReceive(t) {
				m.State = probe.Active
			} else if !h.wanted && moved && !o.uses(t, peer) {
				m.State = probe.Drained
			}
			messages = append(messages, m)
		}
		clear(h.replies)
		if len(messages) == 0 {
			continue
		}
		from := probe.Endpoint{Tunnel: t}
		from.Local, from.VNI, from.Port = want.Underlay(t)
		if err := o.cfg.Probes.Send(ctx, from, messages); err != nil {
			o.probeFailed(h, err)
		}
	}
}

// canReceive reports whether the device accepts pods' packets. With any rp_filter, Linux drops the
// IPv4 packets that arrive on a device without an address (fib_validate_source).
func (o *Overlay) canReceive(t model.Tunnel) bool {
	return !t.Is4() || o.now.devices.own[t].IsValid()
}

// queries returns the nodes to query now, and schedules the next round.
func (o *Overlay) queries(want *dataplane.Overlay, t model.Tunnel) map[netip.Addr]bool {
	h, peers := &o.now.handshakes[t], []model.TunnelPeer(nil)
	switch {
	case !h.greeted:
		peers = want.Remotes(t)
	case !h.wanted:
		peers = o.senders(want, t)
	case h.previous != nil:
		peers = slices.DeleteFunc(want.Remotes(t), func(p model.TunnelPeer) bool {
			state := h.peers[p.Underlay].state
			return o.now.deferred[p.Underlay] == nil && state != probe.Absent && (state != 0 || time.Now().After(h.firstReports))
		})
	}
	h.greeted = true
	if len(peers) == 0 || o.soon(h.queried.Add(queryInterval)) {
		return nil
	}
	h.queried = time.Now()
	o.soon(h.queried.Add(queryInterval))
	out := map[netip.Addr]bool{}
	for _, p := range peers {
		out[p.Underlay] = true
	}
	return out
}

// waitingForDevices returns the text for Status.Waiting that lists the deferred nodes, or "" if there are none.
func (o *Overlay) waitingForDevices(want *dataplane.Overlay) string {
	var peers []model.TunnelPeer
	for _, t := range want.Wants() {
		for _, p := range want.Remotes(t) {
			if o.now.deferred[p.Underlay] != nil {
				peers = append(peers, p)
			}
		}
	}
	if len(peers) == 0 {
		return ""
	}
	return "the tunnel device on " + nodeNames(peers) + "; routes there keep their previous path"
}

// nodeNames formats up to five node names, and the number of remaining nodes.
func nodeNames(peers []model.TunnelPeer) string {
	var names []string
	for _, p := range peers {
		names = append(names, p.Node)
	}
	slices.Sort(names)
	return plural.List(slices.Compact(names), 5)
}
