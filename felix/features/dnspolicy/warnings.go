package dnspolicy

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/capture"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/parser"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// warnFor is the time for which a warning outlasts the last occurrence of its fault.
	warnFor = time.Minute
	// rememberFor is the same for the faults of one client, which can last as long as a TTL.
	rememberFor = 10 * time.Minute
	// serversTimeout is the time for which new pods wait for the trusted servers. A warning follows.
	serversTimeout = 3 * time.Second
)

// cpuRemedy names the request first, because the manifests set no limit.
const cpuRemedy = "raise the agent's CPU request, and remove its CPU limit"

// health holds the counters and faults.
type health struct {
	status.DNSPolicy
	tableErr, hostErr, sweepErr, loadErr error
	loaded, serversAwaited               time.Time
	late, overruns, interruptions        recent
}

// recent counts the occurrences of a fault since its last pause of warnFor.
type recent struct {
	count int
	last  time.Time
	err   error
}

// add reports whether these occurrences are the first after a pause.
func (r *recent) add(n int, err error, now time.Time) (first bool) {
	*r = recent{r.active(now) + n, now, err}
	return r.count == n
}

func (r *recent) active(now time.Time) int {
	if r == nil || now.Sub(r.last) > warnFor {
		return 0
	}
	return r.count
}

func (l *Learner) overrun() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noteOverrun()
}

// noteOverrun is called with mu held.
func (l *Learner) noteOverrun() {
	l.health.Overruns++
	if l.health.overruns.add(1, nil, time.Now()) {
		l.log.Warn("DNS answers passed unread, because the agent was too slow")
	}
}

func (l *Learner) interrupted(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noteInterruption(err)
}

// noteInterruption is called with mu held.
func (l *Learner) noteInterruption(err error) {
	if l.health.interruptions.add(1, err, time.Now()) {
		l.log.Warn("DNS answers pass unread", "error", err)
	}
}

func (l *Learner) noteUntrusted(p *capture.Packet) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, state := l.recipient(p); state != nil && !l.servers.Pending {
		state.untrusted, state.untrustedAt = p.Src, time.Now()
	}
}

// noteRejection is called with mu held.
func (l *Learner) noteRejection(p *capture.Packet, reason parser.Reason, now time.Time) {
	if l.health.Rejected == nil {
		l.health.Rejected = map[string]uint64{}
	}
	l.health.Rejected[string(reason)]++
	if _, state := l.recipient(p); state != nil {
		if state.rejected[reason] == nil {
			state.rejected[reason] = &recent{}
		}
		state.rejected[reason].add(1, nil, now)
	}
}

// rejections has the warning for each reason, and the number of packets that causes it. Answers to the queries from
// before the agent's start are also unsolicited.
var rejections = map[parser.Reason]struct {
	threshold int
	text      string
}{
	parser.Malformed:   {1, "malformed answers of a trusted server were ignored"},
	parser.Unsolicited: {100, fmt.Sprintf("answers without a query were ignored; they are forged, or the client sends more than %d packets a second", capture.MaxQueryRate)},
	parser.MidStream:   {1, "an answer was ignored on a TCP connection whose start the agent has not seen; the connection was closed so that the client reconnects"},
	parser.OverLimit:   {1, "answers were ignored at a limit of the parser; see docs/reference/dns-policy.md"},
}

// Faults implements features.Feature.
func (l *Learner) Faults() (out fault.List) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h, now := &l.health, time.Now()
	warn := func(kind *fault.Kind, on bool, format string, args ...any) {
		if on {
			out.Addf(kind, fault.ThisNode, l.String()+": "+format, args...)
		}
	}
	if l.cache.Watched() == 0 {
		warn(faultCleanup, h.tableErr != nil, "%v", h.tableErr)
		return out
	}
	warn(faultNotLearning, h.tableErr != nil, "addresses are not learned: %v", h.tableErr)
	warn(faultServers, !h.serversAwaited.IsZero() && now.Sub(h.serversAwaited) > serversTimeout, "the Services of dnsTrustedServers were not read yet")
	warn(faultMissed, h.tableErr == nil && h.interruptions.active(now) > 0, "answers passed unread in the last minute: %v", h.interruptions.err)
	warn(faultMissed, h.overruns.active(now) > 0 || l.stalled(now), "answers passed unread in the last minute, because the agent was too slow; check the pods' query rates, %s", cpuRemedy)
	warn(faultMissed, h.late.active(now) > 0, "answers were released in the last minute before their addresses were allowed: %v", h.late.err)
	warn(faultNotSaved, !l.saves.busy.IsZero() && now.Sub(l.saves.busy) > saveRetry, "a write to %s does not end; check the disk", l.file.path)
	warn(faultNotSaved, l.saves.err != nil, "cannot save the learned addresses, so a restart of the agent cuts their connections: %v", l.saves.err)
	warn(faultNotSaved, now.Sub(h.loaded) < warnFor, "addresses of the previous agent are closed until their next query: %v", h.loadErr)
	warn(faultMissed, h.hostErr != nil && l.cache.WatchesHost(), "%v", h.hostErr)
	warn(faultCleanup, h.sweepErr != nil, "cannot remove unused addresses: %v", h.sweepErr)

	affected := map[string][]*cache.Client{}
	for _, c := range l.watched() {
		for _, text := range l.clientFaults(c, now) {
			affected[text] = append(affected[text], c)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(affected)) {
		clients := affected[text]
		warn(faultClient, len(clients) == 1, "%s: %s", clients[0], text)
		warn(faultClient, len(clients) > 1, "%s and %d more: %s", clients[0], len(clients)-1, text)
	}
	return out
}

func (l *Learner) clientFaults(c *cache.Client, now time.Time) (out []string) {
	if now.Sub(c.LimitReached) < rememberFor {
		out = append(out, fmt.Sprintf("reached the limit of %d addresses for a client or %d for the node, and unused addresses were closed early; "+
			"allow large ranges by their networks, or lower dnsExtraTTL", cache.DefaultLimits.Client, cache.DefaultLimits.Node))
	}
	state := l.clients[c]
	if state == nil || !c.HasRules() {
		return out
	}
	if server := l.untrustedServer(c, now); server.IsValid() {
		out = append(out, fmt.Sprintf("uses the DNS server %s, whose answers allow no address; add it to dnsTrustedServers of the FelixConfiguration, or deny it", server))
	}
	for reason, r := range rejections {
		if state.rejected[reason].active(now) >= r.threshold {
			out = append(out, r.text)
		}
	}
	return out
}
