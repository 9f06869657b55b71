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

const (
	// refreshAgain is the time after which a refresh is repeated once, because its packets can be lost.
	refreshAgain = 500 * time.Millisecond
	// refreshInterval is below nf_conntrack_tcp_timeout_unacknowledged (5 minutes), after which a holder forgets a
	// connection of which it has seen one direction.
	refreshInterval = 4 * time.Minute
)

// flows does the work that needs a dump of the conntrack table, so that neither a failover nor a new pod waits for one.
type flows struct {
	cfg   *Config
	table *conntrack.Table
	stale func() func(*conntrack.Flow) bool
	loop  *reconcile.Loop

	mu       sync.Mutex // guards the fields below
	sweep    bool
	released map[familySlot]bool
	moved    map[familySlot]int // each slot whose holder has ever changed, with the number of refreshes that are due
}

type familySlot struct {
	family family
	slot   slot
}

// newFlows needs a function that returns a test for the connections of pods that must be deleted.
func newFlows(cfg *Config, stale func() func(*conntrack.Flow) bool) *flows {
	f := &flows{cfg: cfg, table: conntrack.NewTableIn(cfg.Within), stale: stale, released: map[familySlot]bool{}, moved: map[familySlot]int{}}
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
		f.moved[familySlot{of, s}] = 2
	}
	for _, s := range released {
		f.released[familySlot{of, s}] = true
		delete(f.moved, familySlot{of, s})
	}
	f.sweep = f.sweep || sweep
	f.loop.Poke()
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
	sweep, released, due := f.sweep, f.released, map[familySlot]bool{}
	f.sweep, f.released = false, map[familySlot]bool{}
	for s, n := range f.moved {
		if n > 0 || periodic {
			due[s], f.moved[s] = true, max(n-1, 0)
		}
		if n > 1 {
			time.AfterFunc(refreshAgain, f.loop.Poke)
		}
	}
	f.mu.Unlock()

	refreshErr := f.refresh(ctx, due)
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
