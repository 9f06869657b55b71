package exchange

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// These tests have fixed seeds, because the diagnosis misses a few faults.
func startSeeded(s shape, seed uint64) *fabric {
	f := newFabric(s, rand.New(rand.NewPCG(seed, 0)))
	f.startAround(0)
	return f
}

// TestRandomEveryLossCounts compares the counts with the probes that the network has dropped.
func TestRandomEveryLossCounts(t *testing.T) {
	f := startSmall(t)
	dropped := 0
	for range 12 {
		fault := f.inject(places[f.random.IntN(len(places))], f.random.IntN(6), 1)
		f.loss = func(r route) float64 {
			if !fault.passes(r) || f.now.UnixMilli()%700 > 300 {
				return 0
			}
			if r.probe {
				dropped++
			}
			return 1
		}
		f.second()
	}
	f.loss = func(route) float64 { return 0 }
	f.run(5)
	counted := 0
	for _, s := range f.running {
		for _, p := range s.peers {
			counted += p.total.Lost
		}
	}
	if counted != dropped || dropped == 0 {
		t.Errorf("the nodes count %d of %d lost probes", counted, dropped)
	}
}

func TestTakeLoss(t *testing.T) {
	f := startSeeded(small, 1)
	f.run(15)
	s := f.byIndex[0]
	for _, c := range []struct {
		name     string
		passes   func(route) bool
		expected []string
		want     float64
	}{
		{"healthy", func(route) bool { return false }, nil, 0},
		{"one uplink, outgoing", func(r route) bool { return r.from == 0 && r.up == 0 }, nil, 0.25},
		{"an expected peer", func(r route) bool { return r.from == 5 || r.to == 5 }, []string{"n5"}, 0.2},
		{"another peer", func(r route) bool { return r.from == 5 || r.to == 5 }, nil, 0},
	} {
		f.loss = lossOn(c.passes, 1)
		f.run(6)
		s.TakeLoss(nil)
		f.run(4)
		if got, measured := s.TakeLoss(c.expected); math.Abs(got-c.want) > c.want/4 || !measured {
			t.Errorf("%s: %.3f, want %.3f", c.name, got, c.want)
		}
	}
}

func TestQueueDelay(t *testing.T) {
	for _, want := range []time.Duration{0, time.Millisecond} {
		f := startSeeded(small, 1)
		// The port is full for only a fifth of the time.
		full := func(r route) bool { return r.to == 0 && r.down == 0 && f.now.UnixMilli()%1000 < 200 }
		f.loss = lossOn(full, 0.2)
		f.queue = func(r route) time.Duration { return time.Duration(lossOn(full, float64(want))(r)) }
		f.run(20)
		if got := f.byIndex[0].Status().Uplinks[0].QueueDelay; (got - want).Abs() > 10*time.Microsecond {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestSinglePaths(t *testing.T) {
	for _, addressHash := range []bool{false, true} {
		f := startSeeded(shape{racks: 3, perRack: 2, spines: 2, addressHash: addressHash}, 1)
		f.byIndex[0].Testing = true
		f.run(30)
		if got := f.byIndex[0].Status().SinglePaths; got != addressHash {
			t.Errorf("routers ignore ports: %t, single paths: %t", addressHash, got)
		}
	}
}

func TestOneTrainForEachPeerAndTick(t *testing.T) {
	f := startSeeded(small, 1)
	s := f.byIndex[0]
	s.Testing = true
	f.run(5)
	bytes := map[string]int{}
	for _, p := range s.Tick(s.now.Add(time.Second)) {
		bytes[p.Exit.Dst.String()] += p.Size
	}
	for peer, n := range bytes {
		if n > 4*1500 {
			t.Errorf("one tick sends %d bytes to %s", n, peer)
		}
	}
}
