package exchange

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/causeway-net/causeway/felix/linkprobe/diagnose"
)

const (
	// settleTime is how long the rest of a train, and the sender's notice of its own drops, may take.
	settleTime = 400 * time.Millisecond
	// reportLifetime covers two lost reports, in seconds.
	reportLifetime = 7
	// These limits bound the memory for one peer.
	maxInbound = 64
	maxTrains  = 1024

	roundTripSamples = 16
)

// inbound is a flow from a peer.
type inbound struct {
	path   diagnose.Flow // without counts
	routed bool
	newest stamp
	seen   int // second
	trains []train
}

type train struct {
	second       int32
	random, full uint16
	arrived      uint8 // a bit for each index
}

// pendingTrain is a train that may still be incomplete.
type pendingTrain struct {
	train
	flow    *inbound
	time    stamp
	epoch   uint16
	settled time.Time
}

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
	case m.kind == kindReport && fresh:
		n.receiveReport(p, &m)
	}
	if fresh && m.time > p.newest {
		p.newest = m.time
		p.epoch = m.epoch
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
		p.liveSince = now
		return
	}
	if !p.live(now) {
		p.liveSince = now
		p.newest = 0
	}
	p.seen = now
	p.hello = m.hello
	n.mergeClaims(m.hello.claims)
	for _, f := range p.flows {
		at := slices.IndexFunc(m.hello.receipts, func(r receipt) bool { return r.port == f.port })
		if at < 0 {
			f.receipt = receipt{}
			continue
		}
		r := m.hello.receipts[at]
		if r.routers != f.receipt.routers {
			clear(f.hops[:])
		}
		f.receipt = r
		f.delivered = now.Add(-time.Duration(r.silence) * time.Second)
	}
	if a.Time.IsZero() || m.hello.held > peerTimeout || p.id == n.id {
		return
	}
	link := n.entrance(a).Link
	samples := append(n.roundTrips[link], time.Duration(n.stamp(a.Time)-m.echo)-m.hello.held)
	n.roundTrips[link] = samples[max(0, len(samples)-roundTripSamples):]
}

// completeTrain reports whether the probe belongs to a pending train.
func (p *peer) completeTrain(m *message) bool {
	for i := len(p.pending) - 1; i >= 0; i-- {
		if t := &p.pending[i]; t.time == m.time {
			t.arrived |= 1 << m.probe.index
			return true
		}
	}
	return false
}

func (n *Node) beginTrain(p *peer, m *message, a *Arrival, now time.Time) {
	path := diagnose.Flow{From: m.probe.from, Port: m.probe.port, V6: a.V6, Routers: max(0, TTL-a.TTL), Hops: m.probe.hops}
	path.From.Node = p.id
	path.To = n.entrance(a)
	f := p.inbound[path.Port]
	switch {
	case len(p.pending) >= maxTrains, f == nil && len(p.inbound) >= maxInbound:
		return
	case f != nil && m.time <= f.newest:
		return // a replayed probe would count as a train with three losses
	case f == nil || rerouted(&f.path, &path):
		f = new(inbound)
		p.inbound[path.Port] = f
	}
	f.path = path
	f.routed = m.probe.routed
	f.newest = m.time
	f.seen = n.second
	p.pending = append(p.pending, pendingTrain{
		train: train{second: int32(n.second), random: uint16(m.probe.random), full: uint16(m.probe.full), arrived: 1 << m.probe.index},
		flow:  f, time: m.time, epoch: m.epoch, settled: now.Add(settleTime),
	})
}

// rerouted reports whether a flow's earlier trains took another path.
func rerouted(old, path *diagnose.Flow) bool {
	for i, hop := range path.Hops {
		if hop.IsValid() && old.Hops[i].IsValid() && hop != old.Hops[i] {
			return true
		}
	}
	return old.From != path.From || old.To != path.To || old.Routers != path.Routers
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

// countTrains adds the settled trains to their flows. A later message with the same epoch proves that the peer has sent
// the whole train.
func (n *Node) countTrains(p *peer, overloaded bool) {
	p.pending = slices.DeleteFunc(p.pending, func(t pendingTrain) bool {
		switch {
		case overloaded || t.epoch != p.epoch:
			n.discarded += diagnose.TrainLength
		case n.now.Before(t.settled) || p.newest < t.time+stamp(settleTime):
			return n.now.Sub(t.settled) > peerTimeout
		case len(t.flow.trains) < maxTrains:
			t.flow.trains = append(t.flow.trains, t.train)
		}
		return true
	})
}

// expire removes the trains and reports that have left their windows.
func (n *Node) expire() {
	for _, p := range n.peers {
		for port, f := range p.inbound {
			f.trains = slices.DeleteFunc(f.trains, func(t train) bool { return n.second-int(t.second) >= diagnose.Window })
			if n.second-f.seen >= diagnose.Window {
				delete(p.inbound, port)
			}
		}
		maps.DeleteFunc(p.reported, func(_ flowKey, f reportedFlow) bool { return n.second-f.second >= reportLifetime })
		if len(p.reported) == 0 {
			p.reported = nil
		}
	}
}

func (f *inbound) counts(second int) (c diagnose.Counts) {
	for _, t := range f.trains {
		age := second - int(t.second)
		before := c.Lost
		for index, size := range sizes(int(t.random), int(t.full)) {
			switch {
			case t.arrived&(1<<index) != 0:
			case index == 0:
				c.Add(diagnose.Counts{Lost: 1, LostSmall: 1, Seconds: 1 << age})
			case index == 1:
				c.Add(diagnose.Counts{Lost: 1, MinLost: size, Seconds: 1 << age})
			default:
				c.Add(diagnose.Counts{Lost: 1, LostFull: 1, MinLost: size, Seconds: 1 << age})
			}
		}
		c.Probes += diagnose.TrainLength
		if age < diagnose.Recent {
			c.RecentProbes += diagnose.TrainLength
			c.RecentLost += c.Lost - before
		}
	}
	return c
}

func (n *Node) receipts(p *peer) []receipt {
	out := make([]receipt, 0, len(p.inbound))
	for port, f := range p.inbound {
		c := f.counts(n.second)
		out = append(out, receipt{port: port, routers: f.path.Routers, silence: n.second - f.seen, probes: c.Probes, lost: c.Lost})
	}
	return out
}

// inboundFlows returns the flows from other nodes, sorted.
func (n *Node) inboundFlows() (out []diagnose.Flow) {
	for _, p := range n.peers {
		for _, f := range p.inbound {
			flow := f.path
			flow.Counts = f.counts(n.second)
			if p.id != n.id && flow.Probes > 0 {
				out = append(out, flow)
			}
		}
	}
	sortFlows(out)
	return out
}

func sortFlows(flows []diagnose.Flow) {
	slices.SortFunc(flows, func(a, b diagnose.Flow) int {
		return cmp.Or(cmp.Compare(a.From.Node, b.From.Node), cmp.Compare(a.To.Node, b.To.Node), cmp.Compare(a.Port, b.Port))
	})
}
