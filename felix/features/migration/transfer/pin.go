package transfer

import (
	"context"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
)

// pin replaces the masquerading of connections to the guest, as through a NodePort, by the same fixed SNAT. The kernel
// deletes a masqueraded entry when its outgoing link changes (nf_nat_oif_changed). It does nothing after that change.
func (n *entries) pin(ctx context.Context, found []conntrack.Entry) {
	if closed(n.x.live) || n.relayEnded() {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pinLocked(ctx, found)
}

func (n *entries) pinLocked(ctx context.Context, found []conntrack.Entry) {
	stable := func(e *conntrack.Entry) bool { return e.Established() || e.Protocol != unix.IPPROTO_TCP }
	var wanted []conntrack.Entry
	for _, e := range found {
		if e.SNAT() && !n.x.has(e.Source.Addr()) && stable(&e) && !n.pinned[e.Tuples] {
			n.pinned[e.Tuples] = true // found can list a connection twice
			wanted = append(wanted, e)
		}
	}
	if n.rewrite(ctx, wanted, stable) {
		return
	}
	for _, e := range wanted {
		delete(n.pinned, e.Tuples)
	}
}

// noteRecent records a connection that the target may have masqueraded. It is called with mu held.
func (n *entries) noteRecent(t conntrack.Tuples) {
	reply := conntrack.Tuples{Protocol: t.Protocol, Source: t.Destination, First: t.ReplyTo}
	n.recent = append(n.recent, conntrack.Entry{Tuples: reply})
}

// pinRecent pins those connections at the switch, when there is no time for a scan. It is called with mu held.
func (n *entries) pinRecent(ctx context.Context) {
	current, err := n.editor.Lookup(ctx, n.recent)
	n.warn(ctx, err)
	n.recent = nil
	var found []conntrack.Entry
	for _, e := range current {
		if e != nil {
			found = append(found, *e)
		}
	}
	n.pinLocked(ctx, found)
}
