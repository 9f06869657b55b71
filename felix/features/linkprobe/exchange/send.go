package exchange

import (
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
)

const (
	// firstPort begins the dynamic ports (RFC 6335).
	firstPort = 49152
	// portLifetime is the mean time after which a healthy flow gets another source port, and so another path.
	portLifetime = 5 * time.Minute
	// flowsPerMessage keeps reports and summaries small, so that they pass a link that drops large packets.
	flowsPerMessage = 6
)

// flow is a source port through one exit.
type flow struct {
	exit     Exit
	port     uint16
	expires  time.Time
	sequence int // of the last train that must arrive
	receipt  receipt

	hops   [diagnose.MaxHops]netip.Addr
	traced time.Time // the last attempt
}

// setFlows divides a peer's flows among its exits. Flows through unchanged next hops stay.
func (n *Node) setFlows(p *peer, exits []Exit) {
	perFamily := map[bool]int{}
	for _, e := range exits {
		perFamily[e.Dst.Is6()]++
	}
	var next []*flow
	for _, e := range exits {
		missing := max(2, flowsPerFamily/perFamily[e.Dst.Is6()])
		for _, f := range p.flows {
			// A flow that may be evidence keeps its port.
			expired := n.now.After(f.expires) && f.receipt.lost == 0
			if missing > 0 && f.exit.samePath(&e) && !expired {
				f.exit = e
				next = append(next, f)
				missing--
			}
		}
		for range missing {
			lifetime := time.Duration((0.5 + n.random.Float64()) * float64(portLifetime))
			next = append(next, &flow{exit: e, port: n.freePort(p.flows, next), expires: n.now.Add(lifetime)})
		}
	}
	slices.SortFunc(next, func(a, b *flow) int { return int(a.port) - int(b.port) }) // mixes the exits
	p.flows = next
}

func (e *Exit) samePath(o *Exit) bool {
	return e.Link == o.Link && e.MAC == o.MAC && e.Src == o.Src && e.Dst == o.Dst
}

func (n *Node) freePort(old, next []*flow) uint16 {
	for {
		port := uint16(firstPort + n.random.IntN(1<<16-firstPort))
		hasPort := func(f *flow) bool { return f.port == port }
		if !slices.ContainsFunc(old, hasPort) && !slices.ContainsFunc(next, hasPort) {
			return port
		}
	}
}

// send completes the header of a message, and queues it.
func (n *Node) send(p *peer, f *flow, m *message, size int) {
	m.from = n.id
	m.to = p.id
	m.echo = p.echo
	m.epoch = n.epoch
	start := len(n.payloads)
	n.payloads = n.sealer.seal(n.payloads, m)
	n.packets = append(n.packets, Packet{Exit: &f.exit, Port: f.port, TTL: TTL, Size: size, Payload: n.payloads[start:]})
}

// sendControl sends a message other than a probe. Of a few random flows it takes the one that has delivered last.
func (n *Node) sendControl(p *peer, m *message) {
	if len(p.flows) == 0 {
		return
	}
	f := p.flows[n.random.IntN(len(p.flows))]
	for range 3 {
		if other := p.flows[n.random.IntN(len(p.flows))]; other.receipt.silence < f.receipt.silence {
			f = other
		}
	}
	m.time = n.stamp(n.now)
	n.send(p, f, m, 0)
}

// sendHellos also decides whether the node investigates.
func (n *Node) sendHellos() {
	n.helloTimes[n.second%len(n.helloTimes)] = n.stamp(n.now)
	var own, nearby int
	receipts := make([][]receipt, len(n.peers))
	for i, p := range n.peers {
		receipts[i] = n.receipts(p)
		if p.id == n.id {
			continue
		}
		for _, r := range receipts[i] {
			own += r.lost
		}
		if p.live(n.now) {
			nearby += p.hello.lost
		}
	}
	n.investigating = n.Testing || own+nearby >= investigateAt
	for i, p := range n.peers {
		h := hello{lost: own, investigating: n.investigating, receipts: receipts[i], claims: n.claims, sequenced: true, routed: p.total}
		h.held = max(0, n.now.Sub(p.echoedAt))
		for _, f := range p.flows {
			if h.mtu == 0 || f.exit.MTU < h.mtu {
				h.mtu = f.exit.MTU
			}
		}
		n.sendControl(p, &message{kind: kindHello, hello: h})
	}
}

// sendSummaries precedes the trains of its tick, so that it does not overtake them.
func (n *Node) sendSummaries() {
	for _, p := range n.peers {
		if !p.live(n.now) {
			continue
		}
		for flows := range slices.Chunk(p.flows, flowsPerMessage) {
			m := message{kind: kindSummary}
			for _, f := range flows {
				m.summary = append(m.summary, f.label(n.id))
			}
			n.sendControl(p, &m)
		}
	}
}

// sendTrains sends one train to each live peer. While the ticks are fast, a peer without an investigation skips some.
func (n *Node) sendTrains() {
	fast := n.Investigating()
	for _, p := range n.peers {
		if !p.live(n.now) || len(p.flows) == 0 {
			continue
		}
		p.ticks++
		if !fast || n.investigates(p) || p.ticks%(investigatingRate/idleRate) == 0 {
			p.next = (p.next + 1) % len(p.flows)
			n.sendTrain(p, p.flows[p.next])
		}
	}
}

// mustArrive reports whether a train that is lost whole counts. A router that the routes do not use may have no path to
// the peer. The router of a left uplink has one, if the peer has counted probes through it.
func (p *peer) mustArrive(f *flow) bool {
	counted := func(o *flow) bool { return o.exit.samePath(&f.exit) && o.receipt.probes > 0 }
	return f.exit.Routed || f.exit.Left && slices.ContainsFunc(p.flows, counted)
}

func (n *Node) sendTrain(p *peer, f *flow) {
	full := max(min(f.exit.MTU, p.hello.mtu), diagnose.SmallSize+1)
	random := full - n.random.IntN(full-diagnose.SmallSize)
	m := message{
		kind:  kindProbe,
		time:  n.stamp(n.now) + stamp(len(n.packets)), // identifies the train
		probe: probe{label: f.label(n.id), random: random, full: full},
	}
	m.probe.sequence = 0
	if p.mustArrive(f) {
		f.sequence++
		m.probe.sequence = f.sequence
	}
	// A full queue drops the last probes of a train, so the sizes have no fixed positions.
	first := n.random.IntN(diagnose.TrainLength)
	for i := range diagnose.TrainLength {
		m.probe.index = (first + i) % diagnose.TrainLength
		n.send(p, f, &m, sizes(random, full)[m.probe.index])
	}
}

func (f *flow) label(node diagnose.NodeID) label {
	return label{port: f.port, from: f.exit.end(node), hops: f.hops, v6: f.exit.Dst.Is6(), routed: f.exit.Routed, sequence: f.sequence}
}

func (e *Exit) end(node diagnose.NodeID) diagnose.End {
	return diagnose.End{Node: node, Link: e.Link.Name, Bond: e.Link.Bond, Router: e.Router}
}

// sendReports sends the counts of all inbound flows to the peers that investigate.
func (n *Node) sendReports() {
	if !n.Investigating() {
		return
	}
	flows := n.inboundFlows()
	for _, p := range n.peers {
		if !n.investigates(p) || !p.hello.investigating {
			continue
		}
		for part := range slices.Chunk(flows, flowsPerMessage) {
			if !p.hello.sequenced { // release 0.6.0 would diagnose dead flows wrongly
				part = slices.DeleteFunc(slices.Clone(part), func(f diagnose.Flow) bool { return f.Dead })
			}
			n.sendControl(p, &message{kind: kindReport, report: part})
		}
	}
}
