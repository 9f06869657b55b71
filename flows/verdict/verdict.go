// Package verdict converts the result of felix/policy/trace to the decisions of a flow record.
package verdict

import (
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
)

// Decisions returns a decision for each endpoint that allowed or denied the packet. written converts the index of a rule
// as policy.Engine.WrittenIndex does.
func Decisions(r *trace.Result, written func(policy.ChainID, int) int) (out []flows.Decision) {
	for i := range r.Stages {
		s := &r.Stages[i]
		denied := s.Decision == policy.Deny
		if s.Decision == 0 || !denied && (s.Point == trace.SourceCheck || s.Point == trace.ToHost) {
			continue
		}
		o := outcomeOf(s, written)
		d := flows.Decision{Place: s.Point.String(), Egress: egress[s.Point], Denied: o.Denied, Reason: o.Reason, Tier: o.Tier, Policy: o.Policy, Rule: o.Rule}
		if s.Staged != nil {
			d.Staged = outcomeOf(s.Staged, written)
		}
		out = append(out, d)
	}
	return out
}

func outcomeOf(s *trace.Stage, written func(policy.ChainID, int) int) flows.Outcome {
	d := flows.Outcome{Denied: s.Decision == policy.Deny, Reason: s.Reason.String(), Tier: s.Tier}
	if s.Reason == trace.ByRule {
		hit := s.Hits[len(s.Hits)-1]
		d.Policy, d.Rule = hit.Chain.Policy, written(hit.Chain, hit.Index)
	} else if len(s.Isolating) > 0 {
		d.Policy = s.Isolating[0]
	} else if s.Reason == trace.ByDefault {
		d.Tier = s.Passed
		for _, hit := range s.Hits {
			if hit.Action == policy.Pass && hit.Tier == s.Passed {
				d.Policy, d.Rule = hit.Chain.Policy, written(hit.Chain, hit.Index)
			}
		}
	}
	return d
}

var egress = map[trace.Point]bool{
	trace.SourceCheck: true, trace.WorkloadEgress: true, trace.ForwardEgress: true, trace.UntrackedEgress: true, trace.HostEgress: true,
}
