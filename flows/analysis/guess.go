package analysis

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
)

// A record can lack the labels or the address of one end. It is then evaluated for each end that it may have had. If all
// of them have the same result, that result is certain.

// maxGuesses limits the evaluations for such records. Further records are uncertain if they meet changed rules.
const maxGuesses = 200_000

type guesses struct {
	count   int
	results map[guessKey]judgement
	// affected has the subjects whose own rules or pods the change concerns. It is nil before its first use.
	affected []*subject
}

type guessKey struct {
	from, to end
	reporter flows.Reporter
	node     string
	in, out  string
	port     flows.Port
	service  netip.AddrPort
	within   netip.Prefix
	dns      flows.DNS
	ipv6     bool
}

// guess judges a connection with one unknown end. ok is false for all other connections.
func (p *previewer) guess(c connection) (j judgement, ok bool) {
	unknown := func(x flows.End) bool { return anonymous(x) && !(p.cluster.Standalone && exact(c)) }
	source := unknown(c.Source)
	if source == unknown(c.Dest) || c.Port.Other || p.doubts.listeners.reversed(c.Record) {
		return j, false
	}
	key := guessKey{c.from.end, c.to.end, c.Reporter, c.Node, c.In, c.Out, c.Port, c.Service.Address, c.Range, c.dns, c.IPv6}
	if j, ok = p.guesses.results[key]; ok || p.guesses.count > maxGuesses {
		return j, ok
	}
	j = p.judgeAll(c, source)
	p.guesses.results[key] = j
	return j, true
}

// judgeAll judges a connection with each possible source or destination.
func (p *previewer) judgeAll(c connection, source bool) judgement {
	c.assumed = true
	open, known, kind := &c.to, c.from.subject, c.Dest.Type
	if source {
		open, known, kind = &c.from, c.to.subject, c.Source.Type
	}
	// If the rules of the known end stay, only the rules of the unknown one can deny the connection.
	all := known.changes() || p.doubts.exposure(p.path(nil, c)).changed
	candidates := p.candidates(*open, c.Range, kind, all)
	var denied, opened judgement
	var stays, doubtful bool
	for _, candidate := range candidates {
		*open = candidate
		p.guesses.count++
		switch j := p.judge(c); {
		case j.doubt != "":
			doubtful = true
		case j.decision.Denied:
			denied = j
		case j.changed:
			opened = j
		case j.worked:
			stays = true
		}
	}
	doubt := UnknownEnd
	if c.Range.IsValid() {
		doubt = MoreAddresses
	}
	complete := all || c.Range.IsValid()
	switch {
	case doubtful, denied.changed && (stays || !complete):
		return judgement{doubt: doubt}
	case denied.changed:
		return denied
	case len(candidates) == 1:
		return opened
	}
	return judgement{}
}

// candidates returns the ends that an unknown one may stand for.
func (p *previewer) candidates(x sample, within netip.Prefix, kind flows.Type, allPods bool) (out []sample) {
	if within.IsValid() {
		return p.addressClasses(within)
	}
	out = []sample{x}
	if kind != flows.UnknownPod {
		out = p.addressClasses(netip.PrefixFrom(x.addr, 0))
	}
	if p.cluster.Standalone {
		return out
	}
	pods := p.subjects
	if !allPods {
		pods = p.affectedSubjects()
	}
	for _, s := range pods {
		if s.removed || s.successor != nil || !s.present && !s.recorded {
			continue
		}
		candidate := p.sampleOf(s, x.addr)
		if kind == flows.UnknownPod {
			candidate.addr, candidate.network = x.addr, x.network
		}
		out = append(out, candidate)
	}
	return out
}

func (p *previewer) affectedSubjects() []*subject {
	if p.guesses.affected != nil {
		return p.guesses.affected
	}
	p.guesses.affected = []*subject{}
	for _, s := range p.subjects {
		changed := func(point trace.Point) bool {
			return p.doubts.stageExposure(new(s.stage(point))).changed
		}
		if s.changes() || changed(trace.WorkloadEgress) || changed(trace.WorkloadIngress) {
			p.guesses.affected = append(p.guesses.affected, s)
		}
	}
	return p.guesses.affected
}

// addressClasses returns an address for each part of a range that the rules can distinguish.
func (e *evaluator) addressClasses(within netip.Prefix) (out []sample) {
	// Each part begins with the range, with a prefix of a rule, or just after one.
	starts := []netip.Addr{within.Addr(), within.Addr().Next()}
	for inner := range e.prefixes.Subnets(within) {
		starts = append(starts, inner.Addr(), lastAddr(inner).Next())
	}
	seen := map[int]bool{}
	for _, a := range slices.DeleteFunc(starts, func(a netip.Addr) bool { return !within.Contains(a) || a.IsUnspecified() }) {
		if network, _ := e.prefixes.Lookup(a); !seen[network] {
			seen[network] = true
			out = append(out, sample{end{network: network}, a})
		}
	}
	return out
}

func lastAddr(p netip.Prefix) netip.Addr {
	bytes := p.Addr().AsSlice()
	for bit := p.Bits(); bit < len(bytes)*8; bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	return last
}
