package egress

import (
	"testing"
	"time"
)

// TestChoice follows one address through a failover, on a client's node and on the last of three holders.
func TestChoice(t *testing.T) {
	for self, want := range map[string][]outcome{
		"client": {{via: "a"}, {via: "a", active: "a"}, {via: "a"}, {via: "b", active: "b", changes: 1, moves: 2}, {via: "a", changes: 2, moves: 3}},
		"c": {
			{via: "a", relay: "b"}, {via: "a", active: "a", relay: "a"}, {via: "c", active: "c", relay: "a", changes: 1, moves: 1},
			{via: "b", active: "b", relay: "b", changes: 2, moves: 3}, {via: "a", relay: "a", changes: 3, moves: 4},
		},
	} {
		c := choice{self: self, holding: self == "c", sent: time.Unix(1, 0)}
		send := func() uint32 { return c.send(c.next()) }
		for i, step := range []func(){
			func() { c.setHolders([]string{"a", "b", "c"}) },
			func() { c.reply(send(), "a") },
			func() {
				for range silentProbes + 1 {
					c.reply(send(), "no holder")
				}
			},
			func() {
				early, late := send(), send()
				c.reply(late, "b")
				c.reply(early, "a")
				c.reply(late+1, "a") // was never sent
			},
			func() { c.setHolders([]string{"a", "c"}) },
		} {
			if step(); c.outcome() != want[i] {
				t.Errorf("%s, step %d: %+v, want %+v", self, i, c.outcome(), want[i])
			}
		}
	}
}

// TestProbeIntervals checks that probes are frequent only during the first seconds without a reply.
func TestProbeIntervals(t *testing.T) {
	c := choice{sent: time.Unix(1, 0)}
	c.setHolders([]string{"a"})
	intervals := map[time.Duration]int{}
	for range 300 {
		intervals[c.next().Sub(c.sent)]++
		c.send(c.next())
	}
	if hurried := int((hurryTime - replyTimeout) / hurryInterval); intervals[replyTimeout] != 1 || intervals[hurryInterval] != hurried || intervals[probeInterval] != 299-hurried {
		t.Errorf("intervals without replies: %v", intervals)
	}
	if c.reply(c.send(c.next()), "a"); c.next().Sub(c.sent) != probeInterval {
		t.Errorf("interval after a reply: %s", c.next().Sub(c.sent))
	}
}

// TestHandoverTime checks that the previous holder keeps its connections for the same time if replies are delayed.
// Probes are then more frequent, and their replies arrive in bursts.
func TestHandoverTime(t *testing.T) {
	for _, burst := range []int{1, 2, 10} {
		c := choice{self: "a", holding: true, sent: time.Unix(1, 0)}
		c.setHolders([]string{"a", "b"})
		c.reply(c.send(c.next()), "a")
		moved := c.sent
		for c.handovers == 0 && c.sent.Sub(moved) < time.Minute {
			var sequences []uint32
			for range burst {
				sequences = append(sequences, c.send(c.next()))
			}
			for _, sequence := range sequences {
				c.reply(sequence, "b")
			}
		}
		const least = handoverProbes * probeInterval
		if took := c.sent.Sub(moved); took < least || took > 3*least {
			t.Errorf("bursts of %d replies: the handover took %s, want at least %s and at most %s", burst, took, least, 3*least)
		}
	}
}
