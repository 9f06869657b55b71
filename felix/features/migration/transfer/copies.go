package transfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

// masqueraded reports whether a connection from the guest has a source address that stays with its node.
func (m *Machine) masqueraded(t conntrack.Tuples) bool {
	return m.has(t.Source.Addr()) && t.ReplyTo.Addr() != t.Source.Addr()
}

// translated returns a connection as the next node sees it, after this node's NAT.
func translated(e conntrack.Entry) conntrack.Entry {
	e.Source = e.ReplyTo
	e.First = e.Destination
	return e
}

// passTranslated returns the edits of a one-way entry for the packets of a connection that the other node has translated.
func passTranslated(e conntrack.Entry) []conntrack.Edit {
	e = lasting(translated(e))
	e.OneWay = true
	// The kernel refuses an update that clears these flags, as for a port that is used again.
	e.Replied = true
	e.Assured = true
	return []conntrack.Edit{{Do: conntrack.Create, Entry: e}, {Do: conntrack.Update, Entry: e}}
}

// export adds the source's entries to a batch, in the form that the target needs.
func (n *entries) export(b *batch, found []conntrack.Entry) {
	n.mu.Lock()
	defer n.mu.Unlock()
	forbidden := n.x.node.cfg.Forbidden
	for _, e := range found {
		switch {
		case n.x.masqueraded(e.Tuples):
			continue
		case n.x.has(e.Source.Addr()): // the NAT moves with the guest
		case e.SNAT(), e.DNAT() && isLocal(n.linkTo(e.Source.Addr())): // the replies return through this node
			e = translated(e)
		}
		b.Connections = append(b.Connections, connection{Entry: e, Forbidden: e.Mark&forbidden != 0})
	}
}

// accepts reports whether the source may send a connection.
func (m *Machine) accepts(t conntrack.Tuples) bool {
	return oneFamily(t) && m.isEndOf(t) && t.Source.Addr() == t.ReplyTo.Addr()
}

func oneFamily(t conntrack.Tuples) bool {
	for _, end := range []netip.AddrPort{t.First, t.Destination, t.ReplyTo} {
		if end.Addr().BitLen() != t.Source.Addr().BitLen() {
			return false
		}
	}
	return true
}

// store writes copies on the target. It returns how many of the connections have an entry.
func (n *entries) store(ctx context.Context, connections []connection) (stored int, refusal error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var copies []conntrack.Entry
	for _, c := range connections {
		if !n.x.accepts(c.Tuples) {
			refusal = fmt.Errorf("%s is not the machine's; check that both pods have the same addresses", c.Flow())
			continue
		}
		if c.Forbidden {
			c.Mark = n.x.node.cfg.Forbidden
		}
		if n.divertsLocal(c.Entry) {
			c.Entry = translated(c.Entry)
		}
		c.Timeout = min(c.Timeout, maxTimeout)
		copies = append(copies, lasting(c.Entry))
	}
	existing, err := n.editor.Lookup(ctx, copies)
	if err != nil {
		return 0, err
	}
	var edits []conntrack.Edit
	for i, e := range copies {
		if edit, ok := n.plan(e, existing[i]); ok {
			edits = append(edits, edit)
			// With externalTrafficPolicy Local, the source still translates the client's packets until the Service's
			// endpoint moves. The replies leave from this node.
			if edit.DNAT() && !n.x.has(e.Source.Addr()) {
				edits = append(edits, passTranslated(edit.Entry)...)
			}
		}
	}
	failed, err := n.write(ctx, edits)
	if errors.Is(err, unix.ENOMEM) {
		err = fmt.Errorf("%w; raise net.netfilter.nf_conntrack_max", err)
	}
	return max(len(copies)-failed, 0), cmp.Or(err, refusal)
}

// divertsLocal reports whether a copy would send packets for this node or one of its pods to the machine. It is called
// with mu held.
func (n *entries) divertsLocal(e conntrack.Entry) bool {
	return e.DNAT() && !n.x.has(e.Source.Addr()) && isLocal(n.linkTo(e.First.Addr()))
}

// plan returns the edit for a copy, if it needs one. old is the entry that has its original tuple, or nil.
func (n *entries) plan(e conntrack.Entry, old *conntrack.Entry) (_ conntrack.Edit, ok bool) {
	peer, outbound := n.x.peerOf(e.Tuples)
	peerLink := n.linkTo(peer)
	localPeer := isLocal(peerLink)
	localBackend := localPeer && outbound && e.DNAT()
	live := n.switched()
	e.OneWay = localBackend && !live

	do := conntrack.Replace
	switch {
	case old != nil && !n.x.isEndOf(old.Tuples): // the client now has another backend
		return conntrack.Edit{}, false
	case localPeer && !localBackend: // this node has tracked the connection itself
		if old != nil {
			return conntrack.Edit{}, false
		}
		if peerLink == hostLink && !outbound && !live {
			n.noteRecent(e.Tuples)
		}
		e = translated(e)
		do = conntrack.Create
	case old == nil:
		if live && !localBackend {
			do = conntrack.Create
		}
	case old.OneWay != e.OneWay:
	case live && (old.Assured || !e.Assured): // this node's state is the newer one
		return conntrack.Edit{}, false
	case follows(&e, old):
		do = conntrack.Update
	}
	if !n.allows(e.Tuples, outbound, peerLink == hostLink) {
		e.Mark = n.x.node.cfg.Forbidden
	}
	if e.OneWay {
		n.oneWay[e.Tuples] = e
	}
	return conntrack.Edit{Do: do, Entry: e}, true
}

// follows reports whether e can be a later state of old. The kernel cannot change the NAT or clear these flags.
func follows(e, old *conntrack.Entry) bool {
	return e.Tuples == old.Tuples && (e.Replied || !old.Replied) && (e.Assured || !old.Assured)
}

var errNotScanned = errors.New("the entries were not read")

// cutForbidden applies the guest's policy to the target's entries (I2). Those of local clients and of an earlier stay
// have never met it. An earlier call could cut a client of the source pod, whose labels may differ.
func (n *entries) cutForbidden(ctx context.Context) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.scanned == nil {
		return errNotScanned
	}
	var forbidden []conntrack.Entry
	for _, e := range n.scanned {
		peer, outbound := n.x.peerOf(e.Tuples)
		if !n.x.isEndOf(e.Tuples) || n.allows(e.Tuples, outbound, false) {
			continue
		}
		if n.linkTo(peer) != hostLink || !n.allows(e.Tuples, outbound, true) {
			forbidden = append(forbidden, e)
		}
	}
	current, err := n.editor.Lookup(ctx, forbidden)
	if err != nil {
		return err
	}
	var edits []conntrack.Edit
	for i, e := range current {
		if e != nil && e.Tuples == forbidden[i].Tuples {
			e.Mark |= n.x.node.cfg.Forbidden
			edits = append(edits, conntrack.Edit{Do: conntrack.Update, Entry: *e})
		}
	}
	_, err = n.write(ctx, edits)
	return err
}

// peerOf returns the other end of a connection, and whether the machine has opened it.
func (m *Machine) peerOf(t conntrack.Tuples) (peer netip.Addr, outbound bool) {
	if m.has(t.Source.Addr()) {
		return t.Destination.Addr(), true
	}
	return t.Source.Addr(), false
}

// allows evaluates a connection as if it began on this node.
func (n *entries) allows(t conntrack.Tuples, outbound, withHost bool) bool {
	p := t.Flow().Packet()
	if outbound {
		p.In = n.x.Endpoint.HostInterface
	} else {
		p.Out = n.x.Endpoint.HostInterface
	}
	return n.x.node.cfg.Policy.AllowsCopy(p, withHost && !outbound, withHost && outbound)
}
