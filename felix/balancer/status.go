package balancer

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/felix/nftables/owned"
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
		_ = b.cfg.within(func() error { // counters that cannot be read are omitted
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
	_ = s.cfg.within(func() error {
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

// maxListed limits the nodes and the Services that the warnings name.
const maxListed = 10

// Warnings returns the faults that need an operator.
func (b *Balancer) Warnings() (out []string) {
	st := b.Status(false)
	if st == nil {
		return nil
	}
	b.mu.Lock()
	err, guardErr, snap := b.err, b.guardErr, b.in.snap
	b.mu.Unlock()
	if err != nil && !st.Active {
		out = append(out, "balancer: "+err.Error()+". The node drops the balanced connections that kube-proxy would pass to other nodes")
	}
	if guardErr != nil {
		out = append(out, "balancer: policies may see this node's address instead of a client's: "+guardErr.Error())
	}
	for _, name := range st.Unreachable[:min(len(st.Unreachable), maxListed)] {
		out = append(out, fmt.Sprintf("balancer: %s does not reply through %s, so its endpoints get no connections from this node. "+
			"Connections to a Service without other endpoints are dropped; "+
			"check its problems, its version and its addresses, and allow UDP port %d and ICMP echo replies between the nodes",
			name, model.BalancerDevice, snap.BGP.Balancer.Port))
	}
	omitted, ignored := b.serviceWarnings()
	return slices.Concat(out, omitted[:min(len(omitted), maxListed)], ignored[:min(len(ignored), maxListed)])
}

// serviceWarnings describes the Services in a balanced range that stay with kube-proxy, and those with an ignored setting.
func (b *Balancer) serviceWarnings() (omitted, ignored []string) {
	b.passing.Lock()
	defer b.passing.Unlock()
	if b.session == nil {
		return nil, nil
	}
	for _, x := range b.session.stacks {
		for _, a := range x.addresses {
			for id, reason := range a.omitted {
				omitted = append(omitted, fmt.Sprintf("balancer: %s is not balanced at %s, because %s; change that, or use an address outside the balanced ranges%s",
					id, a.addr, reason, when(!x.view.nodes[a.addr], ". Its connections are dropped if a proxy translates them to another node")))
			}
			for id, setting := range a.ignored {
				ignored = append(ignored, fmt.Sprintf("balancer: %s has %s, but its outside clients get pods in all zones; "+
					"remove that setting, or use an address outside the balanced ranges", id, setting))
			}
		}
	}
	return sortedSet(omitted), sortedSet(ignored)
}
