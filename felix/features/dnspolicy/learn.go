package dnspolicy

import (
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/capture"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/parser"
	"github.com/causeway-net/causeway/internal/match/domain"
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

	untrustedAt time.Time // the last packet of such a server
	untrusted   netip.Addr
	rejected    map[parser.Reason]*recent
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
	needs := make([]uint64, len(packets)) // the version of the sets that each packet waits for
	for _, a := range result.Answers {
		if c, state := l.recipient(&packets[a.Packet]); c != nil {
			needs[a.Packet] = max(needs[a.Packet], l.learnAnswer(c, state, a, now))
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
		if c == nil {
			v.ready = append(v.ready, p.ID)
			continue
		}
		if !p.UDP {
			state.stream = max(state.stream, needs[i])
			needs[i] = state.stream
		}
		switch {
		case l.synced && needs[i] > state.written:
			v.held = append(v.held, heldAnswer{p.ID, c, needs[i]})
		case unreadable[i] && c.HasRules():
			v.closing = append(v.closing, p)
		default:
			v.ready = append(v.ready, p.ID)
		}
	}
	l.health.Held += uint64(len(v.held))
	return v
}

// learnAnswer adds one answer to the cache. It returns the version of the sets that its addresses need.
func (l *Learner) learnAnswer(c *cache.Client, state *clientState, a parser.Answer, now time.Time) (needs uint64) {
	chain, aliasTTLs := domain.WithoutSearchPath(a.Chain), a.AliasTTLs
	if chain != a.Chain {
		aliasTTLs = aliasTTLs[1:]
	}
	if len(a.Records) > 0 {
		l.health.Answers++
	}
	extra := l.cache.ExtraTTL()
	own := cache.Inherited{Chain: chain, Remaining: lifetime(math.MaxInt32, extra)}
	for _, x := range append(c.Inherit(chain, parser.MaxChain, now), own) {
		for _, r := range a.Records {
			version := l.cache.Learn(c, x.Chain, r.Addr, min(lifetime(r.TTL, extra), x.Remaining), now)
			needs = max(needs, version)
			if version > state.written {
				l.enforcer.ReconsiderCut(r.Addr)
			}
		}
		l.learnAliases(c, x, aliasTTLs, now)
	}
	return needs
}

// learnAliases records the CNAME records of an answer. ttls belong to the last names of the chain.
func (l *Learner) learnAliases(c *cache.Client, x cache.Inherited, ttls []uint32, now time.Time) {
	chain := string(x.Chain)
	for _, ttl := range slices.Backward(ttls) {
		last := strings.LastIndexByte(chain, ' ')
		if last < 0 {
			return
		}
		l.cache.LearnAlias(c, domain.Names(chain), min(lifetime(ttl, l.cache.ExtraTTL()), x.Remaining), now)
		chain = chain[:last]
	}
}
