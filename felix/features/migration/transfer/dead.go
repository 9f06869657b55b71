package transfer

import (
	"context"
	"net/netip"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

// earlier holds the target's entries from before a session. Some are of an earlier stay or a failed migration, and
// their connections have ended on another node. A new connection from the same port would inherit their NAT.
//
// They are deleted only if the agents connect before the guest arrives. Otherwise they stay until they expire.
type earlier struct {
	entries []conntrack.Entry
	copied  map[conntrack.Tuples]bool // by towards
}

// towards identifies a connection by its source and one of its destinations, because the nodes' NAT differs.
func towards(t conntrack.Tuples, destination netip.AddrPort) conntrack.Tuples {
	return conntrack.Tuples{Protocol: t.Protocol, Source: t.Source, Destination: destination}
}

// noteCopied collects the source's connections until the first full copy ends, and then deletes the dead entries.
func (r *receiver) noteCopied(ctx context.Context, b *batch) {
	if r.earlier == nil {
		return
	}
	for _, c := range b.Connections {
		r.earlier.copied[towards(c.Tuples, c.Destination)] = true
	}
	if b.Last {
		r.entries.deleteDead(ctx, r.earlier)
		r.earlier = nil
	}
}

func (n *entries) deleteDead(ctx context.Context, before *earlier) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var dead []conntrack.Entry
	for _, e := range before.entries {
		peer, outbound := n.x.peerOf(e.Tuples)
		switch {
		case closed(n.x.live): // the source no longer knows all connections
			return
		case !n.x.isEndOf(e.Tuples):
		case before.copied[towards(e.Tuples, e.First)], before.copied[towards(e.Tuples, e.Destination)]:
		case !outbound && e.SNAT(), !e.OneWay && isLocal(n.linkTo(peer)): // this node sees the connection's end itself
		default:
			dead = append(dead, e)
		}
	}
	current, err := n.editor.Lookup(ctx, dead)
	n.warn(ctx, err)
	var edits []conntrack.Edit
	for i, e := range current {
		if e != nil && e.Tuples == dead[i].Tuples {
			edits = append(edits, conntrack.Edit{Do: conntrack.Delete, Entry: *e})
		}
	}
	n.apply(ctx, edits)
}
