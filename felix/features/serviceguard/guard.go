// Package serviceguard drops packets from outside the node to unused addresses in an advertised Service range.
// Otherwise the node would forward them to its default router, which routes the range back to the nodes, and they would
// loop until their TTL expires.
//
// A blackhole route does not work here. The kernel routes locally generated packets before DNAT, so the host could not
// reach its own Services. The rules therefore run in the forward hook, after kube-proxy's DNAT. A packet that still has
// a destination in the range at that point matches no Service.
package serviceguard

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Guard reconciles the nftables table.
type Guard struct {
	proxy bool
	loop  *reconcile.Loop
	table *owned.Reconciler // belongs to the loop

	mu     sync.Mutex
	ranges []netip.Prefix // nil until the first Set; the previous agent's table is kept until then
	reject bool
}

// New returns a Guard. proxy is set if a service proxy runs on the node. Without one, blackhole routes drop the packets.
func New(env features.Env, proxy bool) *Guard {
	g := &Guard{proxy: proxy}
	g.loop = (&reconcile.Loop{Name: "unserved", Log: env.Log, Apply: g.apply, Resync: env.Resync}).Init()
	g.table = owned.New(owned.Services, env.Log, g.loop.Poke)
	return g
}

func (g *Guard) String() string { return "unserved" }

// Needs implements features.Guarded.
func (g *Guard) Needs() features.Inputs { return features.BGPConfiguration }

// Use implements features.Switched. The Guard does not search for a previous agent's table, so one may always be left.
func (g *Guard) Use(snap *model.Snapshot) features.Use {
	if len(g.guarded(snap)) > 0 {
		return features.Enabled
	}
	return features.Leftover
}

func (g *Guard) guarded(snap *model.Snapshot) []netip.Prefix {
	if !g.proxy || snap.Felix.ServiceLoop == model.ServiceLoopDisabled {
		return nil
	}
	return dataplane.Reserved(snap)
}

// Set implements features.Configured.
func (g *Guard) Set(snap *model.Snapshot) {
	ranges := g.guarded(snap)
	reject := snap.Felix.ServiceLoop == model.ServiceLoopReject
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ranges != nil && slices.Equal(g.ranges, ranges) && g.reject == reject {
		return
	}
	g.ranges, g.reject = append([]netip.Prefix{}, ranges...), reject
	g.loop.Poke()
}

// Faults implements features.Feature.
func (g *Guard) Faults() (out fault.List) {
	g.mu.Lock()
	defer g.mu.Unlock()
	out.AddErr(faultFailed, "unserved: ", g.loop.Err())
	if g.reject && !g.proxy {
		out.Add(faultNoReject, "FelixConfiguration",
			"FelixConfiguration: serviceLoopPrevention is Reject, but a host without a service proxy drops the packets by a blackhole route: set it to Drop")
	}
	return out
}

// Run reconciles the table until ctx is cancelled. The table remains in the kernel afterwards (I3).
func (g *Guard) Run(ctx context.Context) error {
	defer g.table.Close()
	return g.loop.Run(ctx)
}

func (g *Guard) apply(ctx context.Context, resync bool) error {
	g.mu.Lock()
	ranges, reject := g.ranges, g.reject
	g.mu.Unlock()
	if ranges == nil {
		return nil
	}
	err := g.table.Sync(ctx, objects(ranges, reject), resync)
	if reject && nft.IsModuleError(err) { // the packets must not loop
		err = errors.Join(err, g.table.Sync(ctx, objects(ranges, false), false))
	}
	return err
}

// objects returns the content of the table. Without ranges there is no table.
func objects(ranges []netip.Prefix, reject bool) (out []owned.Object) {
	if len(ranges) == 0 {
		return nil
	}
	action := "drop"
	if reject {
		action = "reject with icmpx type port-unreachable"
	}
	// Exempt packets from pods, which may need to reach external hosts inside such a range.
	rules := []string{`iifname "cali*" return`}
	for _, f := range []struct{ set, kind, match string }{{"ranges4", "ipv4_addr", "ip"}, {"ranges6", "ipv6_addr", "ip6"}} {
		otherFamily := func(p netip.Prefix) bool { return p.Addr().Is6() != (f.match == "ip6") }
		out = append(out, owned.Set(f.set, f.kind, owned.Interval))
		out = append(out, owned.Ranges(f.set, slices.DeleteFunc(slices.Clone(ranges), otherFamily))...)
		rules = append(rules, f.match+" daddr @"+f.set+" ct status & dnat == 0 counter "+action)
	}
	// Priority 10 follows the filter table (0), where kube-proxy rejects connections to Services without endpoints.
	chain := owned.Chain("forward", "filter hook forward priority 10", rules...)
	if !reject {
		chain = chain.Adopting("") // releases 0.2.0 and 0.3.0 wrote the same rules without comments
	}
	return append(out, chain)
}

var (
	faultFailed = fault.Declare("service-loop-possible", fault.Warning,
		"Packets to unused addresses of a Service range may loop, or are not rejected.",
		"Install the kernel module that the message names. The agent retries.")
	faultNoReject = fault.Declare("service-loop-reject-ignored", fault.Info,
		"A host without a service proxy drops the packets that it should reject.", "Set serviceLoopPrevention to Drop.")
)
