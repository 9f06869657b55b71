package diagnose

import (
	"cmp"
	"slices"
)

const (
	// backgroundLoss is the assumed loss rate of a healthy path.
	backgroundLoss = 1e-4
	// causeCost is the log-likelihood that each cause of an explanation must gain.
	causeCost = 8
	// margin is the log-likelihood by which a cause must beat another one: a factor of 1,100.
	margin = 7
	// maxEvidence limits the weight of all losses together. Flows through one fault never have exactly one rate, and
	// thousands of losses would turn each difference into a further cause.
	maxEvidence = 80
	// rateTolerance is the factor by which the rates of flows through one fault may differ.
	rateTolerance = 3
	// strayShare is the share of losses that may be unrelated to a fault's family or packet size.
	strayShare = 1.0 / 40
	// heavyLoss is the rate from which short outages make some flows look dead.
	heavyLoss = 0.1

	maxCauses  = 4
	maxStarts  = 24
	maxRefined = 4
)

// member is one cause of an explanation.
type member struct {
	fit
	assigned     []int // its flows that no earlier cause explains
	alternatives []Cause
}

// explanation is a set of causes.
type explanation struct {
	members   []member
	explained []bool // by flow
	score     float64
}

func (e *explanation) add(f fit) {
	m := member{fit: f}
	for flow := range f.flows {
		if !e.explained[flow] {
			e.explained[flow] = true
			m.assigned = append(m.assigned, flow)
		}
	}
	e.members = append(e.members, m)
	e.score += f.gain
}

// Diagnose returns the places that lose packets now, and have done so for several seconds.
func Diagnose(flows []Flow) []Finding {
	var total Counts
	for i := range flows {
		total.Add(flows[i].Counts)
	}
	if !total.lasting() || total.RecentLost == 0 {
		return nil
	}
	dead := make([]bool, len(flows))
	for i := range flows {
		dead[i] = flows[i].Dead
	}
	found := causes(flows, dead, minLost/2)
	return findings(flows, append(found, deadCauses(flows, found)...))
}

// deadCauses explains the dead flows that pass no heavy loss. All probes of a dead flow have one fate, so each flow
// counts as one probe.
func deadCauses(flows []Flow, found []member) []member {
	units := slices.Clone(flows)
	for i := range units {
		units[i].Counts = Counts{Probes: 1}
		if flows[i].Dead {
			units[i].Lost = 1
		}
	}
	explained := make([]bool, len(flows))
	for _, m := range found {
		for flow := range m.flows {
			explained[flow] = explained[flow] || ratio(m.lost, m.probes) > heavyLoss
		}
	}
	return causes(units, explained, 1)
}

// causes explains the flows that are not explained yet, until they have fewer lost probes than minLost.
func causes(flows []Flow, explained []bool, minLost int) (found []member) {
	s := search{flows: flows, explained: explained}
	// A small loss is visible only after the flows of the larger ones are set aside.
	for range maxCauses {
		m, ok := s.largestCause(minLost)
		if !ok {
			break
		}
		if !slices.ContainsFunc(found, func(earlier member) bool { return s.includes(&earlier, &m) }) {
			found = append(found, m)
		}
		for _, flow := range m.assigned {
			s.explained[flow] = true
		}
	}
	return found
}

type search struct {
	flows      []Flow
	explained  []bool // by flow
	candidates []*candidate
	scale      float64
}

// includes reports whether a cause is only a remainder of an earlier cause, whose flows another cause had taken at first.
func (s *search) includes(earlier, later *member) bool {
	passes := make([]bool, len(s.flows))
	for flow := range earlier.flows {
		passes[flow] = true
	}
	var own, shared Counts
	for _, flow := range earlier.assigned {
		own.Add(s.flows[flow].Counts)
	}
	for _, flow := range later.assigned {
		if passes[flow] {
			shared.Add(s.flows[flow].Counts)
		}
	}
	factor := ratio(shared.Lost, shared.Probes) / ratio(own.Lost, own.Probes)
	return ratio(shared.Lost, later.lost) > 0.9 && factor > 0.5 && factor < 2
}

// largestCause returns the cause with the most losses in the best explanation of the remaining flows.
func (s *search) largestCause(minLost int) (member, bool) {
	excluded, lost := s.remaining()
	if lost < minLost {
		return member{}, false
	}
	if s.candidates == nil {
		s.candidates = candidatesOf(s.flows)
	}
	s.scale = min(1, ratio(maxEvidence, lost))
	starts := s.fits(s.candidates, excluded)
	if len(starts) == 0 {
		return member{}, false
	}
	all := s.explanations(starts, excluded)
	best := &all[0]
	winner := slices.MaxFunc(best.members, func(a, b member) int { return cmp.Compare(a.lost, b.lost) })
	for i := range all {
		if all[i].score < best.score-margin {
			break
		}
		cause, differs := s.replacement(&winner, best, &all[i])
		if differs && !slices.Contains(winner.alternatives, cause) {
			winner.alternatives = append(winner.alternatives, cause)
		}
	}
	return winner, true
}

// remaining returns the flows that the next search ignores, and the number of unexplained losses. If only one family
// loses probes, the other one is no evidence for a healthy link.
func (s *search) remaining() (excluded []bool, lost int) {
	byFamily := map[bool]int{}
	for i := range s.flows {
		if !s.explained[i] {
			byFamily[s.flows[i].V6] += s.flows[i].Lost
			lost += s.flows[i].Lost
		}
	}
	excluded = make([]bool, len(s.flows))
	for i := range s.flows {
		excluded[i] = s.explained[i] || ratio(byFamily[s.flows[i].V6], lost) < strayShare
	}
	return excluded, lost
}

// fits returns the candidates that are worth their cost, the best first.
func (s *search) fits(candidates []*candidate, explained []bool) (out []fit) {
	for _, c := range candidates {
		if f := c.fit(s.flows, explained, s.scale); f.gain > 0 {
			out = append(out, f)
		}
	}
	slices.SortStableFunc(out, func(a, b fit) int { return cmp.Compare(b.gain, a.gain) })
	return out
}

// explanations returns several explanations, the best first.
func (s *search) explanations(starts []fit, excluded []bool) (all []explanation) {
	var lossy []*candidate
	for _, f := range starts {
		lossy = append(lossy, f.candidate)
	}
	for _, start := range starts[:min(len(starts), maxStarts)] {
		all = append(all, s.explain([]member{{fit: start}}, lossy, excluded))
	}
	byScore := func(a, b explanation) int { return cmp.Compare(b.score, a.score) }
	slices.SortStableFunc(all, byScore)
	// An early choice can be too wide, because it also gains from the losses of other faults. Each cause is therefore
	// chosen again after the others.
	for _, e := range all[:min(len(all), maxRefined)] {
		for turn := 0; turn < 2*maxCauses && len(e.members) > 1; turn++ {
			e = s.explain(e.members[1:], lossy, excluded)
			all = append(all, e)
		}
	}
	slices.SortStableFunc(all, byScore)
	return all
}

// explain adds the best further causes to the given ones.
func (s *search) explain(given []member, candidates []*candidate, excluded []bool) explanation {
	e := explanation{explained: slices.Clone(excluded)}
	for _, m := range given {
		if f := m.candidate.fit(s.flows, e.explained, s.scale); f.gain > 0 {
			e.add(f)
		}
	}
	for len(e.members) < maxCauses {
		next := s.fits(candidates, e.explained)
		if len(next) == 0 {
			break
		}
		e.add(next[0])
	}
	return e
}

// replacement returns the cause that takes the winner's place in another explanation. There is none if that
// explanation has the winner too, or merely splits it into its parts.
func (s *search) replacement(winner *member, best, other *explanation) (Cause, bool) {
	if slices.ContainsFunc(other.members, func(m member) bool { return m.Cause == winner.Cause }) {
		return Cause{}, false
	}
	lost := make([]int, len(s.flows))
	covered := 0
	for _, flow := range winner.assigned {
		lost[flow] = s.flows[flow].Lost
		if other.explained[flow] {
			covered++
		}
	}
	if len(other.members) > len(best.members) && ratio(covered, len(winner.assigned)) > 0.9 {
		return Cause{}, false
	}
	shared := func(m member) (n int) {
		for _, flow := range m.assigned {
			n += lost[flow]
		}
		return n
	}
	return slices.MaxFunc(other.members, func(a, b member) int { return cmp.Compare(shared(a), shared(b)) }).Cause, true
}
