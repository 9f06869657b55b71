package flows

import "math/bits"

// sharedRow is a row whose remote address had several owners. The first and the last pair certainly had traffic.
type sharedRow struct {
	segment *Segment
	row     *Row
	pairs   []pair
}

// connectionWeight is the weight of a new connection. A record without one has the weight 1.
const connectionWeight = 64

// evidence is the traffic of a pair that the node of one end has allowed.
type evidence struct {
	started, failed uint64
	answered        bool
}

// weight returns the connections that can belong to a row of the other end's node.
func (e evidence) weight(row *Row) uint64 {
	switch {
	case row.Denied && row.SourceID == 0:
		return e.failed
	case row.Denied, row.Answered && !e.answered:
		return 0
	}
	return e.started
}

// divideShared divides each shared row between the owners whose own nodes also recorded the flow, in the proportion of
// those nodes' connections.
func (j *joiner) divideShared() {
	if len(j.shared) == 0 {
		return
	}
	type side struct {
		pair
		fromSource bool
	}
	seen := map[side]evidence{}
	note := func(at side, c *Counters, answered bool, pairs uint64) {
		e, started := seen[at], max(c.Started*connectionWeight/pairs, 1)
		if !answered {
			e.failed += started
		}
		seen[at] = evidence{e.started + started, e.failed, e.answered || answered}
	}
	for _, r := range j.records {
		if !r.Denied {
			note(side{pair{r.Source.Identity, r.Dest.Identity, r.Port}, r.Reporter == Src}, &r.Counters, r.Answered, 1)
		}
	}
	for _, s := range j.shared {
		for _, p := range s.pairs {
			if !s.row.Denied {
				note(side{p, s.row.SourceID != 0}, &s.row.Counters, s.row.Answered, uint64(len(s.pairs)))
			}
		}
	}
	for _, s := range j.shared {
		j.divide(s, func(p pair) evidence { return seen[side{p, s.row.SourceID == 0}] })
	}
}

func (j *joiner) divide(s sharedRow, ofOtherEnd func(pair) evidence) {
	weights, total, answered := map[pair]uint64{}, uint64(0), false
	for i, p := range s.pairs {
		e := ofOtherEnd(p)
		weight := e.weight(s.row)
		if weight == 0 && (i == 0 || i == len(s.pairs)-1) {
			weight = connectionWeight
		}
		if weight > 0 && weights[p] == 0 {
			weights[p], total, answered = weight, total+weight, answered || e.answered
		}
	}
	rest, estimated := s.row.Counters, len(weights) > 1
	for _, p := range s.pairs {
		if weight := weights[p]; weight > 0 {
			part := *s.row
			part.Counters = rest.take(weight, total)
			// An owner does not inherit the success of another owner's connections.
			part.Answered = part.Answered && (!answered || ofOtherEnd(p).answered)
			j.add(s.segment, &part, p, estimated)
			weights[p], total = 0, total-weight
		}
	}
}

// take removes the share weight/total from c and returns it.
func (c *Counters) take(weight, total uint64) (part Counters) {
	to := part.fields()
	for i, v := range c.fields() {
		high, low := bits.Mul64(*v, weight)
		share, remainder := bits.Div64(high, low, max(total, weight))
		if remainder > total/2 {
			share++
		}
		*to[i], *v = share, *v-share
	}
	return part
}
