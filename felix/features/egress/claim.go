package egress

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/egress/ports"
)

const (
	// eagerNodes is the largest cluster in which every node claims a range, so that no first pod waits for the datastore.
	eagerNodes = 16
	// claimTimeout limits how long Attach waits for the node's first range.
	claimTimeout = 3 * time.Second
	// recountBusy is the interval of the counts while the active range is half full, and recountIdle otherwise.
	recountBusy = 5 * time.Second
	recountIdle = 2 * time.Minute
)

// claim publishes this node's next claim of port ranges. It takes one step each time it reads its previous one.
func (s *session) claim(in settings, resync bool) error {
	c, read := &s.views[ipv4].claims, in.snap.Node(s.cfg.Node).EgressPorts
	if !in.addressesKnown {
		return nil
	}
	if s.published == "" || s.published == read {
		s.mu.Lock()
		d := ports.Demand{Usage: s.usage}
		s.mu.Unlock()
		if n := len(in.snap.Nodes); n <= eagerNodes && len(in.addresses) > 0 {
			d.Needed, d.Nodes = true, n
		}
		d.Needed = d.Needed || slices.ContainsFunc(s.stacks, (*stack).steers)
		if next := ports.Next(c.own, c.others, d).String(); next != read {
			s.published = next
		}
	}
	if s.published == "" || s.published == read && !resync {
		return nil
	}
	if err := s.cfg.Agent.PublishEgressPorts(s.published); err != nil {
		return fmt.Errorf("publish the port range of egress addresses: %w", err)
	}
	return nil
}

// steers reports whether a local pod uses an address.
func (s *stack) steers() bool {
	for addr := range s.slots.of {
		if s.ledger.needs(s.chainOf(roleVia, addr)) {
			return true
		}
	}
	return false
}

// portCounter counts the connections of this node's port ranges. A count needs a dump of the conntrack table, so it
// is repeated early only if enough connections were opened to fill half of the active range.
type portCounter struct {
	*Egress
	table *conntrack.Table

	counted, earliest time.Time // of the last count, and of the next
	last              ports.Usage
	opened            uint64 // the counter of chainPorts at the last count
}

// check is called every second, with the ranges in the kernel and the counter of chainPorts.
func (p *portCounter) check(ctx context.Context, c ports.Claim, opened uint64, now time.Time) error {
	busiest, age := p.last.Busiest[c.Active], now.Sub(p.counted)
	if p.last.Active != c.Active || opened < p.opened { // the chain was written again
		p.opened = 0
	}
	mayBeBusy := c.Active.Size > 0 && 2*(uint64(busiest)+opened-p.opened) >= uint64(c.Active.Size)
	if now.Before(p.earliest) || age < recountIdle && !(mayBeBusy && (opened != p.opened || age >= recountBusy)) {
		return nil
	}
	u, err := p.count(ctx, c)
	p.counted, p.earliest = now, now.Add(20*time.Since(now)) // at most 5 % of a CPU
	if err != nil {
		return err
	}
	p.last, p.opened = u, opened
	p.mu.Lock()
	defer p.mu.Unlock()
	p.usage = u
	p.loop.Poke()
	return nil
}

func (p *portCounter) count(ctx context.Context, c ports.Claim) (ports.Usage, error) {
	type destination struct {
		alias    netip.Addr
		protocol uint8
		server   netip.AddrPort
	}
	ranges, counts := map[netip.Addr]ports.Range{}, map[destination]int{}
	for _, r := range c.Confirmed() {
		ranges[alias(ipv4, r)], ranges[alias(ipv6, r)] = r, r
	}
	u := ports.Usage{Active: c.Active, Retired: c.Retired, Busiest: map[ports.Range]int{}}
	return u, p.table.Flows(ctx, nil, func(f *conntrack.Flow) {
		d := destination{f.ReplyTo.Addr(), f.Protocol, f.Destination}
		if ranges[d.alias].Size == 0 { // the entry may reserve the port of a deleted pod
			d.alias, d.server = f.Destination.Addr(), f.Source
		}
		if r, own := ranges[d.alias]; own && f.Zone == 0 {
			counts[d]++
			u.Busiest[r] = max(u.Busiest[r], counts[d])
		}
	})
}

// noRange is why the pods of a node without a port range are blocked.
const noRange = "its node has no range of source ports; check that the agent can write to the datastore, and that the ranges of other nodes leave ports free"

// portsErr reports a nearly full range. It is called with mu held.
func (e *Egress) portsErr() error {
	r := cmp.Or(e.report.ports, &ports.Claim{}).Active
	if n := e.usage.Busiest[r]; r.Size > 0 && 10*n >= 9*r.Size {
		return fmt.Errorf("connections to one server use %d of this node's %d source ports, and further ones are dropped; reuse connections, or spread the clients over more nodes", n, r.Size)
	}
	return nil
}
