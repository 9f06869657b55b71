package explain

import (
	"context"
	"fmt"
	"net/netip"
)

// Fabric is who can be asked.
type Fabric interface {
	// Hop asks a node. The error says why it does not answer.
	Hop(ctx context.Context, node string, q Question) (*Hop, error)
	// Find says what a name or an address stands for. An address of nobody's is a Place without a node; of a name
	// that nobody has the error is ErrNobody.
	Find(ctx context.Context, name string) (Place, error)
}

// Answer is what becomes of a connection.
type Answer struct {
	Packet
	Verdict Verdict `json:"verdict"`
	// Trips has one for each pod behind a Service, and else one. More pods than it has are counted.
	Trips []Trip `json:"trips"`
	More  int    `json:"more,omitempty"`
}

// Trip is the way of the first packet, and that of the answers; nil: there are none.
type Trip struct {
	There *Way `json:"there"`
	Back  *Way `json:"back,omitempty"`
}

// Verdict is that of both ways.
func (t *Trip) Verdict() Verdict {
	if t.Back == nil {
		return t.There.Verdict
	}
	return worst(t.There.Verdict, t.Back.Verdict)
}

// Way is a packet's way in one direction.
type Way struct {
	Packet
	Verdict Verdict `json:"verdict"`
	Legs    []Leg   `json:"legs"`
	// Largest is the size of the largest packet that arrives, in bytes; 0: not known. Larger ones are
	// answered with "too big", unless Lost says where they vanish: then connections hang.
	Largest int    `json:"largest,omitempty"`
	Lost    string `json:"lost,omitempty"`
}

// Leg is a part of a way: what a node does, what becomes of the encapsulated packet, or what nobody sees.
type Leg struct {
	Hop    *Hop   `json:"hop,omitempty"`
	Tunnel *Way   `json:"tunnel,omitempty"`
	Unseen string `json:"unseen,omitempty"`
}

// mostBackends is how many pods of a Service are followed.
const mostBackends = 5

// Follow asks the nodes on the way of a connection. node is where it begins; empty: outside of all nodes.
func Follow(ctx context.Context, f Fabric, node string, p Packet) (*Answer, error) {
	out := &Answer{Packet: p}
	w := newWalk(f)
	if node == "" {
		to, err := f.Find(ctx, p.To.String())
		if err != nil {
			return nil, err
		}
		if to.Node == "" {
			return nil, fmt.Errorf("neither %s nor %s is on a node, so that no node is known to ask", p.From, p.To)
		}
		node, w.outside = to.Node, true
	}
	q := Question{Packet: p}
	first, err := w.ask(ctx, node, q)
	if err != nil {
		return nil, fmt.Errorf("%s, where the way begins: %w", node, err)
	}
	if len(first.Backends) == 0 {
		w.first = first
		out.Trips = []Trip{w.trip(ctx, node, q)}
		out.Verdict = out.Trips[0].Verdict()
		return out, nil
	}
	for i, to := range first.Backends {
		if i == mostBackends {
			out.More = len(first.Backends) - i
			break
		}
		q := Question{Packet: p, First: netip.AddrPortFrom(p.To, p.Port)}
		q.To, q.Port = to.Addr(), to.Port()
		out.Trips = append(out.Trips, newWalk(f).trip(ctx, node, q))
	}
	out.Verdict = ofBackends(out.Trips)
	return out, nil
}

// ofBackends is the verdict of a Service: where some of its pods are reached, it depends on which is chosen.
func ofBackends(trips []Trip) Verdict {
	v := trips[0].Verdict()
	for i := range trips {
		if trips[i].Verdict() != v {
			return Unknown
		}
	}
	return v
}

// walk follows one connection, and keeps what answers need.
type walk struct {
	f       Fabric
	outside bool // it begins outside of all nodes
	first   *Hop // the first answer, if it was given already
	// sources are the addresses that nodes changed, by node and by what they became.
	sources   map[source]netip.Addr
	untracked map[string]bool // nodes to which answers are packets like others
}

type source struct {
	node string
	addr netip.Addr
}

func newWalk(f Fabric) *walk {
	return &walk{f: f, sources: map[source]netip.Addr{}, untracked: map[string]bool{}}
}

func (w *walk) ask(ctx context.Context, node string, q Question) (*Hop, error) {
	if q.Reply {
		if first, changed := w.sources[source{node, q.To}]; changed {
			if !w.untracked[node] {
				q.First = netip.AddrPortFrom(q.To, q.Port)
			}
			q.To = first
		}
		q.Reply = !w.untracked[node]
	}
	h, err := w.first, error(nil)
	if w.first = nil; h == nil {
		h, err = w.f.Hop(ctx, node, q)
	}
	if err != nil {
		return nil, err
	}
	if !q.Reply {
		w.untracked[node] = w.untracked[node] || h.Untracked
		if h.Source.IsValid() {
			w.sources[source{node, h.Source}] = q.From
		}
	}
	return h, nil
}

// trip follows the packet, and where it arrives the answer.
func (w *walk) trip(ctx context.Context, node string, q Question) Trip {
	there, end := w.way(ctx, node, q)
	t := Trip{There: there}
	if there.Verdict == Stops || end.node == "" {
		return t
	}
	back := Question{Reply: true, Packet: Packet{
		From: end.packet.To, To: end.packet.From, Protocol: q.Protocol, Port: end.packet.FromPort, FromPort: end.packet.Port,
	}}
	t.Back, _ = w.way(ctx, end.node, back)
	return t
}

// end is where a way ended, and as what the packet came there.
type end struct {
	node   string
	packet Packet
}

// mostHops ends what goes round in circles.
const mostHops = 16

// way follows a packet until somebody takes it, or stops it, or nobody sees it any more.
func (w *walk) way(ctx context.Context, node string, q Question) (*Way, end) {
	out := &Way{Packet: q.Packet, Verdict: Passes}
	if w.outside && !q.Reply {
		out.unseen("%s is on no node: its way to %s", q.From, node)
	}
	size := sizes{}
	last := end{packet: q.Packet}
	for range mostHops {
		h, err := w.ask(ctx, node, q)
		if err != nil {
			out.unseen("node %s: %v", node, err)
			if node, q = w.beyond(ctx, node, q); node == "" {
				return out, last
			}
			continue
		}
		if len(h.Backends) > 0 { // of a Service whose address another node translates
			out.unseen("%s sends it on to one of %d pods behind %s; this is the first", node, len(h.Backends), q.To)
			q.First = netip.AddrPortFrom(q.To, q.Port)
			q.To, q.Port = h.Backends[0].Addr(), h.Backends[0].Port()
			continue
		}
		routed := len(out.Legs) > 0 && out.Legs[len(out.Legs)-1].Unseen != ""
		out.Legs, out.Verdict = append(out.Legs, Leg{Hop: h}), worst(out.Verdict, h.Verdict())
		size.hop(h, routed)
		if h.Source.IsValid() {
			q.From = h.Source
		}
		last = end{node, q.Packet}
		if h.Next == nil || out.Verdict == Stops {
			out.Largest, out.Lost = size.largest, size.lost
			return out, last
		}
		if node, q = w.next(ctx, out, &size, h, q); node == "" {
			return out, last
		}
	}
	out.Verdict = Stops
	out.unseen("it goes round in circles")
	return out, last
}

// unseen notes a part of the way that nobody can tell about.
func (w *Way) unseen(format string, args ...any) {
	w.Legs, w.Verdict = append(w.Legs, Leg{Unseen: fmt.Sprintf(format, args...)}), worst(w.Verdict, Unknown)
}

// next finds the node that gets the packet, and what to ask it; empty: the way ends.
func (w *walk) next(ctx context.Context, out *Way, size *sizes, h *Hop, q Question) (string, Question) {
	q.First, q.At, q.Tunnel = netip.AddrPort{}, h.Next.Addr, ""
	if t := h.Next.Tunnel; t != nil {
		outer, _ := newWalk(w.f).way(ctx, h.Node, Question{Packet: t.Outer})
		out.Legs, out.Verdict = append(out.Legs, Leg{Tunnel: outer}), worst(out.Verdict, outer.Verdict)
		size.tunnel(outer, t.Overhead)
		if outer.Verdict == Stops || t.Node == "" {
			return "", q
		}
		q.At, q.Tunnel = netip.Addr{}, t.Device
		return t.Node, q
	}
	if h.Next.Node != "" {
		return h.Next.Node, q
	}
	if h.Next.Addr == q.To {
		out.unseen("%s is no node: whether it takes the packet, and answers", q.To)
		return "", q
	}
	out.unseen("the router %s, and what comes behind it", h.Next.Addr)
	return w.beyond(ctx, h.Node, q)
}

// beyond goes on at the node that the packet is for, where the way to it is not seen.
func (w *walk) beyond(ctx context.Context, from string, q Question) (string, Question) {
	q.At, q.Tunnel = netip.Addr{}, ""
	to, err := w.f.Find(ctx, q.To.String())
	if err != nil || to.Node == from {
		return "", q
	}
	return to.Node, q
}

// sizes follows how large a packet can be.
type sizes struct {
	largest int
	lost    string
}

// hop takes in a node; routed: it gets the packet from somebody who is not seen, and may know how much the node takes.
func (s *sizes) hop(h *Hop, routed bool) {
	switch {
	case h.InMTU == 0:
	case s.largest == 0:
		s.largest = h.InMTU
	case h.InMTU < s.largest:
		s.largest = h.InMTU
		s.lost = fmt.Sprintf("%s takes %d bytes by %s, and is sent more", h.Node, h.InMTU, h.In)
		if routed {
			s.lost += " unless its router has the same MTU there"
		}
	}
	if h.OutMTU > 0 && (s.largest == 0 || h.OutMTU < s.largest) {
		s.largest = h.OutMTU // who sends more is told
	}
}

// tunnel takes in what becomes of encapsulated packets.
func (s *sizes) tunnel(outer *Way, overhead int) {
	if inner := outer.Largest - overhead; outer.Lost != "" && inner < s.largest {
		s.largest, s.lost = inner, outer.Lost
	}
}
