package diagnose

import (
	"math"
	"net/netip"
)

// fit is a candidate with the groups that it explains best.
type fit struct {
	*candidate
	selected []bool  // by group; nil selects all
	gain     float64 // in log-likelihood, less the costs
	// probes and lost are those of the selected groups.
	probes, lost int
}

// fit evaluates the candidate on the flows that are not explained yet. scale is the weight of one probe.
func (c *candidate) fit(flows []Flow, explained []bool, scale float64) fit {
	var probes, lost, lossyProbes int
	for i := range c.groups {
		g := &c.groups[i]
		g.probes, g.lost = 0, 0
		for _, flow := range g.flows {
			if !explained[flow] {
				g.probes += flows[flow].Probes
				g.lost += flows[flow].Lost
			}
		}
		probes += g.probes
		lost += g.lost
		if g.lost > 0 {
			lossyProbes += g.probes
		}
	}
	whole := fit{candidate: c, gain: c.gain(probes, lost, scale), probes: probes, lost: lost}
	if lost == 0 || len(c.groups) == 1 {
		return whole
	}
	if part := c.fitGroups(ratio(lost, lossyProbes)/rateTolerance, scale); part.gain > whole.gain {
		return part
	}
	return whole
}

// fitGroups selects the groups with at least minRate, and the lossiest group of each vantage that must pass the cause.
func (c *candidate) fitGroups(minRate, scale float64) fit {
	lossiest := make([]*group, len(c.vantages))
	flows := make([]int, len(c.vantages))
	for i := range c.groups {
		g := &c.groups[i]
		if g.probes > 0 {
			flows[g.vantage] += len(g.flows)
		}
		best := lossiest[g.vantage]
		if best == nil || g.lost > best.lost || g.lost == best.lost && g.probes > best.probes {
			lossiest[g.vantage] = g
		}
	}
	// With many spines, the few flows of a vantage can all miss the cause. That has the probability exp(-expected).
	missCost := 0.0
	for v, g := range lossiest {
		if expected := ratio(flows[v], c.width); g.lost == 0 && expected < 3 {
			lossiest[v] = nil
			missCost += expected
		}
	}
	out := fit{candidate: c, selected: make([]bool, len(c.groups))}
	var chosen, available int
	for i := range c.groups {
		g := &c.groups[i]
		if g.probes == 0 {
			out.selected[i] = true // its flows may pass this cause too
			continue
		}
		available++
		if g == lossiest[g.vantage] || ratio(g.lost, g.probes) >= minRate {
			out.selected[i] = true
			out.lost += g.lost
			out.probes += g.probes
			chosen++
		}
	}
	// A free choice of groups fits any loss, so it costs the logarithm of the number of choices. That cost shrinks
	// more slowly than the gain, so that it still decides between causes that fit many losses equally well.
	out.gain = c.gain(out.probes, out.lost, scale) - math.Sqrt(scale)*(logBinomial(available, chosen)+missCost)
	if c.Kind == Router {
		out.gain -= 2*causeCost + margin // some pairs of a ToR would also fit any one or two of its links
	}
	return out
}

// gain returns the log-likelihood ratio of independent losses at their own rate against backgroundLoss, less causeCost.
func (c *candidate) gain(probes, lost int, scale float64) float64 {
	if lost == 0 {
		return -causeCost
	}
	tieBreak := 0.1*float64(c.Kind) + 0.01*float64(c.Direction)
	rate := min(ratio(lost, probes), 1-backgroundLoss)
	likelihood := float64(lost)*math.Log(rate/backgroundLoss) + float64(probes-lost)*math.Log(1-rate)
	return scale*likelihood - causeCost - tieBreak
}

func logBinomial(n, k int) float64 {
	logFactorial := func(n int) float64 {
		v, _ := math.Lgamma(float64(n + 1))
		return v
	}
	return logFactorial(n) - logFactorial(k) - logFactorial(n-k)
}

// flows yields the flows of the selected groups, each with its hop.
func (f *fit) flows(yield func(int, netip.Addr) bool) {
	for i := range f.groups {
		if f.selected != nil && !f.selected[i] {
			continue
		}
		for _, flow := range f.groups[i].flows {
			if !yield(flow, f.groups[i].hop) {
				return
			}
		}
	}
}
