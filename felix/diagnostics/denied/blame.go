package denied

import (
	"slices"

	"github.com/causeway-net/causeway/felix/diagnostics/dnscause"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// blame finds the rule or tier that denies a packet. With staged, it instead finds the staged policy that would deny an
// allowed packet. denied is false if there is none.
func blame(prog *policy.Program, p trace.Packet, names *dnscause.State, staged bool) (v Verdict, denied bool) {
	if p.In == "" { // IPVS resends a pod's packets as if the host had sent them
		p.In = owner(prog, p)
	}
	v = Verdict{From: workload(prog, p.In), To: workload(prog, p.Out)}
	p.Names = names.Dst.Live()
	r := trace.Trace(prog, p)
	if !staged {
		if r.Allowed || len(r.Stages) == 0 {
			v.DNS = names.Describe()
			return v, false
		}
		s := &r.Stages[len(r.Stages)-1]
		v.Point, v.Endpoint, v.Reason, v.Tier = s.Point, s.Endpoint, s.Reason, s.Tier
		v.DNS = names.Denial(prog, p, s, false)
		if s.Reason == trace.ByRule {
			hit := s.Hits[len(s.Hits)-1]
			v.Rule, v.Index = hit.Chain, hit.Index
		}
		return v, true
	}
	if !r.Allowed { // an enforced policy denies it, which is logged separately
		return v, false
	}
	for i := range r.Stages {
		s := &r.Stages[i]
		if path := trace.PathOf(prog, s); path != nil && v.stagedDenies(prog, path, s) {
			v.Point, v.Endpoint, v.DNS = s.Point, s.Endpoint, names.Denial(prog, p, s, true)
			return v, true
		}
	}
	return v, false
}

// blameLate explains a dropped packet that the names allow at its arrival from NFLOG. The source may have resolved a
// name while the kernel was batching the packet. It returns nil if the recent resolutions make no difference.
func blameLate(prog *policy.Program, p trace.Packet, names dnscause.State) *Verdict {
	var recent, earlier domain.Resolutions
	for _, r := range names.Dst {
		if names.At.Sub(r.Resolved) < 2*batchTime {
			recent = append(recent, r)
		} else {
			earlier = append(earlier, r)
		}
	}
	if names.Dst = earlier; len(recent) == 0 {
		return nil
	}
	v, denied := blame(prog, p, &names, false)
	if !denied {
		return nil
	}
	v.DNS = dnscause.Late(recent)
	return &v
}

// stagedDenies reports whether the stage would deny the packet if staged policies were enforced. If so, it fills in v.
func (v *Verdict) stagedDenies(prog *policy.Program, path *policy.Path, s *trace.Stage) bool {
	for i := range path.Tiers {
		tier := &path.Tiers[i]
		action, hit := policy.Action(0), trace.Hit{}
		for _, h := range s.Hits {
			if h.Tier != tier.Name {
				continue
			}
			if a := enforced(prog, h); a != policy.Log && a != policy.Count {
				action, hit = a, h
				break
			}
		}
		switch {
		case action == policy.Deny:
			v.Reason, v.Tier, v.Rule, v.Index = trace.ByRule, tier.Name, hit.Chain, hit.Index
			return true
		case action == policy.Allow:
			return false
		case action == 0 && tier.Trial:
			v.Reason, v.Tier, v.Trial = trace.ByTier, tier.Name, tier.Chains
			return true
		case s.Tier == tier.Name: // this tier allowed the packet, so later tiers were not evaluated
			return false
		}
	}
	return false
}

// enforced returns a rule's action. For a staged rule, it returns the action that the rule would have if enforced.
func enforced(prog *policy.Program, h trace.Hit) policy.Action {
	if h.Action != policy.Return {
		return h.Action
	}
	c := prog.Chains[h.Chain]
	for _, rules := range [2][]policy.Rule{c.IPv4, c.IPv6} {
		if i := slices.IndexFunc(rules, func(r policy.Rule) bool { return r.Index == h.Index }); i >= 0 {
			return rules[i].Would
		}
	}
	return h.Action
}

func workload(prog *policy.Program, link string) model.PolicyEndpointID {
	if ep, ok := prog.Endpoints[link]; ok && ep.ID.Kind == model.EndpointWorkload {
		return ep.ID
	}
	return model.PolicyEndpointID{}
}

// owner returns the interface of the local pod that has the packet's source address, or "".
func owner(prog *policy.Program, p trace.Packet) string {
	for link, ep := range prog.Endpoints {
		if ep.ID.Kind == model.EndpointWorkload && !ep.Standby && slices.Contains(ep.Addresses, p.Src) {
			return link
		}
	}
	return ""
}
