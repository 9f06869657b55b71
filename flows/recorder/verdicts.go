package recorder

import (
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/verdict"
	"github.com/causeway-net/causeway/internal/match/domain"
)

const (
	maxCachedKeys = 28_000
	maxVerdicts   = 4096
	// evaluationBudget is the time per second for the keys of unanswered connections, which a flood produces. Other keys
	// are evaluated up to three times as long.
	evaluationBudget = 150 * time.Millisecond
)

var seed = maphash.MakeSeed()

type hashedVerdict struct {
	id flows.ID
	flows.Verdict
	round int // of verdicts.known
}

type cachedVerdict struct {
	*hashedVerdict
	inputs uint64 // the generation plus the hash of the names
}

// verdicts evaluates each key once for each generation of the rules, and again when its DNS names change.
type verdicts struct {
	policy     Policy
	names      Names
	generation uint64
	beyondPods bool
	spent      time.Duration               // in this second
	byKey      map[uint64]cachedVerdict    // by the hash of the key
	known      map[uint64][]*hashedVerdict // by the hash of the decisions and names
	round      int                         // counts how often known was cleared
}

// of returns the verdict of an observation. The later packets of a connection keep the last verdict of their key, even
// if the rules have changed since.
func (v *verdicts) of(o *observation, source, dest local) *hashedVerdict {
	hash := maphash.Comparable(seed, o.Key)
	cached, ok := v.byKey[hash]
	n := v.namesOf(o, cached.hashedVerdict)
	inputs := v.generation + n.hash
	sameNames := ok && cached.DNS == n.dns
	if sameNames && (cached.inputs == inputs || o.closing) && !n.mayHaveExpired(o) {
		return cached.hashedVerdict
	}
	budget := 3 * evaluationBudget
	if mayBeFlood := !ok && !o.Answered && !o.Denied; mayBeFlood {
		budget = evaluationBudget
	}
	if v.spent > budget {
		return v.intern(flows.Verdict{Decisions: []flows.Decision{{Denied: o.Denied, Reason: flows.NotEvaluated}}, DNS: n.dns})
	}
	began := time.Now()
	defer func() { v.spent += time.Since(began) }()
	e := n.evaluate(o, func(names domain.Names) conntrack.Evaluation {
		p := o.packet
		p.Names = names
		return v.policy.Evaluate(p, source.is(flows.Node), dest.is(flows.Node))
	})
	// The evaluated rules follow the kernel's a moment later, and the pod may be gone by now.
	var out *hashedVerdict
	switch {
	case e.Allowed != o.Denied && (o.Denied || meetsPods(&e.Result, source, dest)):
		out = v.intern(flows.Verdict{Decisions: verdict.Decisions(&e.Result, v.policy.WrittenIndex), In: e.In, Out: e.Out, DNS: n.dns})
	case ok && (cached.DNS == n.dns || o.continued):
		return cached.hashedVerdict
	default: // cached too, or the connection's end would meet the rules of the address's next owner
		out = v.intern(flows.Verdict{Decisions: []flows.Decision{{Denied: o.Denied, Reason: flows.ByChangedRules}}, DNS: n.dns})
	}
	if e.SourcePort { // the key lacks that port, so the verdict is for this connection only
		delete(v.byKey, hash)
		return out
	}
	if !ok && len(v.byKey) >= maxCachedKeys {
		clear(v.byKey)
	}
	v.byKey[hash] = cachedVerdict{out, inputs}
	return out
}

// meetsPods reports whether an allowed packet has passed the policies of its local pods.
func meetsPods(r *trace.Result, source, dest local) bool {
	passed := func(point trace.Point) bool {
		return slices.ContainsFunc(r.Stages, func(s trace.Stage) bool { return s.Point == point })
	}
	if source.is(flows.Workload) && !passed(trace.WorkloadEgress) {
		return false
	}
	// The host always reaches its own pods.
	return !dest.is(flows.Workload) || source.is(flows.Node) || passed(trace.WorkloadIngress)
}

func (v *verdicts) intern(verdict flows.Verdict) *hashedVerdict {
	hash := maphash.Comparable(seed, verdict.DNS)
	for _, d := range verdict.Decisions {
		hash += maphash.Comparable(seed, d)
	}
	for _, known := range v.known[hash] {
		if known.In == verdict.In && known.Out == verdict.Out && known.DNS == verdict.DNS && slices.Equal(known.Decisions, verdict.Decisions) {
			return known
		}
	}
	if len(v.known) >= maxVerdicts {
		clear(v.known)
		// Names can be long and random, so the cache must not keep many more of them.
		maps.DeleteFunc(v.byKey, func(_ uint64, c cachedVerdict) bool { return c.DNS.Chains != "" && c.round != v.round })
		v.round++
	}
	out := &hashedVerdict{Verdict: verdict, round: v.round}
	out.id = flows.IDOf(&out.Verdict)
	v.known[hash] = append(v.known[hash], out)
	return out
}
