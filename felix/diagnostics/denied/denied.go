// Package denied records the flows that policy recently denied on this node, and the rule that denied each. The kernel
// sends a rate-limited sample of denied packets over NFLOG, and felix/policy/trace finds the rule for each. Flows that staged
// policies would deny are recorded too.
package denied

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/felix/diagnostics/dnscause"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// Retention is how long a flow is kept after its last packet.
	Retention = 10 * time.Minute
	// maxFlows is the maximum number of flows kept.
	maxFlows = 2000
	// traceBudget is the time per second spent on tracing packets as they arrive. The remaining flows are traced when
	// Flows is called.
	traceBudget = 20 * time.Millisecond
)

// Flow aggregates the packets from one source to one destination address, protocol and port.
type Flow struct {
	Packet trace.Packet // the most recent packet
	Staged bool         // allowed, but staged policies would deny it
	Times  int          // packets logged; limited to about ten per second
	First  time.Time
	Last   time.Time
	Verdict
}

type key struct {
	src, dst netip.Addr
	protocol uint8
	port     uint16
	staged   bool
}

type entry struct {
	Flow
	// resolved is set once the denying rule or tier was found. Other results are traced again later, because the traced
	// rules can briefly lag behind the kernel's.
	resolved, allowed bool
	names             dnscause.State // at the arrival of the most recent packet
	late              *Verdict       // replaces the verdict that the rules have changed
}

// Log stores the recent flows. It is safe for concurrent use.
type Log struct {
	// DNS has the learned names. It is optional, and must be set before the first packet.
	DNS dnscause.Learner
	// rules calls f with the programmed rules.
	rules func(f func(*policy.Program))

	mu        sync.Mutex
	flows     map[key]*entry
	second    time.Time // start of the current traceBudget interval
	spent     time.Duration
	listenErr error // why no packets are received from NFLOG
}

// NewLog returns an empty Log. rules must call its argument with the programmed rules.
func NewLog(rules func(func(*policy.Program))) *Log {
	return &Log{rules: rules, flows: map[key]*entry{}, listenErr: errors.New("the NFLOG listener has not started yet")}
}

// add records a packet received from NFLOG.
func (l *Log) add(p trace.Packet, staged bool, now time.Time) {
	names := dnscause.Read(l.DNS, p, now)
	l.mu.Lock()
	defer l.mu.Unlock()
	k := key{p.Src, p.Dst, p.Protocol, p.DstPort, staged}
	if !trace.HasPorts(p.Protocol) {
		k.port = uint16(p.ICMPType)
	}
	e := l.flows[k]
	if e == nil {
		if len(l.flows) >= maxFlows {
			l.evict(now)
		}
		e = &entry{Flow: Flow{Staged: staged, First: now}}
		l.flows[k] = e
	}
	before := *e
	e.Packet, e.Last, e.resolved, e.names, e.late = p, now, false, names, nil
	e.Times++
	if now.Sub(l.second) >= time.Second {
		l.second, l.spent = now, 0
	}
	if l.spent < traceBudget {
		began := time.Now()
		l.resolve(e)
		if e.allowed && !staged {
			l.rules(func(prog *policy.Program) { e.late = blameLate(prog, p, names) })
		}
		if e.allowed && staged && before.resolved && before.DNS != nil && before.DNS.Cause == explain.DNSExpired {
			*e = before // a new query does not undo the earlier denial
		}
		l.spent += time.Since(began)
	}
	e.names.Trim()
}

func (l *Log) resolve(e *entry) {
	l.rules(func(prog *policy.Program) {
		v, denied := blame(prog, e.Packet, &e.names, e.Staged)
		e.resolved, e.allowed = denied && v.Reason != trace.ByNoEndpoint, !denied
		if !denied && e.late != nil {
			v = *e.late
		}
		if denied || !e.Staged {
			e.Verdict = v
		}
	})
}

// evict removes expired flows. If the log is still full, it removes the older half of the flows of the source that has
// the most, so that a port scan does not displace other sources.
func (l *Log) evict(now time.Time) {
	by := map[netip.Addr][]key{}
	var largest netip.Addr
	for k, e := range l.flows {
		if now.Sub(e.Last) > Retention {
			delete(l.flows, k)
			continue
		}
		by[k.src] = append(by[k.src], k)
		if len(by[k.src]) > len(by[largest]) {
			largest = k.src
		}
	}
	if len(l.flows) < maxFlows {
		return
	}
	keys := by[largest]
	slices.SortFunc(keys, func(a, b key) int { return l.flows[a].Last.Compare(l.flows[b].Last) })
	for _, k := range keys[:(len(keys)+1)/2] {
		delete(l.flows, k)
	}
}

// Flows returns the recent flows, newest first. The error is set if no packets can be received from NFLOG.
func (l *Log) Flows() ([]Flow, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	out := make([]Flow, 0, len(l.flows))
	for k, e := range l.flows {
		if now.Sub(e.Last) > Retention {
			delete(l.flows, k)
			continue
		}
		if !e.resolved {
			l.resolve(e)
		}
		if !e.Staged || !e.allowed {
			out = append(out, e.Flow)
		}
	}
	slices.SortFunc(out, func(a, b Flow) int { return cmp.Or(b.Last.Compare(a.Last), a.Packet.Src.Compare(b.Packet.Src)) })
	return out, l.listenErr
}

// Verdict identifies the rule or tier that denied a packet.
type Verdict struct {
	From, To model.PolicyEndpointID // local pods; zero for other addresses
	Point    trace.Point
	Endpoint model.PolicyEndpointID // endpoint whose policies denied it
	// Reason is the reason from the trace. It is 0 if the rules have changed and now allow the packet.
	Reason trace.Reason
	Tier   string           // with ByRule and ByTier
	Rule   policy.ChainID   // with ByRule
	Index  int              // of the rule, with ByRule
	Trial  []policy.ChainID // with ByTier, for a staged flow: the tier's policies
	DNS    *explain.DNS     // nil if DNS names play no part
}
