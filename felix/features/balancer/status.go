package balancer

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// Status returns nil if balancing is disabled. Only a detailed status has the kernel's counters.
func (b *Balancer) Status(detailed bool) *status.Balancer {
	b.mu.Lock()
	used, err := b.in.enabled() || b.inKernel, b.err
	b.mu.Unlock()
	if !used {
		return nil
	}
	out := &status.Balancer{}
	b.passing.Lock()
	defer b.passing.Unlock()
	if b.session != nil {
		out.Active = !b.session.inherited && (err == nil || errors.Is(err, errWaiting))
		for _, x := range b.session.stacks {
			x.addStatus(out)
		}
	}
	out.Members = sortedSet(out.Members)
	out.Unreachable = sortedSet(out.Unreachable)
	if detailed {
		_ = b.cfg.Within(func() error { // counters that cannot be read are omitted
			out.Dropped = readCounters(owned.Balancer, "drop-", dropReasons...)
			maps.Copy(out.Dropped, readCounters(owned.BalancerGuard, "drop-", dropMasquerade))
			out.Packets = readCounters(owned.Balancer, "count-", events...)
			return nil
		})
	}
	return out
}

func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

func (x *stack) addStatus(out *status.Balancer) {
	for _, a := range x.addresses {
		if len(a.frontends) > 0 {
			out.Addresses++
		}
	}
	for name := range x.members {
		addr, isPeer := x.view.peers[name]
		switch state := x.reach[name]; {
		case name == x.view.self:
			out.Members = append(out.Members, name)
		case !isPeer, state == unreachable, x.prober.silent(addr):
			out.Unreachable = append(out.Unreachable, name)
		case state == reachable:
			out.Members = append(out.Members, name)
		}
	}
}

// sentPackets returns the number of clients' packets that have entered the tunnel, or 0 if it cannot be read.
func (s *session) sentPackets() (packets uint64) {
	_ = s.cfg.Within(func() error {
		packets = readCounters(owned.Balancer, "count-", "sent")["sent"]
		return nil
	})
	return packets
}

// readCounters returns the packets of both families, by the name of the chain without its prefix.
func readCounters(tables [2]owned.Table, prefix string, names ...string) map[string]uint64 {
	const attrPackets = 2 // NFTA_COUNTER_PACKETS
	out := map[string]uint64{}
	add := func(r nft.Rule) {
		for e := range r.Exprs() {
			if e.Name == "counter" {
				out[strings.TrimPrefix(r.Chain, prefix)] += e.Attrs().U64(attrPackets)
			}
		}
	}
	_ = nft.With(func(c *nft.Conn) (err error) {
		for _, table := range tables {
			for _, name := range names {
				err = errors.Join(err, c.Rules(table.Table, prefix+name, add))
			}
		}
		return err
	})
	return out
}

// AddStatus implements features.Reporter.
func (b *Balancer) AddStatus(st *status.Status, detailed bool) { st.Balancer = b.Status(detailed) }

// AddHandlers adds the balancer's state to this node's rows of /service.
func (b *Balancer) AddHandlers(to *status.Config) {
	explain := to.Service
	if explain == nil {
		return
	}
	to.Service = func(id model.ServiceID) []model.ServiceRoute {
		routes := explain(id)
		for i, r := range routes {
			if !r.Expected {
				routes[i].Balancing = b.ExplainService(id, r.Address)
			}
		}
		return routes
	}
}
