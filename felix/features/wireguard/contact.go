package wireguard

import (
	"errors"
	"maps"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/internal/process/reconcile"
)

const (
	// idleTime is the age of a peer's last handshake at which a probe tests the peer. The session has then expired, so
	// the probe causes a handshake. WireGuard renews a session in use after 2 minutes.
	idleTime = 3 * time.Minute
	// graceTime is how long a key, a handshake or a reply may be missing before it is reported. WireGuard repeats a
	// handshake after 5 s.
	graceTime = 6 * time.Second
	// firstQueryDelay lets the node with the lower address start the first handshake. Two nodes receive each other's keys
	// at the same time. If their handshakes cross, wireguard-go can deliver the probe and then drop all packets for 15 s.
	// A node that already routes to the peer does not wait, because its pods' packets need the handshake.
	firstQueryDelay = 400 * time.Millisecond
)

// contact tracks the probes to one peer.
type contact struct {
	seen     time.Time // of the last probe, handshake or packet
	awaiting time.Time // of the first query or unanswered packet after seen; zero if there was none
	due      time.Time // of the next query
	queried  time.Time // of the last query, unless that belonged to size
	size     sizeTest
	queries  int // since seen

	// The results of the last poll.
	counted        bool
	sent, received int64     // bytes
	active         time.Time // of the last poll at which received had grown
}

// reached records that the tunnel worked at a time.
func (c *contact) reached(at time.Time) {
	c.seen, c.awaiting, c.due, c.queries = at, time.Time{}, time.Time{}, 0
}

// exchangeProbes handles the probes that have arrived, and sends the queries that are due. The node must be ready to
// accept the packets of all peers. A peer that it adds to t.sending is also added to confirmed.
func (t *tunnel) exchangeProbes(confirmed map[string]bool) (err error) {
	p, now := t.plan, time.Now()
	if !p.addr.IsValid() {
		return errors.New("this node has no address of the family, so no other node can reach its tunnel")
	}
	if t.probes == nil {
		if t.probes, err = openProbes(t.family, t.device.index, t.loop.Poke, t.loop.PokeResync); err != nil {
			return err
		}
	}
	inbox := t.probes.take()
	for node, q := range p.peers {
		c := t.contacts[q.key]
		if c == nil {
			c = &contact{}
			t.contacts[q.key] = c
			if q.addr.Less(p.addr) && !p.required && !t.sending[node] {
				c.due = now.Add(firstQueryDelay)
			}
		}
		if q.standby {
			c.awaiting = earliest(c.awaiting, now)
			continue
		}
		if kinds := inbox[q.addr]; kinds != 0 {
			if !t.sending[node] {
				confirmed[node] = true
			}
			c.reached(now)
			t.sending[node] = true
			if kinds&probeQuery != 0 {
				t.probes.send(p.addr, q.addr, probeReply, smallProbe)
			}
			if kinds&probeReply != 0 {
				c.size.replied(now)
			}
		}
		// The kernel of a node sends packets and completes handshakes also while its agent is down. It does so, too, while
		// the node switches WireGuard off, so only probes count for a held key.
		idle := pollInterval
		if !q.held {
			idle = idleTime
			for _, at := range [...]time.Time{t.device.peers[q.key].handshake, c.active} {
				if at.After(c.seen) && at.After(t.rotated) && at.After(c.awaiting) && t.sending[node] {
					c.reached(at)
				}
			}
		}
		if p.missing[node] {
			continue
		}
		if t.sending[node] && c.awaiting.IsZero() && now.Sub(c.seen) < idle {
			// The wait lets the replies to earlier queries arrive.
			if now.Sub(c.queried) >= sizeStep && !q.held && !t.runsCalico(node) {
				if size := c.size.next(now, t.device.mtu, c.sent, len(p.peers)); size > 0 {
					t.probes.send(p.addr, q.addr, probeQuery, size)
				}
				t.next = earliest(t.next, c.size.due)
			}
			continue
		}
		if !now.Before(c.due) {
			t.probes.send(p.addr, q.addr, probeQuery, smallProbe)
			c.queries, c.queried, c.size.sent = c.queries+1, now, 0
			c.awaiting, c.due = earliest(c.awaiting, now), now.Add(reconcile.Backoff(c.queries, time.Second, maxResync))
		}
		t.next = earliest(t.next, c.due)
	}
	if len(t.contacts) > len(p.peers) {
		maps.DeleteFunc(t.contacts, func(key wgtypes.Key, _ *contact) bool {
			_, ok := t.device.peers[key]
			return !ok
		})
	}
	return nil
}
