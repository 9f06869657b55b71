package firewall

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/trace"
)

// Probe is a sample packet for a kind of traffic that the host must allow. Fields that vary within that traffic are
// left unspecified.
type Probe struct {
	trace.Packet
	What string // "new connections of pods"
}

// Checker checks the host's firewall and caches the results, for callers that poll.
type Checker struct {
	// IgnoredTables lists the nftables tables to skip. Optional.
	IgnoredTables []string

	drops cached[[]string]
	cidrs cached[[]netip.Prefix]
}

// A result is cached for minCacheTime, or for cacheFactor times the duration of the check if that is longer.
const (
	minCacheTime = 5 * time.Second
	cacheFactor  = 100
)

type cached[T any] struct {
	mu    sync.Mutex
	until time.Time
	value T
}

func (c *cached[T]) get(check func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if begin := time.Now(); !begin.Before(c.until) {
		c.value = check()
		c.until = time.Now().Add(max(minCacheTime, cacheFactor*time.Since(begin)))
	}
	return c.value
}

// Drops returns a message for each chain that certainly drops one of the probes.
func (w *Checker) Drops(ctx context.Context, probes ...Probe) []string {
	return w.drops.get(func() (out []string) {
		rules, err := Read(ctx, w.IgnoredTables...)
		if err != nil {
			return []string{fmt.Sprintf("cannot read its rules: %v", err)}
		}
		for _, p := range probes {
			for _, f := range rules.Evaluate(p.Packet) {
				if text := f.Where + " drops " + p.What; f.Drops && !slices.Contains(out, text) {
					out = append(out, text)
				}
			}
		}
		return out
	})
}

// ClusterCIDRs returns the result of ClusterCIDR for each IP family that has one.
func (w *Checker) ClusterCIDRs(ctx context.Context) []netip.Prefix {
	return w.cidrs.get(func() (out []netip.Prefix) {
		for _, v6 := range []bool{false, true} {
			if cidr, _ := ClusterCIDR(ctx, v6); cidr.IsValid() { // Drops reports rules that cannot be read
				out = append(out, cidr)
			}
		}
		return out
	})
}
