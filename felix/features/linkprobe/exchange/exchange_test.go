package exchange

import (
	"bytes"
	"slices"
	"testing"
	"time"
)

func startSmall(t *testing.T) *fabric {
	f := newFabric(small, newRandom(t))
	f.startAround(0)
	f.run(10)
	return f
}

// wantClean fails if any node has counted a lost probe, or none at all.
func (f *fabric) wantClean(t *testing.T) {
	t.Helper()
	probes := 0
	for _, s := range f.running {
		for _, flow := range s.inboundFlows() {
			probes += flow.Probes
			if flow.Lost > 0 {
				t.Fatalf("n%d counts a loss: %+v", s.index, flow)
			}
		}
	}
	if probes == 0 {
		t.Fatal("no probe was counted")
	}
}

func TestRandomRestartsAreNoLoss(t *testing.T) {
	f := startSmall(t)
	for range 100 {
		s := f.running[f.random.IntN(len(f.running))]
		if f.random.IntN(2) == 0 {
			f.restart(s)
		} else {
			s.paused = true
		}
		f.run(2 + f.random.IntN(12))
		s.paused = false
		f.wantClean(t)
	}
	f.run(40)
	for _, s := range f.running {
		if st := s.Status(); len(st.Peers) != 5 || st.DeadPaths != nil || st.Uplinks[0].RoundTrip < oneWay || st.Uplinks[0].RoundTrip > 2*oneWay {
			t.Errorf("n%d: %+v", s.index, st)
		}
	}
}

func lossOn(passes func(route) bool, rate float64) func(route) float64 {
	return func(r route) float64 {
		if passes(r) {
			return rate
		}
		return 0
	}
}

func TestRandomOverloadIsNoLoss(t *testing.T) {
	f := startSmall(t)
	s := f.byIndex[0]
	f.loss = lossOn(func(r route) bool { return r.from == 0 || r.to == 0 }, 0.2)
	for range 30 {
		s.Overloaded(f.now.Add(s.skew))
		f.second()
		f.wantClean(t)
	}
	if s.discarded == 0 || f.byIndex[1].discarded == 0 {
		t.Error("both ends must count the discarded probes")
	}
}

func TestRandomBurstIsNoFault(t *testing.T) {
	f := startSmall(t)
	background := func(route) float64 { return 3e-4 }
	f.loss = background
	f.run(40)
	f.loss = lossOn(func(r route) bool { return r.up == 0 || r.down == 0 }, 0.3)
	f.run(3)
	f.loss = background
	for range 40 {
		f.second()
		if faults := f.faults(); faults != nil {
			t.Fatal(faults)
		}
	}
}

func TestRandomLossOfOneFamily(t *testing.T) {
	f := startSmall(t)
	f.loss = lossOn(func(r route) bool { return r.from == 0 && r.up == 1 && r.v6 }, 0.1)
	began := f.now.Add(f.byIndex[0].skew).Unix() // by the simulated clock
	f.run(60)
	faults := f.faults()
	if len(faults) != 1 {
		t.Fatal(faults)
	}
	got := faults[0]
	if got.Place != "n0/eth1" || got.Family != "IPv6" || got.Router != torID(1) || got.Loss < 0.07 || got.Loss > 0.13 {
		t.Error(got)
	}
	for _, tracked := range f.byIndex[0].faults {
		if first := tracked.since.Unix(); first < began-2 || first > began+8 {
			t.Errorf("the fault began at %d, not at %d", began, first)
		}
	}
}

// TestRandomReplay sends some recorded packets again, to all nodes. An accepted probe would be a train with losses.
func TestRandomReplay(t *testing.T) {
	f := startSmall(t)
	var recorded []Arrival
	f.tap = func(_ *simulated, a Arrival) {
		if f.random.IntN(100) == 0 {
			a.Payload = bytes.Clone(a.Payload)
			recorded = append(recorded, a)
		}
	}
	for second := range 60 {
		if second == 20 {
			s := f.byIndex[0]
			s.skew -= 15*time.Second + 1
			s.Node = New("n0", testKey, f.now.Add(s.skew), f.random)
			f.connect(s)
		}
		f.second()
		for _, a := range recorded {
			damaged := Arrival{Payload: bytes.Clone(a.Payload)}
			damaged.Payload[f.random.IntN(len(a.Payload))] ^= 1 << f.random.IntN(8)
			for _, s := range f.running {
				s.Receive(a, f.now.Add(s.skew))
				s.Receive(damaged, f.now.Add(s.skew))
				s.Receive(Arrival{Payload: a.Payload[:f.random.IntN(len(a.Payload))]}, f.now.Add(s.skew))
			}
		}
		f.wantClean(t)
	}
}

// TestWrongKeyWithRandomPorts also covers an older agent, which must get one small packet per second.
func TestWrongKeyWithRandomPorts(t *testing.T) {
	f := startSmall(t)
	other := f.byIndex[0]
	other.sealer = newSealer([]byte("another key"))
	f.run(45)
	packets := 0
	f.tap = func(to *simulated, a Arrival) {
		if to == other && len(a.Payload) > 100 {
			t.Errorf("a packet has %d bytes", len(a.Payload))
		}
		if to == other {
			packets++
		}
	}
	f.run(60)
	f.wantClean(t)
	if st := f.byIndex[1].Status(); packets < 5*59 || packets > 5*61 || !slices.Equal(st.Silent, []string{"n0"}) || st.DeadPaths != nil {
		t.Errorf("%d packets; %+v", packets, st)
	}
}

func TestRandomPortsRotate(t *testing.T) {
	f := startSmall(t)
	s := f.byIndex[0]
	first := slices.Clone(s.peers[0].flows)
	for range 47 {
		f.run(10)
		f.connect(s)
	}
	f.wantClean(t)
	if now := s.peers[0].flows; len(now) != 24 || slices.ContainsFunc(now, func(x *flow) bool { return slices.Contains(first, x) }) {
		t.Errorf("of %d flows some still have their first port", len(now))
	}
}

func TestSelectPeers(t *testing.T) {
	for _, racks := range []int{1, 2, 100} {
		f := newFabric(shape{racks: racks, perRack: 4}, nil)
		for node := range f.cluster {
			peers := f.peersOf(node)
			sameRack := func(peer int) bool { return peer/4 == node/4 }
			oneSided := func(peer int) bool { return peer == node || !slices.Contains(f.peersOf(peer), node) }
			if len(peers) < 2 || len(peers) > MaxPeers || !slices.ContainsFunc(peers, sameRack) || slices.ContainsFunc(peers, oneSided) {
				t.Fatalf("%d racks: n%d has the peers %v", racks, node, peers)
			}
		}
	}
}

func TestRandomClaims(t *testing.T) { testClaims(t, shape{racks: 4, perRack: 3, spines: 2}) }

// testClaims lets all nodes claim at once.
func testClaims(t *testing.T, s shape) {
	f := newFabric(s, newRandom(t))
	for node := range f.cluster {
		f.startAround(node)
	}
	f.run(5)
	since := f.now
	admitted := func(nodes []*simulated, seconds int) (out []*simulated) {
		for range seconds {
			f.second()
			out = slices.DeleteFunc(slices.Clone(nodes), func(s *simulated) bool { return s.Claim(since) >= 3 })
		}
		return out
	}
	first := admitted(f.running, int(ClaimDelay.Seconds()))
	waiting := slices.DeleteFunc(slices.Clone(f.running), func(s *simulated) bool { return slices.Contains(first, s) })
	during := admitted(waiting, claimLifetime/2)
	after := admitted(waiting, claimLifetime/2+5)
	if len(first) != 3 || len(during) != 0 || len(after) != 3 {
		t.Errorf("admitted %d at first, %d more while those restart, and %d after their claims expired", len(first), len(during), len(after))
	}
}

// FuzzMessage sends authentic messages with any content.
func FuzzMessage(f *testing.F) {
	for k := range byte(5) {
		f.Add(k, bytes.Repeat([]byte{1}, 60))
		f.Add(k, bytes.Repeat([]byte{0xff}, 60))
	}
	f.Fuzz(func(t *testing.T, k byte, body []byte) {
		fabric := newFabric(shape{racks: 2, perRack: 1, spines: 1}, newRandom(t))
		fabric.startAround(0)
		to, from := fabric.byIndex[0], fabric.byIndex[1]
		to.Testing = true
		fabric.run(4)
		header := codec{}
		header.message(&message{from: from.id, to: to.id, time: from.stamp(from.now) + 1e6, echo: from.peers[0].echo, epoch: from.epoch})
		header.buf[0] = k
		size := len(header.buf) + len(body)
		datagram := slices.Concat(Cookie(testKey), []byte{byte(size >> 8), byte(size)}, header.buf, body)
		to.Receive(Arrival{Payload: append(datagram, to.sealer.sign(datagram)...)}, to.now)
		fabric.run(3)
		if st := to.Status(); len(st.Peers) != 1 {
			t.Errorf("%+v", st)
		}
	})
}
