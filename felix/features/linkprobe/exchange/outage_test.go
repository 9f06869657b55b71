// These simulations have one goroutine, so the race detector would only make them ten times slower.

//go:build !race

package exchange

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/status"
)

// wantNamed runs until a node reports the fault with about the given loss. It fails at a report of another place.
func (f *fabric) wantNamed(t *testing.T, fault *injected, loss float64) {
	t.Helper()
	named := false
	for range 45 {
		f.second()
		for _, r := range f.faults() {
			if !slices.ContainsFunc(r.Causes(), fault.names) {
				t.Errorf("%v is reported as %v", fault, r)
				return
			}
			named = named || len(r.Alternatives) == 0 && math.Abs(r.Loss-loss) < loss/2
		}
	}
	if !named {
		t.Errorf("no node names %v with a loss of %.2f: %v", fault, loss, f.faults())
	}
}

func TestDeadPlaces_Slow(t *testing.T) {
	for seed := range uint64(2) {
		for _, place := range []string{"uplink", "ToR", "spine"} {
			for _, healthySeconds := range []int{0, 10} {
				f := startSeeded(small, seed)
				f.run(healthySeconds)
				fault := f.inject(place, 0, 1)
				f.loss = lossOn(fault.passes, 1)
				f.wantNamed(t, fault, 1)
			}
		}
	}
}

// TestShortOutages_Slow has outages of 40 ms, whose period divides a second.
func TestShortOutages_Slow(t *testing.T) {
	for seed := range uint64(2) {
		for _, place := range []string{"uplink", "ToR"} {
			f := startSeeded(small, seed)
			f.run(10)
			fault := f.inject(place, 0, 1)
			f.loss = lossOn(func(r route) bool { return fault.passes(r) && f.now.UnixMilli()%200 < 40 }, 1)
			f.wantNamed(t, fault, 0.2)
		}
	}
}

func TestBlackHoleForSomeFlows_Slow(t *testing.T) {
	for seed := range uint64(2) {
		f := startSeeded(small, seed)
		f.run(10)
		fault := f.inject("uplink", 0, 1)
		f.loss = lossOn(func(r route) bool { return fault.passes(r) && r.port%3 == 0 }, 1)
		f.wantNamed(t, fault, 1.0/3)
		if !slices.ContainsFunc(f.running, func(s *simulated) bool { return strings.Contains(strings.Join(s.deadPaths(), ""), "through eth") }) {
			t.Error("no node lists its dead paths")
		}
	}
}

// TestRouterLosesSomePairs_Slow has a ToR that drops packets of half of all address pairs.
func TestRouterLosesSomePairs_Slow(t *testing.T) {
	for seed := range uint64(4) {
		f := startSeeded(small, seed)
		f.run(10)
		lossy := map[[2]int]bool{}
		for _, pair := range f.random.Perm(36)[:18] {
			lossy[[2]int{pair / 6, pair % 6}] = true
		}
		f.loss = lossOn(func(r route) bool { return (r.up == 0 || r.down == 0) && lossy[[2]int{r.from, r.to}] }, 0.1)
		f.run(40)
		faults := f.faults()
		exactUplink := func(r status.LinkFault) bool { return r.Kind == status.CauseUplink && len(r.Alternatives) == 0 }
		if len(faults) == 0 || slices.ContainsFunc(faults, exactUplink) {
			t.Errorf("seed %d: %v", seed, faults)
		}
	}
}
