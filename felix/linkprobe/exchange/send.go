package exchange

import (
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/linkprobe/diagnose"
)

const (
	// firstPort begins the dynamic ports (RFC 6335).
	firstPort = 49152
	// portLifetime is the mean time after which a healthy flow gets another source port, and so another path.
	portLifetime = 5 * time.Minute
	// flowsPerReport keeps a report small, so that it passes a link that drops large packets.
	flowsPerReport = 6
)

// flow is a source port through one exit.
type flow struct {
	exit      Exit
	port      uint16
	expires   time.Time
	delivered time.Time // the last confirmed probe, or the flow's creation
	receipt   receipt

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
			if missing > 0 && f.exit.samePath(&e) && !n.expired(p, f) {
				if !f.exit.Routed {
					f.delivered = n.now // a flow without a route need not deliver
				}
				f.exit = e
				next = append(next, f)
				missing--
			}
		}
		for range missing {
			lifetime := time.Duration((0.5 + n.random.Float64()) * float64(portLifetime))
			next = append(next, &flow{exit: e, port: n.freePort(p.flows, next), delivered: n.now, expires: n.now.Add(lifetime)})
		}
	}
	slices.SortFunc(next, func(a, b *flow) int { return int(a.port) - int(b.port) }) // mixes the exits
	p.flows = next
}

func (e *Exit) samePath(o *Exit) bool {
	return e.Link == o.Link && e.MAC == o.MAC && e.Src == o.Src && e.Dst == o.Dst
}

// expired reports whether a flow should get another port. A flow that may be evidence keeps its port.
func (n *Node) expired(p *peer, f *flow) bool {
	return n.now.After(f.expires) && f.receipt.lost == 0 && n.undelivered(p, f) < peerTimeout
}

// undelivered returns for how long a routed flow to a live peer has had no receipt.
func (n *Node) undelivered(p *peer, f *flow) time.Duration {
	if !f.exit.Routed || !p.live(n.now) {
		return 0
	}
	return min(p.seen.Sub(f.delivered), p.seen.Sub(p.liveSince))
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

// sendControl sends a hello or a report on a random flow, preferably on one that is known to deliver.
func (n *Node) sendControl(p *peer, m *message) {
	if len(p.flows) == 0 {
		return
	}
	f := p.flows[n.random.IntN(len(p.flows))]
	for tries := 0; tries < 3 && f.receipt.probes == 0; tries++ {
		f = p.flows[n.random.IntN(len(p.flows))]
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
		h := hello{lost: own, investigating: n.investigating, receipts: receipts[i], claims: n.claims}
		h.held = max(0, n.now.Sub(p.echoedAt))
		for _, f := range p.flows {
			if h.mtu == 0 || f.exit.MTU < h.mtu {
				h.mtu = f.exit.MTU
			}
		}
		n.sendControl(p, &message{kind: kindHello, hello: h})
	}
}

// sendTrains sends the peer's share of the node's rate. A late tick sends no more than a punctual one.
func (n *Node) sendTrains(p *peer, seconds float64) {
	if !p.live(n.now) || len(p.flows) == 0 {
		return
	}
	rate := float64(idleRate)
	if n.investigates(p) {
		rate = investigatingRate
	}
	for p.credit += seconds * rate / float64(len(n.peers)); p.credit >= 1; p.credit-- {
		p.next = (p.next + 1) % len(p.flows)
		n.sendTrain(p, p.flows[p.next])
	}
}

func (n *Node) sendTrain(p *peer, f *flow) {
	full := max(min(f.exit.MTU, p.hello.mtu), diagnose.SmallSize+1)
	random := full - n.random.IntN(full-diagnose.SmallSize)
	m := message{
		kind:  kindProbe,
		time:  n.stamp(n.now) + stamp(len(n.packets)), // identifies the train
		probe: probe{port: f.port, from: f.exit.end(n.id), hops: f.hops, random: random, full: full, routed: f.exit.Routed},
	}
	// A full queue drops the last probes of a train, so the sizes have no fixed positions.
	first := n.random.IntN(diagnose.TrainLength)
	for i := range diagnose.TrainLength {
		m.probe.index = (first + i) % diagnose.TrainLength
		n.send(p, f, &m, sizes(random, full)[m.probe.index])
	}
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
		for part := range slices.Chunk(flows, flowsPerReport) {
			n.sendControl(p, &message{kind: kindReport, report: part})
		}
	}
}
