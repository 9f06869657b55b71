package egress

import (
	"slices"
	"time"
)

// The timing of probes.
const (
	probeInterval = 250 * time.Millisecond
	// While a reply is overdue, probes follow each other quickly for a limited time, so that the new holder is found as
	// soon as the fabric has converged.
	replyTimeout  = 100 * time.Millisecond
	hurryInterval = 25 * time.Millisecond
	hurryTime     = 5 * time.Second
	// silentProbes is the number of lost probes after which no holder counts as active. It is a count and not a time, so
	// that a stall of the agent changes nothing.
	silentProbes = 16
	// handoverProbes is the number of replies from other holders after which the previously active holder deletes its
	// connections. One reply counts in each probeInterval, so the clients' agents have about 5 s to leave it.
	// If an agent has not, its connections receive nothing until the pod sends again or the agent follows.
	handoverProbes = 20
)

// choice selects the holder of one address from the results of probes. It does no I/O and has no clock.
type choice struct {
	self    string
	holders []string // the preferred one first
	holding bool     // this node advertises the address

	via     string // receives this node's packets; empty if there is no holder
	active  string // replies to the probes; empty if none does
	other   string // the last active holder other than this node
	changes uint64 // of via
	// moves counts the events after which via may lack this node's connections: a change, a reply after silence, or a restart.
	moves uint64
	// handovers counts the periods as the active holder that have ended. remaining is the number of replies until the next.
	handovers uint64
	remaining int
	counted   time.Time // the value of sent when a reply last reduced remaining

	sequence, answered uint32    // of the last probe, and of the last one with a reply
	sent, waiting      time.Time // when the last probe was sent, and the first one since the last reply
	lost               int       // probes since the last reply
}

// newChoice begins with the holder of the previous agent's route, if inherited is not empty.
// That counts as a move, because the previous agent may have had refreshes to send.
func newChoice(self, inherited string) choice {
	c := choice{self: self, via: inherited}
	if inherited != "" {
		c.moves++
	}
	return c
}

// setHolders replaces the holders. A choice that is no longer among them falls back to the preferred one.
func (c *choice) setHolders(holders []string) {
	if c.holders == nil && slices.Contains(holders, c.self) { // this node may have been active under a previous agent
		c.remaining = handoverProbes
	}
	c.holders = holders
	if !slices.Contains(holders, c.active) {
		c.active = ""
	}
	if len(holders) == 0 {
		c.choose("")
	} else if !slices.Contains(holders, c.via) {
		c.choose(holders[0])
	}
}

func (c *choice) choose(node string) {
	if c.via != node && c.via != "" {
		c.changes++
		c.moves++
	}
	c.via = node
}

// next returns when the next probe is due.
func (c *choice) next() time.Time {
	if overdue := c.sent.Sub(c.waiting); c.lost > 0 && overdue < hurryTime {
		return c.sent.Add(max(hurryInterval, replyTimeout-overdue))
	}
	return c.sent.Add(probeInterval)
}

// send records a probe and returns its sequence number. If no other holder replies, a holder is the active one: its own
// probes may follow a default route and never return.
func (c *choice) send(now time.Time) uint32 {
	if c.lost == 0 {
		c.waiting = now
	}
	if c.lost >= silentProbes {
		if c.active = ""; c.holding {
			c.active, c.remaining = c.self, handoverProbes
			c.choose(c.self)
		}
	}
	c.lost++
	c.sequence++
	c.sent = now
	return c.sequence
}

// reply records the holder that has received a probe. It ignores a reply that a later one has overtaken.
func (c *choice) reply(sequence uint32, holder string) {
	if int32(sequence-c.answered) <= 0 || int32(c.sequence-sequence) < 0 || !slices.Contains(c.holders, holder) {
		return
	}
	if c.lost > silentProbes { // the holder may have rebooted
		c.moves++
	}
	c.answered, c.lost, c.active = sequence, 0, holder
	if c.choose(holder); holder == c.self {
		c.remaining = handoverProbes
		return
	}
	c.other = holder
	c.advanceHandover()
}

// advanceHandover counts a reply of another holder. Delayed replies arrive in bursts, which must not shorten the handover.
func (c *choice) advanceHandover() {
	if c.remaining == 0 || c.sent.Sub(c.counted) < probeInterval {
		return
	}
	c.counted = c.sent
	c.remaining--
	if c.remaining == 0 {
		c.handovers++
	}
}

// relay returns the holder that most likely has the connections that this holder lacks, or "".
func (c *choice) relay() string {
	switch rank := slices.Index(c.holders, c.self); {
	case rank < 0 || len(c.holders) == 1:
		return ""
	case slices.Contains(c.holders, c.other):
		return c.other
	case rank == 0:
		return c.holders[1]
	default:
		return c.holders[rank-1]
	}
}

// outcome is the part of a choice that the kernel's state and the status depend on.
type outcome struct {
	via, active, relay        string
	changes, moves, handovers uint64
}

func (c *choice) outcome() outcome {
	return outcome{c.via, c.active, c.relay(), c.changes, c.moves, c.handovers}
}
