package recorder

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/test/sandbox"
)

const epoch flows.Millis = 1_790_000_000_000

var flow = &conntrack.Flow{
	Protocol: 6, Source: netip.MustParseAddrPort("10.0.0.1:40000"), ReplyTo: netip.MustParseAddrPort("10.0.0.1:40000"),
	Destination: netip.MustParseAddrPort("10.0.1.1:80"), First: netip.MustParseAddrPort("10.0.1.1:80"),
}

// counting sums the observations. The previous agent has stopped 10 s before epoch.
type counting struct {
	connections
	total        flows.Counters
	observations int
	idle, denied int // observations; idle ones count only here
}

func newCounting() *counting {
	c := new(counting)
	c.connections = connections{tracked: map[uint64]tracked{}, resumed: int64(epoch-10_000) * 1e6, subscribed: int64(epoch) * 1e6, record: func(o observation) bool {
		c.total.Add(&o.Counters)
		if o.Denied {
			c.denied++
		}
		if o.Idle {
			c.idle++
		} else {
			c.observations++
		}
		return true
	}}
	return c
}

func (c *counting) dumpAll(now flows.Millis, table ...conntrack.Usage) {
	c.beginDump()
	for _, u := range table {
		c.dumped(flow, u, now)
	}
	c.endDump(now, true)
}

// TestRandomEventsCountEachPacketOnce interleaves events with dumps that list outdated and repeated entries, and skip some.
func TestRandomEventsCountEachPacketOnce(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	random, c, now := rand.New(rand.NewPCG(seed, 0)), newCounting(), epoch
	var want flows.Counters
	var table []conntrack.Usage
	destroy := func(i int) {
		c.destroyed(flow, table[i], now)
		table[i], table = table[len(table)-1], table[:len(table)-1]
		want.Completed++
	}
	for round := range 12 {
		for i := range random.IntN(maxTracked / 2) {
			u := conntrack.Usage{ID: random.Uint32N(100), Start: int64(now)*1e6 + int64(i), Packets: [2]uint64{1}}
			c.started(flow, u, now)
			u.Answered, u.Open = true, random.IntN(4) > 0
			table, want.Started, want.Established, want.Packets = append(table, u), want.Started+1, want.Established+1, want.Packets+1
		}
		for i := range table {
			if n := random.Uint64N(3); table[i].Open {
				table[i].Packets[1], want.ReplyPackets = table[i].Packets[1]+n, want.ReplyPackets+n
			}
		}
		now += 10_000
		c.beginDump()
		for _, u := range slices.Clone(table) {
			if random.IntN(10) == 0 {
				destroy(random.IntN(len(table)))
			}
			for range round%2 + random.IntN(2) {
				c.dumped(flow, u, now)
			}
		}
		if c.endDump(now, true); len(c.tracked) > maxTracked {
			t.Fatalf("%d connections are tracked", len(c.tracked))
		}
	}
	for len(table) > 0 {
		destroy(0)
	}
	if c.total != want || len(c.tracked) > 0 {
		t.Errorf("got %+v with %d tracked connections, want %+v", c.total, len(c.tracked), want)
	}
}

func TestRestart(t *testing.T) {
	c := newCounting()
	long := conntrack.Usage{ID: 1, Start: c.resumed - 1, Packets: [2]uint64{1000}, Open: true}
	closed := conntrack.Usage{ID: 2, Start: c.resumed - 1, Packets: [2]uint64{100}}
	missed := conntrack.Usage{ID: 3, Start: c.resumed + 1, Packets: [2]uint64{10}}
	c.dumpAll(epoch, long, closed, missed)
	long.Packets = [2]uint64{1001, 1}
	c.dumpAll(epoch+1000, long, closed, missed)
	for _, u := range []conntrack.Usage{long, closed, missed} {
		c.destroyed(flow, u, epoch+2000)
	}
	if c.total.Started != 1 || c.total.Packets != 11 {
		t.Errorf("got %+v, want 1 new connection and 11 packets", c.total)
	}
}

// A connection from before the recording has no counters. It appears whenever its timeout was refreshed.
func TestConnectionWithoutCounters(t *testing.T) {
	c := newCounting()
	for i, step := range []struct{ timeout, want int }{{1000, 1}, {970, 1}, {995, 2}} {
		c.dumpAll(epoch+flows.Millis(i)*30_000, conntrack.Usage{Open: true, Timeout: uint32(step.timeout)})
		if c.observations != step.want {
			t.Errorf("dump %d: got %d observations, want %d", i, c.observations, step.want)
		}
	}
	c.dumpAll(epoch + 90_000)
	if c.dumpAll(epoch + 120_000); len(c.tracked) != 0 {
		t.Error("a connection without a DESTROY event stays tracked")
	}
}

// An entry that was picked up before the recording has no NEW event.
func TestInheritedMidstream(t *testing.T) {
	picked := *flow
	picked.Midstream = true
	for name, timeout := range map[string]uint32{"active": 86_400, "idle": 80_000} {
		c := newCounting()
		c.establishedTimeout = 86_400_000
		c.beginDump()
		c.dumped(&picked, conntrack.Usage{ID: 1, Start: 1, Packets: [2]uint64{9, 9}, Open: true, Timeout: timeout}, epoch)
		if c.total.Midstream != 1 {
			t.Errorf("%s: recorded as %+v, want one midstream connection", name, c.total)
		}
	}
}

// The remote pod of an idle connection may be gone, and another workload may have its address.
func TestStaleEntry(t *testing.T) {
	c := newCounting()
	c.establishedTimeout = 86_400_000
	reset := conntrack.Usage{ID: 1, Start: 1, Packets: [2]uint64{9, 9}, Open: true, Timeout: 80_000}
	resumed := conntrack.Usage{ID: 2, Start: 1, Packets: [2]uint64{9, 9}, Open: true, Timeout: 80_000}
	c.dumpAll(epoch, reset, resumed)
	if c.idle != 2 {
		t.Errorf("%d idle connections are recorded, want 2", c.idle)
	}
	reset.Packets, reset.Open = [2]uint64{10, 10}, false
	c.dumpAll(epoch+1000, reset, resumed)
	if c.destroyed(flow, reset, epoch+2000); c.observations != 0 {
		t.Errorf("a keepalive and its reset are recorded as %+v", c.total)
	}
	resumed.Packets = [2]uint64{20, 20}
	if c.destroyed(flow, resumed, epoch+2000); c.total.Packets != 11 {
		t.Errorf("11 packets after a pause are recorded as %+v", c.total)
	}
}

func TestCutConnections(t *testing.T) {
	const mark = 0x10
	cut := *flow
	cut.Mark = mark
	for name, u := range map[string]conntrack.Usage{
		"without counters": {Open: true, Timeout: 1000},
		"idle":             {Open: true, Timeout: 1000, Start: 1, Packets: [2]uint64{9, 9}},
		"closed":           {Timeout: 100, Start: int64(epoch) * 1e6, Packets: [2]uint64{9, 9}},
	} {
		for _, known := range []bool{false, true} {
			c := newCounting()
			c.forbiddenMark = mark
			if known {
				c.dumpAll(epoch, u)
			}
			c.beginDump()
			c.dumped(&cut, u, epoch+30_000)
			if (c.denied == 1) != u.Open {
				t.Errorf("%s, known %t: %d denials", name, known, c.denied)
			}
			if c.destroyed(&cut, u, epoch+31_000); c.denied > 0 && !u.Open {
				t.Errorf("%s, known %t: the end of the connection is recorded as a denial", name, known)
			}
		}
	}
}
