package hop

import (
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// maxPolicies limits the names of policies in a message.
const maxPolicies = 5

// reason describes what decided the packet at a stage.
func reason(s *trace.Stage) string {
	switch s.Reason {
	case trace.ByRule:
		h := s.Hits[len(s.Hits)-1]
		return fmt.Sprintf("%s, %s rule %d, in tier %s", h.Chain.Policy, h.Chain.Direction, h.Index, h.Tier)
	case trace.ByTier:
		text := fmt.Sprintf("no rule of tier %s matches", s.Tier)
		if len(s.Isolating) == 0 {
			return text
		}
		names := make([]string, len(s.Isolating))
		for i, id := range s.Isolating {
			names[i] = id.String()
		}
		return fmt.Sprintf("%s, and it is isolated by %s", text, plural.List(names, maxPolicies))
	case trace.ByDefault, trace.ByNothing:
		if s.Decision == policy.Deny && s.Endpoint.Kind == model.EndpointWorkload {
			return "the pod's policy is pending"
		}
		return "no policy decides"
	case trace.ByNoEndpoint:
		return "the interface belongs to no known pod"
	}
	return s.Reason.String()
}

// remedy describes how to allow a packet that the stage denies.
func remedy(s *trace.Stage) string {
	switch s.Reason {
	case trace.ByRule:
		return "change the rule, or add an earlier rule that allows the packet"
	case trace.ByTier:
		return fmt.Sprintf("a policy of tier %s that selects %s must allow it", s.Tier, s.Endpoint)
	case trace.BySource:
		return "the pod must use its own address as the source"
	case trace.BySetting:
		return "set defaultEndpointToHostAction: Return in the FelixConfiguration. All pods then reach the ports of their nodes that the host's firewall and their egress policies allow"
	case trace.ByTunnel:
		return "set allowIPIPPacketsFromWorkloads or allowVXLANPacketsFromWorkloads in the FelixConfiguration. Pods can then bypass egress policies through a tunnel"
	case trace.ByNoEndpoint:
		return "run causewayctl status to see why the pod's policy is not programmed"
	case trace.ByDefault:
		if s.Endpoint.Kind == model.EndpointHost {
			return "a HostEndpoint without profiles denies all that no policy allows: add a GlobalNetworkPolicy that selects it and allows the packet"
		}
		return "the agent waits for the Pod, its Namespace or the pods of other nodes: run causewayctl problems"
	}
	return ""
}

// describeDenial returns the cause of a denial at the last stage of a result, and its remedy.
func (p *packet) describeDenial(result *trace.Result) (why, fix string) {
	s := &result.Stages[len(result.Stages)-1]
	why, fix = reason(s), remedy(s)
	if d := p.DNS; d != nil && d.Cause != "" {
		why += "; " + d.Text
		switch d.Cause {
		case explain.DNSQuery: // the remedies below are more exact for a Service or a node-local cache
			fix = d.Remedy
		case explain.DNSUnresolved, explain.DNSUntrusted, explain.DNSOtherName: // a rule without names may be the intended one
			return why + nearMisses(result), d.Remedy
		default:
			return why, d.Remedy
		}
	}
	to, byPolicy := netip.AddrPortFrom(p.q.To, p.q.Port), s.Reason == trace.ByRule || s.Reason == trace.ByTier
	switch {
	case !byPolicy:
	case p.isReply():
		why += "; the reply is evaluated as a new connection, because conntrack does not see both directions"
	case p.noTrack != "" && p.fib.Local && s.Point == trace.WorkloadEgress:
		why += fmt.Sprintf("; the packet is untracked and this node has the address, so policy sees %s and no pod of a Service", to)
		return why, fmt.Sprintf("allow %s by address (ipBlock or nets), in a policy of tier %s that selects %s", to, s.Tier, s.Endpoint)
	case p.q.First.IsValid() && s.Point > trace.PreDNAT:
		why += fmt.Sprintf("; policy sees the destination %s, after the translation of %s", to, p.q.First)
		if h := s.Untranslated; h != nil {
			why += fmt.Sprintf("; %s, %s rule %d, would allow it without the translation", h.Chain.Policy, h.Chain.Direction, h.Index)
			return why, fmt.Sprintf("allow the backend's address or labels and its port %d in that rule, instead of the Service's", p.q.Port)
		}
	}
	if len(result.Near) > 0 {
		fix += ", or change the labels or the port to match one of these rules"
	}
	fromOutside := !p.inAnyPool(p.q.From) && p.nodeAt(p.q.From) == ""
	if s.Reason == trace.ByTier && s.Point == trace.WorkloadIngress && fromOutside {
		fix += ". To allow a host outside the cluster, use its address in ipBlock or nets"
	}
	return why + nearMisses(result), fix
}

func nearMisses(result *trace.Result) (text string) {
	for _, m := range result.Near {
		text += "; " + m.String()
	}
	return text
}
