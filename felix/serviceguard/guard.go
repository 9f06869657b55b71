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
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/nftables/nft"
	"github.com/causeway-net/causeway/felix/nftables/owned"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Guard reconciles the nftables table.
type Guard struct {
	loop  *reconcile.Loop
	table *owned.Reconciler // belongs to the loop

	mu     sync.Mutex
	ranges []netip.Prefix // nil until the first Set; the previous agent's table is kept until then
	reject bool
	err    error
}

// New returns a Guard. It changes nothing in the kernel until Set is called. resync is the interval of full reads of
// the kernel. 0 selects the default of package reconcile.
func New(log *slog.Logger, resync time.Duration) *Guard {
	g := &Guard{}
	g.loop = (&reconcile.Loop{Name: "unserved", Log: log, Apply: g.apply, Resync: resync}).Init()
	g.table = owned.New(owned.Services, log, g.loop.Poke)
	return g
}

func (g *Guard) String() string { return "unserved" }

// Set replaces the Service ranges. With reject, the sender of a dropped packet gets an ICMP error. Set does not block.
func (g *Guard) Set(ranges []netip.Prefix, reject bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ranges != nil && slices.Equal(g.ranges, ranges) && g.reject == reject {
		return
	}
	g.ranges, g.reject = append([]netip.Prefix{}, ranges...), reject
	g.loop.Poke()
}

// Err returns the error of the last attempt to write the table, or nil.
func (g *Guard) Err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.err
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
	g.mu.Lock()
	defer g.mu.Unlock()
	g.err = err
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
		chain = chain.Adopting("") // releases 0035af7 and d06be91 wrote the same rules without comments
	}
	return append(out, chain)
}
