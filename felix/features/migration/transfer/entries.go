package transfer

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
)

// The least timeouts of written entries, in seconds. The next packet applies the node's own settings.
const (
	minTimeout = 30 // exceeds maxRefresh
	// establishedTimeout is kube-proxy's default. The kernel's value is only 5 minutes while data seems unacknowledged.
	establishedTimeout = 24 * 60 * 60
)

// maxTimeout limits the timeout that the source sends, in seconds. It is the kernel's default for established connections.
const maxTimeout = 5 * 24 * 60 * 60

// hostLink is the result of linkTo for the node's own addresses.
const hostLink = "lo"

// entries edits the machine's conntrack entries on this node.
//
// The guest's node translates its connections to Services. The backend's node therefore needs an entry with DNAT while
// it has the guest, and one without DNAT otherwise. Both have the same reply tuple, so the future entry waits as a
// one-way entry. It already passes the guest's packets, and replaces the other entry when the route changes.
type entries struct {
	x          *transfer
	signalled  atomic.Bool // the source has received the signal
	handedOver atomic.Bool // the source sends no further full copy
	warned     sync.Once

	mu     sync.Mutex
	editor *conntrack.Editor
	routes *netlink.Handle
	links  map[int]string                       // names by index
	oneWay map[conntrack.Tuples]conntrack.Entry // wait for complete
	pinned map[conntrack.Tuples]bool
	// recent are the reply tuples of the connections from this node's addresses that were copied since the last scan.
	recent []conntrack.Entry
	// scanned are the entries of the last scan on the target, or nil without one.
	scanned []conntrack.Entry
}

// openEntries sets x.entries, unless it is set.
func (x *transfer) openEntries() error {
	if x.entries != nil {
		return nil
	}
	editor, err := x.node.table.Editor()
	if err != nil {
		return fmt.Errorf("conntrack: %w", err)
	}
	n := &entries{x: x, editor: editor, links: map[int]string{}, oneWay: map[conntrack.Tuples]conntrack.Entry{}, pinned: map[conntrack.Tuples]bool{}}
	err = x.node.cfg.Enter(func() (err error) {
		n.routes, err = netlink.NewHandle(unix.NETLINK_ROUTE)
		return err
	})
	if err != nil {
		editor.Close()
		return fmt.Errorf("routes: %w", err)
	}
	x.node.mu.Lock()
	defer x.node.mu.Unlock()
	x.entries = n
	return nil
}

// close leaves the copies in the kernel, because the next agent may need them (I3).
func (n *entries) close(ctx context.Context) {
	n.handedOver.Store(n.signalled.Load())
	if n.switched() {
		if _, err := n.scan(ctx); err != nil {
			n.x.log.Warn("cannot read the connections of a migrated machine", "error", err)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.editor.Close()
	n.routes.Close()
	n.scanned = nil
	// A late Arrive must find nothing to do.
	clear(n.oneWay)
	n.recent = nil
}

func (n *entries) switched() bool { return closed(n.x.live) || n.signalled.Load() }

// linkTo returns the link of the route to an address, or "". It is called with mu held.
func (n *entries) linkTo(addr netip.Addr) string {
	routes, err := n.routes.RouteGet(addr.AsSlice())
	if err != nil || len(routes) == 0 {
		return ""
	}
	if routes[0].Type == unix.RTN_LOCAL {
		return hostLink
	}
	index := routes[0].LinkIndex
	if n.links[index] == "" {
		if link, err := n.routes.LinkByIndex(index); err == nil {
			n.links[index] = link.Attrs().Name
		}
	}
	return n.links[index]
}

// routed reports whether the local pod has a route. It is called with mu held.
func (n *entries) routed() bool {
	pod := &n.x.Endpoint
	return slices.ContainsFunc(pod.Addresses, func(a netip.Addr) bool { return n.linkTo(a) == pod.HostInterface })
}

// relayEnded reports whether the source forwards the machine's packets to the target, which then tracks them itself.
func (n *entries) relayEnded() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.signalled.Load() && !n.routed()
}

// isLocal reports whether a link leads to the node itself or to one of its pods.
func isLocal(link string) bool {
	return link == hostLink || strings.HasPrefix(link, model.WorkloadPrefix)
}

// lasting raises the timeout of an entry that will be written.
func lasting(e conntrack.Entry) conntrack.Entry {
	e.Timeout = max(e.Timeout, minTimeout)
	if e.Established() && e.Assured {
		e.Timeout = max(e.Timeout, establishedTimeout)
	}
	return e
}

// readEntries returns the machine's entries. The slice is never nil.
func (x *transfer) readEntries(ctx context.Context) ([]conntrack.Entry, error) {
	all := []conntrack.Entry{}
	err := x.node.table.Flows(ctx, x.Endpoint.Addresses, func(f *conntrack.Flow) {
		if e, ok := f.Entry(); ok {
			all = append(all, e)
		}
	})
	return all, err
}

// scan prepares the machine's entries for the switch, and returns them.
func (n *entries) scan(ctx context.Context) ([]conntrack.Entry, error) {
	n.mu.Lock()
	expired, unpinned, covered := maps.Clone(n.oneWay), maps.Clone(n.pinned), len(n.recent)
	n.mu.Unlock()
	all, err := n.x.readEntries(ctx)
	if err != nil {
		return nil, err
	}
	for _, e := range all {
		delete(expired, e.Tuples)
		delete(unpinned, e.Tuples)
	}
	twoWay := slices.DeleteFunc(slices.Clone(all), func(e conntrack.Entry) bool { return e.OneWay })
	n.mu.Lock()
	if n.x.isTarget() {
		n.scanned = all
	}
	for tuples := range expired {
		delete(n.oneWay, tuples)
	}
	for tuples := range unpinned {
		delete(n.pinned, tuples)
	}
	n.mu.Unlock()
	for part := range slices.Chunk(all, batchSize) {
		n.prepare(ctx, part)
		n.pin(ctx, part)
	}
	n.complete(ctx)
	n.mu.Lock()
	n.recent = n.recent[min(covered, len(n.recent)):]
	n.mu.Unlock()
	return twoWay, nil
}

// prepare adapts this node's own entries. During the relay each node sees only one direction of a connection, so its
// TCP windows are wrong and its data seems unacknowledged.
func (n *entries) prepare(ctx context.Context, found []conntrack.Entry) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var edits []conntrack.Edit
	for _, e := range found {
		switch {
		case e.OneWay && !e.DNAT() && n.x.has(e.Source.Addr()) && closed(n.x.live): // the guest has not left after all
			edits = append(edits, conntrack.Edit{Do: conntrack.Delete, Entry: e})
		case e.OneWay:
			if n.x.isTarget() && e.DNAT() { // possibly of the previous agent
				n.oneWay[e.Tuples] = e
			}
			continue
		case n.switched() && e.Established() && e.Assured && e.Timeout < establishedTimeout/2:
			edits = append(edits, conntrack.Edit{Do: conntrack.Extend, Entry: lasting(e)})
		case e.Opening() && n.relays(e.Tuples):
			// This node will not see the guest's SYN-ACK, and would drop the client's ACK as invalid.
			edits = append(edits, conntrack.Edit{Do: conntrack.Update, Entry: e.Answered()})
		case e.Strict:
			edits = append(edits, conntrack.Edit{Do: conntrack.Loosen, Entry: e})
		}
		toService := n.x.has(e.Source.Addr()) && e.DNAT() && !n.x.masqueraded(e.Tuples)
		if toService && !n.x.isTarget() && isLocal(n.linkTo(e.Destination.Addr())) {
			future := translated(e)
			n.oneWay[future.Tuples] = future
			edits = append(edits, passTranslated(e)...)
		}
	}
	n.apply(ctx, edits)
}

// relays reports whether the source passes a connection through the guest's policy into the relay. An entry alone is no
// proof: a node also has one for a SYN that it has forwarded, and that the guest's node has denied. It is called with mu held.
func (n *entries) relays(t conntrack.Tuples) bool {
	if !n.signalled.Load() || !n.x.has(t.Destination.Addr()) || !n.routed() {
		return false
	}
	return n.allows(t, false, n.linkTo(t.Source.Addr()) == hostLink)
}

// complete turns the one-way entries into ordinary ones if the guest has moved. It reports whether none is left.
func (n *entries) complete(ctx context.Context) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if closed(n.x.live) {
		n.pinRecent(ctx)
	}
	if len(n.oneWay) == 0 {
		return true
	}
	// The source translates the replies for as long as it relays them.
	left := n.handedOver.Load() && !n.routed()
	if !left && !closed(n.x.live) {
		return false
	}
	if !n.rewrite(ctx, slices.Collect(maps.Values(n.oneWay)), func(e *conntrack.Entry) bool { return e.OneWay }) {
		return false
	}
	clear(n.oneWay)
	return true
}

// rewrite creates entries again as ordinary ones, from their current state, if that is due. It is called with mu held.
// It returns false if ctx has ended, as when a session breaks. A later call must then repeat the work.
func (n *entries) rewrite(ctx context.Context, wanted []conntrack.Entry, due func(*conntrack.Entry) bool) bool {
	current, err := n.editor.Lookup(ctx, wanted)
	n.warn(ctx, err)
	var edits []conntrack.Edit
	for i, e := range current {
		if e != nil && e.Tuples == wanted[i].Tuples && due(e) {
			e.OneWay = false
			edits = append(edits, conntrack.Edit{Do: conntrack.Replace, Entry: lasting(*e)})
		}
	}
	n.apply(ctx, edits)
	return ctx.Err() == nil
}

// apply is write for the node's own entries. A failure affects single connections and does not end the session.
func (n *entries) apply(ctx context.Context, edits []conntrack.Edit) {
	_, err := n.write(ctx, edits)
	n.warn(ctx, err)
}

func (n *entries) warn(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		n.warned.Do(func() { n.x.log.Warn("cannot prepare a connection for a live migration", "error", err) })
	}
}

// write is called with mu held.
func (n *entries) write(ctx context.Context, edits []conntrack.Edit) (failed int, err error) {
	failed, err = n.editor.Apply(ctx, edits)
	setsMark := func(e conntrack.Edit) bool { return e.Do != conntrack.Loosen && e.Do != conntrack.Extend }
	if slices.ContainsFunc(edits, setsMark) { // policy may have changed since the mark was chosen
		n.x.node.cfg.Policy.ReconsiderCopies(n.x.Endpoint.Addresses)
	}
	return failed, err
}
