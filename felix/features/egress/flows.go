package egress

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// refreshInterval is below nf_conntrack_tcp_timeout_unacknowledged (5 minutes), after which a holder forgets a
// connection of which it has seen one direction.
const refreshInterval = 4 * time.Minute

// refreshRepeats are the times after a change of the holder at which the refresh is repeated, because its packets can be
// lost. The last one follows a WireGuard handshake that is repeated after 5 s.
var refreshRepeats = []time.Duration{500 * time.Millisecond, 2 * time.Second, 6 * time.Second}

// flows does the work that needs a dump of the conntrack table, so that neither a failover nor a new pod waits for one.
type flows struct {
	cfg   *Config
	table *conntrack.Table
	stale func() func(*conntrack.Flow) bool
	loop  *reconcile.Loop

	mu       sync.Mutex // guards the fields below
	sweep    bool
	released map[familySlot]bool
	moved    map[familySlot]bool // each slot that has had a move (see choice.moves); true if a refresh is due
}

type familySlot struct {
	family family
	slot   slot
}

// newFlows needs a function that returns a test for the connections of pods that must be deleted.
func newFlows(cfg *Config, stale func() func(*conntrack.Flow) bool) *flows {
	f := &flows{cfg: cfg, table: conntrack.NewTableIn(cfg.Within), stale: stale, released: map[familySlot]bool{}, moved: map[familySlot]bool{}}
	f.loop = (&reconcile.Loop{Name: "egress connections", Log: cfg.Log, Apply: f.apply, Resync: refreshInterval}).Init()
	return f
}

// schedule requests a refresh of the connections of moved, the deletion of those in the zones of released, and with
// sweep the deletion of stale connections.
func (f *flows) schedule(of family, moved, released []slot, sweep bool) {
	if len(moved)+len(released) == 0 && !sweep {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range moved {
		key := familySlot{of, s}
		f.moved[key] = true
		for _, delay := range refreshRepeats {
			time.AfterFunc(delay, func() { f.repeatRefresh(key) })
		}
	}
	for _, s := range released {
		f.released[familySlot{of, s}] = true
		delete(f.moved, familySlot{of, s})
	}
	f.sweep = f.sweep || sweep
	f.loop.Poke()
}

// repeatRefresh requests another refresh, unless the slot has been released.
func (f *flows) repeatRefresh(s familySlot) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if _, inUse := f.moved[s]; inUse {
		f.moved[s] = true
		f.loop.Poke()
	}
}

// takeRefreshes returns the slots whose refresh is due, and clears their requests.
func (f *flows) takeRefreshes(periodic bool) map[familySlot]bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	due := map[familySlot]bool{}
	for s, requested := range f.moved {
		if requested || periodic {
			due[s] = true
			f.moved[s] = false
		}
	}
	return due
}

// emptyZones requests the deletion of the connections that this node has translated. It does not see the end of those
// that another holder continues. Their entries would occupy their ports for days.
func (f *flows) emptyZones(of family, slots []slot) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range slots {
		f.released[familySlot{of, s}] = true
		f.loop.Poke()
	}
}

func (f *flows) apply(ctx context.Context, periodic bool) error {
	f.mu.Lock()
	sweep, released := f.sweep, f.released
	f.sweep, f.released = false, map[familySlot]bool{}
	f.mu.Unlock()

	refreshErr := f.refresh(ctx, f.takeRefreshes(periodic))
	if !sweep && len(released) == 0 {
		return refreshErr
	}
	stale := f.stale()
	_, err := f.table.Delete(ctx, 0, func(c *conntrack.Flow) bool {
		return released[familySlot{familyOf(c.Source.Addr()), slot(int(c.Zone) - tableBase)}] || stale(c)
	})
	if err != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.sweep = true
		maps.Copy(f.released, released)
	}
	if err != nil {
		err = fmt.Errorf("delete stale connections: %w", err)
	}
	return errors.Join(refreshErr, err)
}

// slotOf returns the slot by which this node steers a connection, or 0.
func slotOf(c *conntrack.Flow) slot {
	if c.Zone != 0 {
		return 0
	}
	return slot(c.Mark >> slotShift)
}

// refresh sends one packet of each steered connection to the holder. The holder then knows the connection, and can
// return the server's packets although the pod sends nothing.
func (f *flows) refresh(ctx context.Context, due map[familySlot]bool) error {
	if len(due) == 0 {
		return nil
	}
	packets := map[familySlot][]packet{}
	err := f.table.Flows(ctx, nil, func(c *conntrack.Flow) {
		s := familySlot{familyOf(c.Source.Addr()), slotOf(c)}
		if due[s] && (c.Protocol == unix.IPPROTO_UDP || c.Established()) {
			packets[s] = append(packets[s], packet{c.Destination.Addr(), refreshPacket(c.Protocol, c.ReplyTo, c.Destination)})
		}
	})
	for s, some := range packets {
		err = errors.Join(err, f.cfg.Within(func() error { return sendThrough(s, some) }))
	}
	if err != nil {
		return fmt.Errorf("refresh the connections on the holder: %w", err)
	}
	return nil
}

// staleFlows returns a test for the connections whose NAT contradicts their pod's selection: masqueraded ones that are
// now steered, and steered ones that no longer are. The rules drop their packets until their entries are deleted. The
// next packet then takes the right path, and the server resets a TCP connection. It also matches a holder's connections
// from an alias that no node claims, whose ports can now belong to another alias.
func (e *Egress) staleFlows() func(*conntrack.Flow) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	views, rules := [2]*view{}, map[netip.Addr][]model.EgressRule{}
	for _, f := range families {
		views[f] = newView(e.in.snap, nil, e.cfg.Node, f)
	}
	for _, p := range e.in.pods {
		for _, a := range p.Addresses {
			if p.known && !e.in.provisional(p) {
				rules[a] = p.rules
			}
		}
	}
	claimed, allClaims := map[netip.Addr]bool{}, e.in.addressesKnown()
	for _, r := range views[ipv4].claims.owners {
		claimed[alias(ipv4, r.Range)], claimed[alias(ipv6, r.Range)] = true, true
	}
	return func(c *conntrack.Flow) bool {
		from, to := c.Source.Addr(), c.Destination.Addr()
		if model.IsEgressAlias(from) {
			return allClaims && c.Zone != 0 && !claimed[from]
		}
		own, known := rules[from]
		v := views[familyOf(to)]
		if !known || c.Zone != 0 || contains(v.undecided, to) {
			return false
		}
		if r := match(own, to); r.Via.IsValid() && !v.isInternal(to) && !r.Exempts(c.First.Addr(), v.apiService) {
			return c.ReplyTo.Addr() != from && !model.IsEgressAlias(c.ReplyTo.Addr())
		}
		return slotOf(c) != 0
	}
}
