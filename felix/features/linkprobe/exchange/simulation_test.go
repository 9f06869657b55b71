// These simulations have one goroutine, so the race detector would only make them ten times slower.

//go:build !race

package exchange

import (
	"flag"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/internal/status"
)

var trials = flag.Int("trials", 0, "random trials for each row of TestSimulation_Slow; 0 runs a few with a fixed seed")

type tally struct {
	faults, wrong int
	repeated      int   // trials with more entries in `problems` than faults
	seconds       []int // of each exact diagnosis
	idle, peak    uint64
}

// trial injects faults for 30 s, and then watches the diagnoses end.
func (s *tally) trial(t *testing.T, f *fabric, observer *simulated, faults ...*injected) {
	f.run(10)
	sent := observer.sent
	f.run(10)
	s.idle = max(s.idle, (observer.sent-sent)/10)
	healthy := f.loss
	f.loss = func(r route) (p float64) {
		for _, i := range faults {
			if r.size > i.above && i.passes(r) {
				p += (1 - p) * i.rate
			}
		}
		return p + healthy(r)
	}
	s.faults += len(faults)
	open, wrong := slices.Clone(faults), false
	for second := 1; second <= 52; second++ {
		f.second()
		reported := f.faults()
		for _, r := range reported {
			isTrue := func(i *injected) bool { return i.names(r.LinkCause) || slices.ContainsFunc(r.Alternatives, i.names) }
			if !wrong && !slices.ContainsFunc(faults, isTrue) {
				wrong = true
				s.wrong++
				t.Logf("WRONG after %d s of %v: %v", second, faults, r)
			}
		}
		open = slices.DeleteFunc(open, func(i *injected) bool {
			named := slices.ContainsFunc(reported, i.exactly)
			if named {
				s.seconds = append(s.seconds, second)
			}
			return named
		})
		switch second {
		case 20:
			sent = observer.sent
		case 30:
			if entries := status.MergeLinkFaults(map[string][]status.LinkFault{"": reported}); len(entries) > len(faults) {
				s.repeated++
				t.Logf("REPEATED %v: %v", faults, entries)
			}
			if len(open) > 0 {
				t.Logf("missed %v of %v: %v", open, faults, reported)
			}
			s.peak = max(s.peak, (observer.sent-sent)/10)
			open = nil
			f.loss = healthy
		}
	}
	if left := f.faults(); len(left) > 0 {
		t.Errorf("22 s after the end of %v: %v", faults, left)
	}
}

// TestSimulation_Slow measures the accuracy, the time to a diagnosis and the rate of a node.
func TestSimulation_Slow(t *testing.T) {
	large := shape{racks: 125, perRack: 40, spines: 4}
	for _, row := range []struct {
		name       string
		shape      shape
		rate       float64 // 0: 1 to 20 %, or all large packets
		background float64
		uplinks    int // further lossy uplinks
		pairs      bool
		first      int // the index of the first trial's place
		minExact   float64
	}{
		{name: "6 nodes", shape: small, minExact: 0.95},
		{name: "6 nodes 1 percent", shape: small, rate: 0.01, minExact: 0.8},
		{name: "6 nodes pairs", first: 2, shape: small, pairs: true, minExact: 0.7},
		{name: "6 nodes triples", first: 4, shape: small, rate: 0.1, uplinks: 2, minExact: 0.7},
		{name: "6 nodes background", shape: small, background: 2e-4, minExact: 0.7},
		{name: "6 nodes no ICMP", first: 3, shape: shape{racks: 3, perRack: 2, spines: 2, noICMP: true}, minExact: 0.8},
		{name: "6 nodes bonds", shape: shape{racks: 3, perRack: 2, spines: 2, bonds: true}, minExact: 0.8},
		{name: "6 nodes address hash", shape: shape{racks: 3, perRack: 2, spines: 2, addressHash: true}, minExact: 0.6},
		{name: "96 nodes", shape: shape{racks: 12, perRack: 8, spines: 4}, minExact: 0.8},
		{name: "5000 nodes", shape: large, minExact: 0.8},
		{name: "5000 nodes 1 percent", shape: large, rate: 0.01, minExact: 0.6},
		{name: "5000 nodes 8 spines", shape: shape{racks: 125, perRack: 40, spines: 8}, minExact: 0.6},
		{name: "5000 nodes 16 spines", first: 4, shape: shape{racks: 125, perRack: 40, spines: 16}, minExact: 0.6},
	} {
		t.Run(row.name, func(t *testing.T) {
			random, count := rand.New(rand.NewPCG(1, 0)), len(places)
			if row.name != "6 nodes" {
				count = 1
			}
			if *trials > 0 {
				random, count = newRandom(t), *trials
			}
			var s tally
			for n := range count {
				f := newFabric(row.shape, random)
				f.loss = func(route) float64 { return row.background }
				node := random.IntN(len(f.cluster))
				for other := range f.cluster {
					if other == node || len(f.cluster) < 100 {
						f.startAround(other)
					}
				}
				faults := []*injected{f.inject(places[(row.first+n)%len(places)], node, row.rate)}
				if row.pairs {
					faults = append(faults, f.inject(places[random.IntN(4)], (node+f.perRack)%len(f.cluster), 0))
				}
				for rack := 1; rack <= row.uplinks; rack++ {
					faults = append(faults, f.inject("uplink", (node+rack*f.perRack)%len(f.cluster), row.rate))
				}
				s.trial(t, f, f.byIndex[node], faults...)
			}
			slices.Sort(s.seconds)
			tooFast := s.idle > 175 && row.background == 0 || s.peak > 680
			if float64(len(s.seconds)) < row.minExact*float64(s.faults) || s.wrong+s.repeated > s.faults/20 || tooFast {
				t.Fatalf("RESULT %d exact: %+v", len(s.seconds), s)
			}
			t.Logf("RESULT %d of %d exact within 30 s, median %d s; %d wrong, %d repeated; %d packets/s, %d while investigating",
				len(s.seconds), s.faults, s.seconds[len(s.seconds)/2], s.wrong, s.repeated, s.idle, s.peak)
		})
	}
}

func TestRandomClaims_Slow(t *testing.T) { testClaims(t, shape{racks: 12, perRack: 10, spines: 2}) }
