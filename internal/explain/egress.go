package explain

import "net/netip"

// egressState is the use of an egress address by one connection.
type egressState struct {
	addr netip.Addr // zero if the connection has none
	back Tunnel     // from the holder to the client's node
}

// tunnel returns the tunnel through which a node sends a packet. A reply to an egress address returns through the
// tunnel of its request, which the holder knows only from its conntrack entry.
func (e *egressState) tunnel(h *Hop, reply bool) *Tunnel {
	t := h.Next.Tunnel
	switch {
	case t == nil || !t.Egress.IsValid():
	case reply:
		return &e.back
	default:
		e.back = *t
		e.back.Node, e.back.Device, e.back.Outer.From, e.back.Outer.To = h.Node, h.Out, t.Outer.To, t.Outer.From
	}
	return t
}
