package diagnose

import (
	"math/bits"
	"net/netip"
	"slices"
)

// A finding needs minLost lost probes in minSeconds different seconds, at a rate of minLoss.
const (
	minLost    = 20
	minSeconds = 8
	minLoss    = 0.003
)

// minFamilyFlows is the number of lossy flows that are unlikely to have one family by chance.
const minFamilyFlows = 10

// Finding is a lossy place.
type Finding struct {
	Cause
	Alternatives []Cause
	// Hops are the addresses of the hop that the lossy flows of a path share.
	Hops []netip.Addr
	// Preliminary is set if further traces or probes can change the finding.
	Preliminary bool
	untraced    float64 // the share of a path's losses
	// Senders and Receivers are the nodes of the lossy flows.
	Senders, Receivers []NodeID
	// Family is "IPv4" or "IPv6" if the flows of the other family pass.
	Family string
	Counts
}

// LargeOnly reports whether small probes pass.
func (f *Finding) LargeOnly() bool { return ratio(f.LostSmall, f.Lost) < strayShare }

// MinSize returns the size of the smallest affected IP packet, in bytes.
func (f *Finding) MinSize() int {
	if f.LargeOnly() {
		return f.MinLost
	}
	return SmallSize
}

// Loss returns the lost share of the probes, or with LargeOnly of the full-size probes.
func (f *Finding) Loss() float64 {
	rate := ratio(f.Lost, f.Probes)
	if f.Age() < Window-2 { // the window includes time before the fault
		rate = max(rate, ratio(f.RecentLost, f.RecentProbes))
	}
	if f.LargeOnly() {
		rate *= 2 * ratio(f.LostFull, f.Lost) // half of the probes have the full size
	}
	return min(rate, 1)
}

func (c *Counts) lasting() bool {
	return c.Lost >= minLost && bits.OnesCount32(c.Seconds) >= minSeconds
}

// active reports whether the loss is more than a burst, and has not ended.
func (f *Finding) active() bool {
	current := ratio(f.RecentLost, f.RecentProbes) >= ratio(f.Lost, f.Probes)/rateTolerance
	return f.lasting() && current && f.Loss() >= minLoss
}

// findings describes the active causes, and joins the two directions of a place.
func findings(flows []Flow, members []member) (out []Finding) {
	causes := make([]int, len(flows))
	for _, m := range members {
		for flow := range m.flows {
			causes[flow]++
		}
	}
	untraced := 0.0
	for _, m := range members {
		// A flow through two faults would distort the rate, size and hops of both.
		own := slices.DeleteFunc(slices.Clone(m.assigned), func(flow int) bool { return causes[flow] > 1 })
		if 4*len(own) < len(m.assigned) {
			own = m.assigned
		}
		f := describe(flows, &m, m.narrow(flows, own))
		if !f.active() {
			continue
		}
		untraced = max(untraced, f.untraced)
		at := slices.IndexFunc(out, func(o Finding) bool { return o.Place == f.Place })
		if at < 0 {
			out = append(out, f)
			continue
		}
		first := &out[at]
		first.Direction |= f.Direction
		first.Alternatives = slices.DeleteFunc(first.Alternatives, func(c Cause) bool { return c.Place == f.Place })
		if first.Family != f.Family {
			first.Family = ""
		}
	}
	// A path with untraced flows can take the losses of other causes, and so mislead their diagnoses.
	for i := range out {
		f := &out[i]
		samePlace := func(c Cause) bool { return c.Place == f.Place }
		directionUnsure := slices.ContainsFunc(f.Alternatives, samePlace)
		f.Alternatives = slices.DeleteFunc(f.Alternatives, samePlace)
		f.Preliminary = directionUnsure || untraced > 0.5 || untraced > 0.1 && len(members) > 1
	}
	return out
}

// narrow returns the flows of own that pass the cause. While many flows are untraced, the search finds their selection too
// costly, and the healthy ones would dilute the rate.
func (m *member) narrow(flows []Flow, own []int) (out []int) {
	others := slices.Repeat([]bool{true}, len(flows))
	for _, flow := range own {
		others[flow] = false
	}
	exact := m.candidate.fit(flows, others, 1)
	for flow := range exact.flows {
		if !others[flow] {
			out = append(out, flow)
		}
	}
	return out
}

func describe(flows []Flow, m *member, own []int) Finding {
	f := Finding{Cause: m.Cause, Alternatives: m.alternatives}
	isOwn := make([]bool, len(flows))
	lostV6 := 0
	for _, i := range own {
		flow := &flows[i]
		isOwn[i] = true
		f.Add(flow.Counts)
		if flow.Lost > 0 {
			f.Senders = append(f.Senders, flow.From.Node)
			f.Receivers = append(f.Receivers, flow.To.Node)
		}
		if flow.V6 {
			lostV6 += flow.Lost
		}
	}
	f.Seconds = lossySeconds(flows, own)
	// A family is spared only if it has flows through the place.
	passing := map[bool]bool{}
	for i := range m.flows {
		passing[flows[i].V6] = true
	}
	switch share := ratio(lostV6, f.Lost); {
	case len(f.Senders) < minFamilyFlows:
	case share < strayShare && passing[true]:
		f.Family = "IPv4"
	case share > 1-strayShare && passing[false]:
		f.Family = "IPv6"
	}
	if f.Kind == Path {
		f.addHops(flows, m, isOwn)
	}
	return f
}

// lossySeconds omits the seconds with far fewer lossy flows than the worst one. Otherwise stray losses would extend a burst.
func lossySeconds(flows []Flow, own []int) (seconds uint32) {
	var lossy [Window]int
	for _, i := range own {
		for second := range lossy {
			lossy[second] += int(flows[i].Seconds >> second & 1)
		}
	}
	worst := slices.Max(lossy[:])
	for second, n := range lossy {
		if 8*n > worst {
			seconds |= 1 << second
		}
	}
	return seconds
}

// addHops sets the lossy hops of a path. A hop that is lossy between all ToRs is a router.
func (f *Finding) addHops(flows []Flow, m *member, isOwn []bool) {
	byHop := map[netip.Addr]Counts{}
	for i, hop := range m.flows {
		if isOwn[i] && flows[i].middleHops() > 0 {
			c := byHop[hop]
			c.Add(flows[i].Counts)
			byHop[hop] = c
		}
	}
	for hop, c := range byHop {
		if hop.IsValid() && c.Lost > 1 && ratio(c.Lost, c.Probes) >= ratio(f.Lost, f.Probes)/rateTolerance {
			f.Hops = append(f.Hops, hop)
		}
	}
	slices.SortFunc(f.Hops, netip.Addr.Compare)
	f.untraced = ratio(byHop[netip.Addr{}].Lost, f.Lost)
	if !f.Router.IsValid() && len(f.Hops) > 0 && m.oneHopIsLossy(f.Hops) {
		f.Kind = Router
	}
	// The losses of another fault can lift a healthy hop into the list. Omitting one address of a router does less harm.
	var listed Counts
	for _, hop := range f.Hops {
		listed.Add(byHop[hop])
	}
	f.Hops = slices.DeleteFunc(f.Hops, func(hop netip.Addr) bool {
		return ratio(byHop[hop].Lost, byHop[hop].Probes) < 0.75*ratio(listed.Lost, listed.Probes)
	})
}

// oneHopIsLossy reports whether the hops can belong to one router: other hops are spared, or no ToR has a choice.
func (c *candidate) oneHopIsLossy(hops []netip.Addr) bool {
	var traced, spared int
	for _, g := range c.groups {
		if !g.hop.IsValid() {
			continue
		}
		traced++
		if !slices.Contains(hops, g.hop) {
			spared++
		}
	}
	return 3*spared >= traced || traced <= len(c.vantages)
}
