package exchange

import (
	"cmp"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
)

const (
	// settleTime is how long the rest of a train, and the sender's notice of its own drops, may take.
	settleTime = 400 * time.Millisecond
	// These limits bound the memory for one peer.
	maxInbound = 64
	maxTrains  = 1024
)

// inbound is a flow from a peer.
type inbound struct {
	path    diagnose.Flow // without counts
	routed  bool
	newest  stamp // of its trains; 0 before the first one
	seen    int   // the second of that train, or of the flow's first label
	known   int   // the second of its last label
	trains  []train
	highest position
}

// position is the highest known sequence number of a flow. A gap after it is a loss only within one epoch.
type position struct {
	valid    bool
	epoch    uint16
	sequence int
}

type train struct {
	second       int32
	random, full uint16
	arrived      uint8         // a bit for each index
	delay        time.Duration // one way, plus the offset between the two clocks
}

// pendingTrain is a train that may still be incomplete.
type pendingTrain struct {
	train
	flow     *inbound
	sequence int
	time     stamp
	epoch    uint16
	settled  time.Time
}

// completeTrain reports whether the probe belongs to a pending train.
func (p *peer) completeTrain(m *message) bool {
	for i := len(p.pending) - 1; i >= 0; i-- {
		if t := &p.pending[i]; t.time == m.time && t.arrived != 0 {
			t.arrived |= 1 << m.probe.index
			return true
		}
	}
	return false
}

// flowOf returns the flow of a label, which it adds if necessary. It returns nil beyond the limit.
func (n *Node) flowOf(p *peer, l *label) *inbound {
	l.from.Node = p.id
	if p.inbound[l.port] == nil && len(p.inbound) < maxInbound {
		path := diagnose.Flow{From: l.from, To: diagnose.End{Node: n.id}, Port: l.port, V6: l.v6}
		p.inbound[l.port] = &inbound{path: path, seen: n.second}
	}
	return p.inbound[l.port]
}

func (n *Node) beginTrain(p *peer, m *message, a *Arrival, now time.Time) {
	l := &m.probe.label
	f := n.flowOf(p, l)
	if f == nil || len(p.pending) >= maxTrains || m.time <= f.newest {
		return // a replayed probe would count as a train with three losses
	}
	if l.sequence > 0 {
		// A summary on a faster path may have overtaken this train.
		p.pending = slices.DeleteFunc(p.pending, func(t pendingTrain) bool { return t.flow == f && t.sequence == l.sequence })
		n.loseTrains(p, f, m, l.sequence-1, now)
		f.highest.sequence = max(f.highest.sequence, l.sequence)
	}
	p.routers = max(0, TTL-a.TTL)
	path := diagnose.Flow{From: l.from, To: n.entrance(a), Port: l.port, V6: a.V6, Routers: p.routers, Hops: l.hops}
	if rerouted(&f.path, &path) {
		f = &inbound{highest: f.highest}
		p.inbound[l.port] = f
	}
	f.path = path
	f.routed = l.routed
	f.newest = m.time
	f.seen = n.second
	f.known = n.second
	t := train{second: int32(n.second), random: uint16(m.probe.random), full: uint16(m.probe.full), arrived: 1 << m.probe.index}
	t.delay = time.Duration(n.stamp(cmp.Or(a.Time, now)) - m.time)
	p.pending = append(p.pending, pendingTrain{train: t, flow: f, time: m.time, epoch: m.epoch, settled: now.Add(settleTime)})
}

// skipTrain handles a probe whose echo is not fresh. The probe is not counted, but it has arrived. Its sequence number
// must therefore not become a gap, which would count as a lost train.
func (p *peer) skipTrain(m *message) {
	f := p.inbound[m.probe.port]
	if f == nil || m.time <= f.newest || m.epoch != f.highest.epoch {
		return // it is replayed, or the flow has no position yet
	}
	f.highest.sequence = max(f.highest.sequence, m.probe.sequence)
}

func (n *Node) receiveSummary(p *peer, m *message, now time.Time) {
	for _, l := range m.summary {
		f := n.flowOf(p, &l)
		if f == nil || m.time <= f.newest || m.time < p.echo {
			continue // it is replayed, or overtaken
		}
		n.loseTrains(p, f, m, l.sequence, now)
		f.path.Hops = l.hops
		f.routed = l.routed
		f.known = n.second
		if f.newest == 0 {
			f.path.Routers = p.routers
		}
	}
}

// loseTrains adds the missing trains up to a sequence number. It spreads them over the time since the flow's last
// label, but a peer stops its trains after peerTimeout.
func (n *Node) loseTrains(p *peer, f *inbound, m *message, sequence int, now time.Time) {
	if !f.highest.valid || f.highest.epoch != m.epoch {
		f.highest = position{valid: true, epoch: m.epoch, sequence: sequence}
	}
	missing := min(sequence-f.highest.sequence, maxTrains-len(p.pending))
	seconds := min(n.second-f.known, int(peerTimeout/time.Second))
	for i := 1; i <= missing; i++ {
		t := train{second: int32(f.known + i*seconds/missing)}
		p.pending = append(p.pending, pendingTrain{
			train: t, flow: f, sequence: f.highest.sequence + i, time: m.time, epoch: m.epoch, settled: now.Add(settleTime),
		})
	}
	f.highest.sequence = max(f.highest.sequence, sequence)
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

// countTrains adds the settled trains to their flows. A later message with the same epoch proves that the peer has sent
// the whole train.
func (n *Node) countTrains(p *peer, overloaded bool) {
	if overloaded {
		for _, f := range p.inbound {
			f.highest.valid = false
		}
	}
	p.pending = slices.DeleteFunc(p.pending, func(t pendingTrain) bool {
		switch {
		case overloaded || t.epoch != p.epoch:
			n.discarded += diagnose.TrainLength
		case n.now.Before(t.settled) || p.newest < t.time+stamp(settleTime):
			return n.now.Sub(t.settled) > peerTimeout
		case len(t.flow.trains) < maxTrains:
			t.flow.trains = append(t.flow.trains, t.train)
			if t.flow.routed {
				p.in.Add(diagnose.TrainLength, t.lost())
				p.total.Add(diagnose.TrainLength, t.lost())
			}
		}
		return true
	})
}
