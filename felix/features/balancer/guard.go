package balancer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/model"
)

// dropMasquerade is the reason of the guard's drops.
const dropMasquerade = "masquerade"

// guard keeps kube-proxy from masquerading the outside clients of the balanced ranges, in one family. Policy would
// evaluate a node's address instead of the client's.
//
// Its table depends on no Service, link or probe. It therefore covers each packet that the balancer's rules miss, also
// on a node that does not balance.
type guard struct {
	family family
	log    *slog.Logger
	table  *owned.Reconciler
	view   *view // nil while the family has no range
	// gap is set if the table was missing or outdated since the last call of deleteFlows.
	gap bool
	// kept is the number of masqueraded TCP and SCTP connections after that call.
	kept int
	// clean is set if that call had the current ranges, and has kept none. Any such connection has then used a gap.
	clean bool
}

func newGuard(f family, log *slog.Logger, changed func()) *guard {
	g := &guard{family: f, log: log, table: owned.New(owned.BalancerGuard[f], log, changed)}
	g.table.Damaged = func(error) { g.gap = true }
	return g
}

// setView sets the ranges and the cluster's addresses. nil disables the guard.
func (g *guard) setView(v *view) {
	if v != nil && (g.view == nil || !slices.Equal(g.view.ranges, v.ranges)) {
		g.gap = true
		g.clean = false
	}
	g.view = v
}

func (g *guard) sync(ctx context.Context, resync bool) error {
	if g.view == nil {
		err := g.table.Sync(ctx, nil, resync)
		g.gap = err != nil
		g.kept = 0
		return err
	}
	err := g.table.Sync(ctx, guardObjects(g.view, true), resync)
	if nft.IsModuleError(err) {
		err = g.table.Sync(ctx, guardObjects(g.view, false), false)
	}
	if err != nil {
		g.gap = true
		return err
	}
	if g.gap {
		err = g.deleteFlows(ctx)
		g.gap = err != nil
	}
	return err
}

// guardObjects returns the content of the table. Unless complete is set, the rules need only the module nft_ct.
//
// kube-proxy must masquerade a connection to another node, or the replies would bypass its translation. The rules
// therefore match the destination, and not kube-proxy's mark, whose bit is configurable.
func guardObjects(v *view, complete bool) []owned.Object {
	const balanced = "ct original $ip daddr @ranges ct original $ip daddr != @nodes "
	// The state "new" would also match an older flow without replies, whose machine may have migrated to another node.
	const firstPacket = "ct status & confirmed == 0 "
	chains := []chain{
		// Priority 10 follows the filter table, where kube-proxy rejects the connections to a Service without endpoints.
		base("forward", "filter hook forward priority 10", firstPacket+balanced+"ct status dnat goto translated"),
		regular("translated",
			"jump internal",
			when(complete, "oifname $pod accept"),
			"$ip daddr @pools goto drop-"+dropMasquerade,
			"$ip daddr @nodes goto drop-"+dropMasquerade,
		),
		regular("drop-"+dropMasquerade, "counter drop"),
		internalChain,
	}
	if complete {
		chains = append(chains,
			// IPVS forwards through this hook.
			base("output", "filter hook output priority 10", firstPacket+balanced+"fib saddr type != local goto translated"),
			// A local pod replies through this node anyway. The first NAT of a connection is its only one.
			base("nat", "nat hook postrouting priority 80", "oifname $pod "+balanced+"goto keep-source"),
			regular("keep-source", "jump internal", "fib saddr type != local snat $ip to $ip saddr"),
		)
	}
	d := newDialect(v.family, 0)
	return slices.Concat(d.chains(chains...), d.clusterSets(v), d.rangeSet("ranges", v.ranges), d.rangeSet("pools", v.pools))
}

// deleteFlows deletes the conntrack entries of masqueraded UDP flows. Such an entry lasts for as long as its client
// sends. Other connections would break, so they stay if they can be older than the guard.
func (g *guard) deleteFlows(ctx context.Context) error {
	table := conntrack.NewTable()
	own, err := table.Own(ctx)
	if err != nil {
		return err
	}
	g.kept = 0
	isMasqueradedFlow := func(f *conntrack.Flow) bool {
		client := f.Source.Addr()
		if f.ReplyTo.Addr() == client || !g.view.guards(client, f.First.Addr()) || !g.view.inCluster(f.Destination.Addr()) {
			return false
		}
		_, fromHost := own[client]
		fromPod := contains(g.view.pools, client) && strings.HasPrefix(table.Route(client), model.WorkloadPrefix)
		if fromHost || fromPod {
			return false
		}
		if g.clean || f.Protocol == unix.IPPROTO_UDP {
			return true
		}
		if f.Established() || f.Protocol == unix.IPPROTO_SCTP {
			g.kept++
		}
		return false
	}
	flows, err := table.Delete(ctx, uint8(g.family.number()), isMasqueradedFlow)
	if err != nil {
		return fmt.Errorf("delete the masqueraded flows: %w", err)
	}
	g.clean = g.kept == 0
	if flows+g.kept > 0 {
		g.log.Info("masqueraded clients of balanced addresses found", "family", g.family.String(), "deleted", flows, "kept", g.kept)
	}
	return nil
}

// guards reports whether the guard applies to a connection.
func (v *view) guards(client, to netip.Addr) bool {
	return contains(v.ranges, to) && !v.nodes[to] && !v.nodes[client] && !contains(v.pods, client)
}

// inCluster reports whether policy can apply to an endpoint. kube-proxy may masquerade the connections to other ones.
func (v *view) inCluster(endpoint netip.Addr) bool {
	return v.nodes[endpoint] || contains(v.pools, endpoint)
}

func contains(prefixes []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// syncGuards applies a snapshot to the guards of both families. With recount, a resync updates their numbers of kept
// connections. b.passing is held.
func (b *Balancer) syncGuards(ctx context.Context, snap *model.Snapshot, resync, recount bool) (err error) {
	if snap == nil { // the previous agent's tables stay (I4)
		return nil
	}
	changed := snap != b.guarded
	b.guarded = snap
	for _, g := range b.guards {
		if changed {
			g.setView(b.guardView(snap, g.family))
		}
		if resync && recount && g.kept > 0 {
			g.gap = true
		}
		if changed || resync || g.gap || g.table.Stale() {
			err = errors.Join(err, g.sync(ctx, resync))
		}
	}
	return err
}

func (b *Balancer) guardView(snap *model.Snapshot, f family) *view {
	v := newView(snap, b.cfg.Node, 0, f)
	if len(v.ranges) == 0 || !b.hasFamily(f) {
		return nil
	}
	return v
}
