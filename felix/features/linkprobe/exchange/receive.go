package exchange

import (
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
)

const roundTripSamples = 16

type flowKey struct {
	from diagnose.NodeID
	port uint16
}

type reportedFlow struct {
	diagnose.Flow
	time   stamp
	second int
}

// Receive handles a packet. It ignores one that is forged, replayed, or not from a peer.
func (n *Node) Receive(a Arrival, now time.Time) {
	var m message
	if !n.sealer.open(a.Payload, &m) || m.to != n.id {
		return
	}
	p := n.peer(m.from)
	if p == nil {
		return
	}
	// A range of times would accept an old echo after a restart with an earlier clock.
	fresh := slices.Contains(n.helloTimes[:], m.echo) && time.Duration(n.stamp(now)-m.echo) < peerTimeout
	switch {
	case m.kind == kindHello:
		n.receiveHello(p, &m, &a, fresh, now)
	case m.kind == kindProbe && p.completeTrain(&m):
	case m.kind == kindProbe && fresh:
		n.beginTrain(p, &m, &a, now)
	case m.kind == kindProbe:
		p.skipTrain(&m)
	case m.kind == kindReport && fresh:
		n.receiveReport(p, &m)
	case m.kind == kindSummary && fresh:
		n.receiveSummary(p, &m, now)
	}
	if fresh && m.time > p.newest {
		p.newest = m.time
		p.epoch = m.epoch
		p.heard = now
	}
}

// receiveHello takes only the time from a hello without a fresh echo. That begins an exchange.
func (n *Node) receiveHello(p *peer, m *message, a *Arrival, fresh bool, now time.Time) {
	if m.time <= p.echo && p.live(now) { // a peer that was silent may have restarted with an earlier clock
		return
	}
	p.echo = m.time
	p.echoedAt = a.Time
	if !fresh {
		return
	}
	probes, lost := m.hello.routed.Probes-p.hello.routed.Probes, m.hello.routed.Lost-p.hello.routed.Lost
	switch {
	case !p.live(now):
		p.newest = 0
	case probes > 0 && lost >= 0: // a restart of the peer resets its counts
		p.out.Add(probes, lost)
	}
	p.seen = now
	p.hello = m.hello
	n.mergeClaims(m.hello.claims)
	for _, f := range p.flows {
		at := slices.IndexFunc(m.hello.receipts, func(r receipt) bool { return r.port == f.port })
		if at < 0 {
			f.receipt = receipt{silence: diagnose.Window}
			continue
		}
		r := m.hello.receipts[at]
		if r.routers != f.receipt.routers {
			clear(f.hops[:])
		}
		f.receipt = r
	}
	if a.Time.IsZero() || m.hello.held > peerTimeout || p.id == n.id {
		return
	}
	link := n.entrance(a).Link
	samples := append(n.roundTrips[link], time.Duration(n.stamp(a.Time)-m.echo)-m.hello.held)
	n.roundTrips[link] = samples[max(0, len(samples)-roundTripSamples):]
}

// entrance returns the uplink and router of a packet. A VRRP router sends from another MAC address than the one at
// which it receives, so a link's only router always matches.
func (n *Node) entrance(a *Arrival) diagnose.End {
	out := diagnose.End{Node: n.id}
	several := false
	for i := range n.exits {
		e := &n.exits[i]
		if e.Link.Index != a.Link {
			continue
		}
		out.Link = e.Link.Name
		out.Bond = e.Link.Bond
		switch {
		case a.TTL == TTL || !e.Router.IsValid():
		case e.MAC == a.MAC:
			return e.end(n.id)
		default:
			several = several || out.Router.IsValid() && out.Router != e.Router
			out.Router = e.Router
		}
	}
	if out.Link == "" { // the node sends nothing through this link
		out.Link = "if" + strconv.Itoa(a.Link)
	}
	if several {
		out.Router = netip.Addr{}
	}
	return out
}

func (n *Node) receiveReport(p *peer, m *message) {
	if p.reported == nil {
		p.reported = map[flowKey]reportedFlow{}
	}
	for _, f := range m.report {
		f.To.Node = p.id
		key := flowKey{f.From.Node, f.Port}
		if m.time > p.reported[key].time && len(p.reported) < MaxPeers*maxInbound {
			p.reported[key] = reportedFlow{Flow: f, time: m.time, second: n.second}
		}
	}
}
