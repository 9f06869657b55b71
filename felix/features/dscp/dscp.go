// Package dscp sets the DSCP of the packets that annotated endpoints send to addresses outside all pools. It uses
// nftables with either policy backend. A node without such endpoints has no table.
package dscp

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Policy has the annotations of the endpoints.
type Policy interface {
	// DSCP returns the code points by source address. While known is false, the table stays as it is.
	DSCP() (values map[netip.Addr]uint8, known bool)
}

// Marker reconciles the table.
type Marker struct {
	loop   *reconcile.Loop
	policy Policy

	// These fields belong to the loop.
	table  *owned.Reconciler
	values map[netip.Addr]uint8 // the last known ones
	known  bool

	mu    sync.Mutex
	pools []netip.Prefix // nil until the first Set
}

// New returns a Marker.
func New(env features.Env, policy Policy) *Marker {
	m := &Marker{policy: policy}
	m.loop = (&reconcile.Loop{Name: m.String(), Log: env.Log, Apply: m.apply, Resync: env.Resync}).Init()
	m.table = owned.New(owned.DSCP, env.Log, m.loop.Poke)
	return m
}

func (m *Marker) String() string { return "dscp" }

// Set applies the pools of a snapshot. As for natOutgoing, a pool for load balancers alone is outside the cluster.
func (m *Marker) Set(snap *model.Snapshot) {
	pools := []netip.Prefix{}
	for i := range snap.Pools {
		if p := &snap.Pools[i]; len(p.AllowedUses) != 1 || !p.Allows(model.UseLoadBalancer) {
			pools = append(pools, p.CIDR)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.pools == nil || !slices.Equal(m.pools, pools) {
		m.pools = pools
		m.loop.Poke()
	}
}

// PodsChanged implements features.PerPod.
func (m *Marker) PodsChanged() { m.loop.Poke() }

// Wait blocks until a pass has handled the desired values, if there are any. It fails only if ctx ends, because a pod
// can run without its code point. Faults has the result of the pass.
func (m *Marker) Wait(ctx context.Context) error {
	if values, _ := m.policy.DSCP(); len(values) == 0 {
		return nil
	}
	m.loop.Request()
	return m.loop.Wait(ctx)
}

// Faults implements features.Feature.
func (m *Marker) Faults() (out fault.List) {
	out.AddErr(faultFailed, "dscp: ", m.loop.Err())
	return out
}

// Run reconciles the table until ctx is cancelled. The table remains in the kernel afterwards (I3).
func (m *Marker) Run(ctx context.Context) error {
	defer m.table.Close()
	return m.loop.Run(ctx)
}

func (m *Marker) apply(ctx context.Context, resync bool) error {
	m.mu.Lock()
	pools := m.pools
	m.mu.Unlock()
	if values, known := m.policy.DSCP(); known {
		m.values, m.known = values, true
	}
	if !m.known || pools == nil {
		return nil
	}
	return m.table.Sync(ctx, objects(m.values, pools), resync)
}

// objects returns the content of the table.
func objects(values map[netip.Addr]uint8, pools []netip.Prefix) (out []owned.Object) {
	if len(values) == 0 {
		return nil
	}
	rules := []string{`oifname "lo" return`}
	for _, f := range []struct{ ip, addr string }{{"ip", "ipv4_addr"}, {"ip6", "ipv6_addr"}} {
		v6, sources, exempt := f.ip == "ip6", "sources-"+f.ip, "pools-"+f.ip
		rules = append(rules, f.ip+" saddr vmap @"+sources)
		out = append(out, owned.Set(sources, f.addr+" : verdict"), owned.Set(exempt, f.addr, owned.Interval))
		out = append(out, owned.Ranges(exempt, slices.DeleteFunc(slices.Clone(pools), func(p netip.Prefix) bool { return p.Addr().Is6() != v6 }))...)
		for addr, value := range values {
			if addr.Is6() == v6 {
				chain := fmt.Sprintf("set-%s-%d", f.ip, value)
				out = append(out, owned.Element(sources, addr.String(), "goto "+chain),
					owned.Chain(chain, "", fmt.Sprintf("%[1]s daddr != @%[2]s counter %[1]s dscp set %[3]d", f.ip, exempt, value)))
			}
		}
	}
	// Here a packet has its destination after DNAT, and its source before natOutgoing or an egress address replaces it.
	// The host's own rules in the table mangle (-150) follow, and see the new value.
	return append(out, owned.Chain("postrouting", "filter hook postrouting priority -151", rules...))
}

var faultFailed = fault.Declare("dscp-not-set", fault.Warning,
	"The packets of annotated endpoints lack their DSCP.", "Install the kernel module that the message names. The agent retries.")
