// These simulations have one goroutine, so the race detector would only make them ten times slower.

//go:build !race

package exchange

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestSpineLink_Slow drops 1 % on a ToR-spine link. It carries few flows of each node, so the whole rack is simulated.
func TestSpineLink_Slow(t *testing.T) {
	if *trials == 0 {
		if _, named := spineLinkTrial(t, 4, rand.New(rand.NewPCG(1, 0))); !named {
			t.Error("no node names the link")
		}
		return
	}
	random := newRandom(t)
	for _, spines := range []int{4, 8, 16} {
		var times []int
		for range *trials {
			if seconds, named := spineLinkTrial(t, spines, random); named {
				times = append(times, seconds)
			}
		}
		slices.Sort(times)
		t.Logf("RESULT %d spines: %d of %d exact, after %v s", spines, len(times), *trials, times)
	}
}

// spineLinkTrial waits two minutes for an exact diagnosis. It fails the test at a wrong one.
func spineLinkTrial(t *testing.T, spines int, random *rand.Rand) (seconds int, named bool) {
	f := newFabric(shape{racks: 6, perRack: 8, spines: spines}, random)
	for node := range f.cluster {
		f.startAround(node)
	}
	f.run(5)
	return f.awaitDiagnosis(t, f.inject("spine link", 0, 0.01), 120)
}
