package explain

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
)

// Fabric provides access to the nodes.
type Fabric interface {
	// Hop evaluates a packet on a node. It returns an error if the node cannot be queried.
	Hop(ctx context.Context, node string, q HopRequest) (*Hop, error)
	// Find resolves a name or an address. An address outside the cluster yields a Place without a node. An unknown name
	// yields ErrNotFound.
	Find(ctx context.Context, name string) (Place, error)
}

// Answer is the result of tracing a connection in one IP family.
type Answer struct {
	Packet
	Verdict Verdict `json:"verdict"`
	// Trips has one entry, or one for each traced backend of a Service. More counts the backends that were not traced.
	Trips []Trip `json:"trips"`
	More  int    `json:"more,omitempty"`
	// Entries are the nodes that advertise the destination to a client outside the cluster. The first maxEntries of them
	// have trips.
	Entries []string `json:"entries,omitempty"`
	// Name is set if the destination was given as a DNS name. MoreAddresses counts its untraced addresses of this family.
	Name          string `json:"name,omitempty"`
	MoreAddresses int    `json:"moreAddresses,omitempty"`
	// FromOwner and ToOwner are Place.Owner of the ends.
	FromOwner string `json:"fromOwner,omitempty"`
	ToOwner   string `json:"toOwner,omitempty"`
}

// Trip has the paths of the first packet and of the reply. Back is nil if the first packet does not arrive.
type Trip struct {
	Request *Path `json:"there"`
	Reply   *Path `json:"back,omitempty"`
	// Entry is the node of Answer.Entries at which the trip starts, or empty.
	Entry string `json:"entry,omitempty"`
	// Owner is the node to which the connection is balanced, or empty.
	Owner string `json:"owner,omitempty"`
	// Egress is the source address that the destination sees, if that is an egress address.
	Egress netip.Addr `json:"egress,omitzero"`
}

// Verdict returns the worse verdict of the two paths.
func (t *Trip) Verdict() Verdict {
	if t.Reply == nil {
		return t.Request.Verdict
	}
	return worst(t.Request.Verdict, t.Reply.Verdict)
}

// Path is the path of a packet in one direction.
type Path struct {
	Packet
	Verdict Verdict `json:"verdict"`
	Legs    []Leg   `json:"legs"`
	// MTU is the path MTU in bytes, or 0 if unknown. Larger packets normally cause an ICMP "too big" error. If Lost
	// is set, it describes where they are dropped silently instead, which makes connections hang.
	MTU  int    `json:"largest,omitempty"`
	Lost string `json:"lost,omitempty"`
}

// Leg is one segment of a path: a node, the path of an encapsulated packet, or a segment that cannot be checked.
type Leg struct {
	Hop       *Hop   `json:"hop,omitempty"`
	Tunnel    *Path  `json:"tunnel,omitempty"`
	Unchecked string `json:"unseen,omitempty"`
	// Unreachable is set if the segment is a node whose agent could not be queried.
	Unreachable bool `json:"unreachable,omitempty"`
}

// maxBackends is the maximum number of backends of a Service that are traced.
const maxBackends = 5

// Follow traces a connection through the nodes on its path. node is the source node, or empty for an external source.
func Follow(ctx context.Context, f Fabric, node string, p Packet) (*Answer, error) {
	s := start{node: node, to: p.To, limit: maxBackends}
	if node == "" {
		to, err := f.Find(ctx, p.To.String())
		if err != nil {
			return nil, err
		}
		if to.Node == "" {
			return followAdvertised(ctx, f, p)
		}
		s.node, s.outside = to.Node, true
	}
	first, err := f.Hop(ctx, s.node, HopRequest{Packet: p})
	if err != nil {
		return nil, fmt.Errorf("query the first node, %s: %w", s.node, err)
	}
	s.first = first
	out := &Answer{Packet: p}
	out.follow(ctx, f, s)
	return out, nil
}

// start is the first node of a connection.
type start struct {
	node    string
	to      netip.Addr // the destination before any translation
	outside bool       // the source is outside the cluster
	first   *Hop       // result of the node, if already fetched
	// limit is the number of backends to trace, and offset is the index of the first.
	limit, offset int
}

// follow adds a trip for each backend, or one trip if no node translates the destination.
func (a *Answer) follow(ctx context.Context, f Fabric, s start) {
	q := HopRequest{Packet: a.Packet}
	known := map[nodeRequest]*Hop{{s.node, q}: s.first}
	for i := 0; ; i++ {
		w := newWalk(f)
		w.outside, w.known, w.pick = s.outside, known, s.offset+i
		a.Trips = append(a.Trips, throughAmbientMesh(ctx, f, s, w.trip(ctx, s.node, q)))
		if left := cmp.Or(w.balancing.backends, w.service.backends) - (i + 1); left <= 0 || i+1 == s.limit {
			a.More = max(a.More, left)
			break
		}
	}
	a.Verdict = ofBackends(a.Trips)
}

// ofBackends returns the common verdict of all backends of a Service, or Unknown if they differ.
func ofBackends(trips []Trip) Verdict {
	v := trips[0].Verdict()
	for i := range trips {
		if trips[i].Verdict() != v {
			return Unknown
		}
	}
	return v
}

// walk traces one connection and keeps the state needed to trace its reply.
type walk struct {
	f       Fabric
	outside bool // the source is outside the cluster
	// known has the results that the trips of one connection share.
	known   map[nodeRequest]*Hop
	pick    int // index of the backend to trace
	service translation
	// sources maps a node and a SNAT address to the original source address.
	sources   map[source]netip.Addr
	untracked map[string]bool      // nodes on which the connection bypasses conntrack
	conntrack map[string]Conntrack // by node
	egress    egressState
	balancing balancing
}

type nodeRequest struct {
	node string
	q    HopRequest
}

// translation is the DNAT of a Service address.
type translation struct {
	node        string // empty if no node translates the destination
	address     netip.AddrPort
	backends    int
	masqueraded bool
	wireGuard   bool // the node encrypts
	reversed    bool // the reply has passed the node
}

type source struct {
	node string
	addr netip.Addr
}

func newWalk(f Fabric) *walk {
	return &walk{f: f, known: map[nodeRequest]*Hop{}, sources: map[source]netip.Addr{}, untracked: map[string]bool{}, conntrack: map[string]Conntrack{}}
}

func (w *walk) query(ctx context.Context, node string, q HopRequest) (*Hop, error) {
	reply := q.Reply
	if reply {
		if first, changed := w.sources[source{node, q.To}]; changed {
			if !w.untracked[node] {
				q.First = netip.AddrPortFrom(q.To, q.Port)
			}
			if q.To == w.egress.addr {
				q.Egress = w.egress.addr
			}
			q.To = first
		}
		if node == w.service.node && w.service.wireGuard {
			q.Service = w.service.address.Addr()
		}
		q.Reply, q.Conntrack = !w.untracked[node], w.conntrack[node]
	}
	h, err := w.known[nodeRequest{node, q}], error(nil)
	if h == nil {
		h, err = w.f.Hop(ctx, node, q)
	}
	if err != nil {
		return nil, err
	}
	if len(h.Backends) > 0 || len(h.Owners) > 0 {
		w.known[nodeRequest{node, q}] = h
	}
	if !reply {
		w.conntrack[node] = cmp.Or(h.Conntrack, w.conntrack[node])
	}
	if !q.Reply {
		w.untracked[node] = w.untracked[node] || h.Untracked
		w.egress.addr = cmp.Or(w.egress.addr, h.Egress)
		w.service.wireGuard = w.service.wireGuard || h.WireGuard && node == w.service.node
		if h.Source.IsValid() {
			w.sources[source{node, h.Source}] = q.From
			w.service.masqueraded = w.service.masqueraded || node == w.service.node
		}
	}
	return h, nil
}

// trip traces the packet and, unless it is dropped, the reply.
func (w *walk) trip(ctx context.Context, node string, q HopRequest) Trip {
	there, end := w.tracePath(ctx, node, q)
	t := Trip{Request: there, Egress: w.egress.addr, Owner: w.balancing.owner}
	unknownBackend := t.Owner != "" && w.service.node == ""
	if there.Verdict == Stops || end.node == "" || unknownBackend {
		return t
	}
	back := HopRequest{Reply: true, Packet: Packet{
		From: end.packet.To, To: end.packet.From, Protocol: q.Protocol, Port: end.packet.FromPort, FromPort: end.packet.Port,
	}}
	t.Reply, _ = w.tracePath(ctx, end.node, back)
	w.checkReversed(t.Reply, end)
	return t
}

// checkReversed stops a reply that bypasses the node that translated the request. The client does not accept it,
// because its source is not the address that the client connected to.
func (w *walk) checkReversed(reply *Path, backend end) {
	s := w.service
	if s.node == "" || s.reversed || s.masqueraded || reply.Verdict == Stops || slices.ContainsFunc(reply.Legs, func(l Leg) bool { return l.Unreachable }) {
		return
	}
	h := &Hop{Node: backend.node}
	h.Stop(PlaceService, "connect to the Service's cluster IP, or set externalTrafficPolicy: Cluster",
		"the reply bypasses %s, which translated %s without masquerading: the client ignores a reply from %s", s.node, s.address, backend.packet.To)
	reply.Legs, reply.Verdict = append(reply.Legs, Leg{Hop: h}), Stops
}

// selectBackend returns the request for one of the backends that a node reported.
func (w *walk) selectBackend(out *Path, node string, q HopRequest, backends []netip.AddrPort) HopRequest {
	to := backends[w.pick%len(backends)]
	q.First = netip.AddrPortFrom(q.To, q.Port)
	q.To, q.Port = to.Addr(), to.Port()
	if w.service.node != "" {
		out.addUnchecked("%s translates %s again; only %s is traced", node, q.First, to)
		return q
	}
	w.service = translation{node: node, address: q.First, backends: len(backends)}
	if !slices.ContainsFunc(out.Legs, func(l Leg) bool { return l.Hop != nil }) {
		out.Packet = q.Packet
	}
	return q
}

// end is the last node of a path, with the packet after any NAT.
type end struct {
	node   string
	packet Packet
}

// maxHops bounds routing loops.
const maxHops = 16

// tracePath traces a packet until it is delivered, is dropped or leaves the cluster.
func (w *walk) tracePath(ctx context.Context, node string, q HopRequest) (*Path, end) {
	out := &Path{Packet: q.Packet, Verdict: Passes}
	if w.outside && !q.Reply {
		out.addUnchecked("%s is outside the cluster: the path from it to %s", q.From, node)
	}
	size := pathMTU{}
	last := end{packet: q.Packet}
	for range maxHops {
		h, err := w.query(ctx, node, q)
		client, masqueraded := w.sources[source{node, q.To}]
		if masqueraded && q.Reply {
			q.To = client
		}
		if err != nil {
			out.addUnreachable(node, err.Error())
			if node, q = w.skipToDestination(ctx, node, q); node == "" {
				return out, last
			}
			continue
		}
		if len(h.Owners) > 0 {
			q.Owner = w.selectOwner(h.Owners)
			continue
		}
		if len(h.Backends) > 0 {
			q = w.selectBackend(out, node, q, h.Backends)
			continue
		}
		h = w.annotateDenial(w.checkTracked(h, q, masqueraded), q)
		routed := len(out.Legs) > 0 && out.Legs[len(out.Legs)-1].Unchecked != ""
		out.Legs, out.Verdict = append(out.Legs, Leg{Hop: h}), worst(out.Verdict, h.Verdict())
		size.hop(h, routed)
		if h.Source.IsValid() {
			q.From = h.Source
		}
		if q.Reply && node == w.service.node {
			q.From, q.FromPort, w.service.reversed = w.service.address.Addr(), w.service.address.Port(), true
		}
		last = end{node, q.Packet}
		if h.Next == nil || out.Verdict == Stops {
			out.MTU, out.Lost = size.largest, size.lost
			return out, last
		}
		if node, q = w.next(ctx, out, &size, h, q); node == "" {
			return out, last
		}
	}
	out.Verdict = Stops
	out.addUnchecked("the packet is in a routing loop")
	return out, last
}

// addUnchecked appends a segment that no node can inspect.
func (w *Path) addUnchecked(format string, args ...any) {
	w.Legs, w.Verdict = append(w.Legs, Leg{Unchecked: fmt.Sprintf(format, args...)}), worst(w.Verdict, Unknown)
}

// addUnreachable appends a node whose agent could not be queried.
func (w *Path) addUnreachable(node, why string) {
	w.addUnchecked("node %s: %s", node, why)
	w.Legs[len(w.Legs)-1].Unreachable = true
}

// next returns the next node and the request for it. The node is empty if the trace cannot continue.
func (w *walk) next(ctx context.Context, out *Path, size *pathMTU, h *Hop, q HopRequest) (string, HopRequest) {
	q.First, q.At, q.Tunnel, q.Egress = netip.AddrPort{}, h.Next.Addr, "", netip.Addr{}
	q.Owner = ""
	if t := w.egress.tunnel(h, q.Reply); t != nil {
		if t.Outer.To.IsValid() {
			outer, _ := newWalk(w.f).tracePath(ctx, h.Node, HopRequest{Packet: t.Outer})
			out.Legs, out.Verdict = append(out.Legs, Leg{Tunnel: outer}), worst(out.Verdict, outer.Verdict)
			size.tunnel(outer, t.Overhead)
		}
		if out.Verdict == Stops || t.Node == "" {
			return "", q
		}
		q.At, q.Tunnel, q.Egress = netip.Addr{}, t.Device, t.Egress
		return t.Node, q
	}
	if h.Next.Node != "" {
		return h.Next.Node, q
	}
	if h.Next.Addr == q.To {
		out.addUnchecked("%s is not a node: whether it accepts the packet and replies", q.To)
		return "", q
	}
	out.addUnchecked("the router %s and the path beyond it", h.Next.Addr)
	return w.skipToDestination(ctx, h.Node, q)
}

// skipToDestination continues at the destination's node after a segment that cannot be checked.
func (w *walk) skipToDestination(ctx context.Context, from string, q HopRequest) (string, HopRequest) {
	q.At, q.Tunnel, q.Egress = netip.Addr{}, "", netip.Addr{}
	q.Owner = ""
	for s := range w.sources { // Find does not know every address that a node masquerades to
		if q.Reply && s.addr == q.To && s.node != from {
			return s.node, q
		}
	}
	to, err := w.f.Find(ctx, q.To.String())
	if err != nil || to.Node == from {
		return "", q
	}
	return to.Node, q
}

// pathMTU tracks the smallest MTU along a path.
type pathMTU struct {
	largest int
	lost    string
}

// hop applies the MTUs of a node. routed is set if the previous hop is unchecked; it may be a router with a matching
// MTU.
func (s *pathMTU) hop(h *Hop, routed bool) {
	switch {
	case h.InMTU == 0:
	case s.largest == 0:
		s.largest = h.InMTU
	case h.InMTU < s.largest:
		s.largest = h.InMTU
		s.lost = fmt.Sprintf("%s has MTU %d on %s, but the previous hop sends larger packets", h.Node, h.InMTU, h.In)
		if routed {
			s.lost += " unless the router has the same MTU on that link"
		}
	}
	if h.OutMTU > 0 && (s.largest == 0 || h.OutMTU < s.largest) {
		s.largest = h.OutMTU // the sender of a larger packet gets an ICMP error
	}
}

// tunnel applies a silent MTU drop on the path of the encapsulated packet.
func (s *pathMTU) tunnel(outer *Path, overhead int) {
	if inner := outer.MTU - overhead; outer.Lost != "" && inner < s.largest {
		s.largest, s.lost = inner, outer.Lost
	}
}
