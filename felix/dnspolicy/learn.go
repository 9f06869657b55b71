package dnspolicy

import (
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/felix/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/dnspolicy/capture"
	"github.com/causeway-net/causeway/felix/dnspolicy/parser"
)

const (
	// minTTL is the time for which Java caches an address by default, whatever its TTL.
	minTTL = 30 * time.Second
	// maxTTL is the cap that RFC 8767, section 4, recommends.
	maxTTL = 7 * 24 * time.Hour
)

// lifetime returns the time for which an address allows new connections. The client's TTL starts when the answer is
// released.
func lifetime(ttl uint32, extra time.Duration) time.Duration {
	return min(max(time.Duration(ttl)*time.Second, minTTL), maxTTL) + maxHold + extra
}

// clientState is the state of a watched client outside the cache.
type clientState struct {
	written uint64 // the last version whose sets no answer needs to wait for
	// stream is the version that the last answer by TCP needs. All segments wait for it, because a retransmission
	// must not pass the held segment.
	stream uint64

	trustedAt, untrustedAt time.Time // the last packets of such servers
	untrusted              netip.Addr
	rejected               map[parser.Reason]*recent
}

// recipient returns the watched client to which a server has sent a packet, or nil. It is called with mu held.
func (l *Learner) recipient(p *capture.Packet) (*cache.Client, *clientState) {
	c := l.cache.Host()
	if p.Link != 0 {
		c = l.cache.Pod(p.Dst)
	}
	if c == nil || !c.Watched {
		return nil, nil
	}
	if l.clients[c] == nil {
		l.clients[c] = &clientState{rejected: map[parser.Reason]*recent{}}
	}
	return c, l.clients[c]
}

// verdicts divides the queued packets of a batch.
type verdicts struct {
	ready []uint32
	held  []heldAnswer
	// closing are the packets of TCP connections that the parser cannot read. It must not guess where a message begins,
	// because a client could then pass off the text of a record as an answer.
	closing []*capture.Packet
}

// learn adds the parsed answers to the cache.
func (l *Learner) learn(packets []capture.Packet, result parser.Result, now time.Time) (v verdicts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	needs := make([]uint64, len(packets))
	for _, a := range result.Answers {
		if c, state := l.recipient(&packets[a.Packet]); c != nil {
			l.health.Answers++
			for _, r := range a.Records {
				version := l.cache.Learn(c, a.Chain, r.Addr, lifetime(r.TTL, l.settings.ExtraTTL), now)
				if needs[a.Packet] = max(needs[a.Packet], version); version > state.written {
					l.allowed(r.Addr)
				}
			}
		}
	}
	unreadable := make([]bool, len(packets))
	for _, r := range result.Rejected {
		unreadable[r.Packet] = r.Reason == parser.MidStream
		l.noteRejection(&packets[r.Packet], r.Reason, now)
	}
	for i := range packets {
		p := &packets[i]
		if p.Kind != capture.Answer {
			continue
		}
		c, state := l.recipient(p)
		if c != nil {
			if state.trustedAt = now; !p.UDP {
				state.stream = max(state.stream, needs[i])
				needs[i] = state.stream
			}
		}
		switch {
		case c != nil && l.synced && needs[i] > state.written:
			v.held = append(v.held, heldAnswer{p.ID, c, needs[i]})
		case c != nil && unreadable[i] && c.Enforced():
			v.closing = append(v.closing, p)
		default:
			v.ready = append(v.ready, p.ID)
		}
	}
	l.health.Held += uint64(len(v.held))
	return v
}
