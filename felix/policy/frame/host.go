package frame

import (
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// stage is a point in netfilter at which host endpoint policy is evaluated.
type stage struct {
	kind Kind
	path func(*policy.Endpoint) *policy.Path
	// failsafe is the action for failsafe ports. Next means that this stage has no failsafe rules. replies is true for
	// stages before conntrack, where reply packets need their own rules.
	failsafe Action
	replies  bool
	// admits is true if an allowed packet gets the mark Frame.admitted.
	admits bool
	// allowed applies to packets that a policy allows. byDefault applies to packets that no policy matches, if the
	// endpoint's default is to allow.
	allowed, byDefault Rule
}

var stages = []stage{
	{kind: HostIngress, path: func(e *policy.Endpoint) *policy.Path { return &e.Ingress },
		failsafe: Accept, allowed: Rule{Do: Accept}, byDefault: Rule{Do: Accept}},
	{kind: HostEgress, path: func(e *policy.Endpoint) *policy.Path { return &e.Egress },
		failsafe: Accept, allowed: Rule{Do: Accept}, byDefault: Rule{Do: Accept}},
	{kind: HostTranslated, path: func(e *policy.Endpoint) *policy.Path { return &e.Egress },
		failsafe: Return, allowed: Rule{Do: Return}},
	{kind: HostForwardIn, path: func(e *policy.Endpoint) *policy.Path { return &e.ForwardIngress },
		allowed: Rule{Do: Return}},
	{kind: HostForwardOut, path: func(e *policy.Endpoint) *policy.Path { return &e.ForwardEgress },
		allowed: Rule{Do: Return}},
	{kind: HostUntrackedIn, path: func(e *policy.Endpoint) *policy.Path { return &e.UntrackedIngress },
		failsafe: Return, replies: true, allowed: notTracked, byDefault: notTracked},
	{kind: HostUntrackedOut, path: func(e *policy.Endpoint) *policy.Path { return &e.UntrackedEgress },
		failsafe: Return, replies: true, allowed: Rule{Do: NoTrack}, byDefault: Rule{Do: NoTrack}},
	{kind: HostPreDNAT, path: func(e *policy.Endpoint) *policy.Path { return &e.PreDNAT },
		failsafe: Return, admits: true, allowed: Rule{Do: Return}},
}

// notTracked applies to incoming packets that an untracked policy allows. See policy.Endpoint.UntrackedIngress.
var notTracked = Rule{Do: Goto, To: shared(HostNoTrack)}

// HostKinds returns the kinds of the chains that dispatch to host endpoints.
func HostKinds() []Kind {
	var out []Kind
	for _, p := range stages {
		out = append(out, p.kind)
	}
	return out
}

// HostPath returns the endpoint's policies for k, which must be one of HostKinds.
func HostPath(k Kind, ep *policy.Endpoint) *policy.Path {
	return stages[slices.IndexFunc(stages, func(p stage) bool { return p.kind == k })].path(ep)
}

// needs reports whether any host endpoint needs chains of kind k.
func (f Features) needs(k Kind) bool {
	switch k {
	case HostUntrackedIn, HostUntrackedOut:
		return f.Untracked
	case HostPreDNAT:
		return f.PreDNAT
	}
	return f.Any
}

// Hosts returns the chains of the host endpoints, their dispatch chains, WorkloadToHostEnd and WorkloadTunnels.
// At most one endpoint may have the interface "*".
// The chains call LinkMessages, which the backend must provide.
func (f *Frame) Hosts(hosts []policy.Endpoint) []Chain {
	has := FeaturesOf(hosts)
	out := []Chain{f.toHostEnd(), f.workloadTunnels()}
	if has.Untracked {
		out = append(out, Chain{shared(HostNoTrack), []Rule{{Set: f.admitted()}, {Do: NoTrack}}})
	}
	for i := range stages {
		if p := &stages[i]; has.needs(p.kind) {
			out = append(out, f.stageChains(p, hosts, has)...)
		}
	}
	return append(out, f.ipvsHosts(hosts, has)...)
}

func (f *Frame) toHostEnd() Chain {
	end := Rule{Do: Deny, Comment: "defaultEndpointToHostAction"}
	if f.Host != nil {
		switch f.Host.EndpointToHost {
		case model.EndpointToHostAccept:
			end.Do = Accept
		case model.EndpointToHostReturn:
			return Chain{Name: shared(WorkloadToHostEnd)}
		}
	}
	return Chain{shared(WorkloadToHostEnd), []Rule{end}}
}

// workloadTunnels returns the chain that denies the tunnels of workloads, also on a node that has no tunnel itself.
func (f *Frame) workloadTunnels() Chain {
	out := Chain{Name: shared(WorkloadTunnels)}
	if f.Host == nil {
		return out
	}
	closed := f.Host.PodTunnels
	vxlan := &model.PortRange{First: closed.VXLANPort, Last: closed.VXLANPort}
	out.Rules = slices.Concat(
		when(closed.IPIP, Rule{Protocols: []uint8{model.ProtocolIPIP}, Do: Deny, Comment: "allowIPIPPacketsFromWorkloads"}),
		when(closed.VXLANPort != 0, Rule{Protocols: []uint8{model.ProtocolUDP}, DstPort: vxlan, Do: Deny, Comment: "allowVXLANPacketsFromWorkloads"}),
	)
	return out
}

// endpointRules returns the rules of one host endpoint for one stage.
func (f *Frame) endpointRules(p *stage, ep *policy.Endpoint) []Rule {
	allowed := p.allowed
	if p.admits {
		allowed.Set = f.admitted()
	}
	keepsInvalid := p.replies || f.Host != nil && f.Host.KeepInvalid // a stage with replies precedes conntrack
	return slices.Concat(
		f.exemption(p),
		when(!keepsInvalid, Rule{State: Invalid, Do: Drop}),
		f.failsafes(p),
		f.Path(p.path(ep), allowed, p.byDefault),
	)
}

// stageChains returns the chain of each host endpoint for one stage, followed by the dispatch chain.
func (f *Frame) stageChains(p *stage, hosts []policy.Endpoint, has Features) []Chain {
	by := func(l Link, r Rule) Rule {
		if p.kind.Out() {
			r.Out = l
		} else {
			r.In = l
		}
		return r
	}
	var (
		out      []Chain
		dispatch = Rule{Do: Dispatch, To: shared(p.kind)}
		rest     []Rule
	)
	for i := range hosts {
		ep := &hosts[i]
		if p.kind == HostPreDNAT && len(ep.PreDNAT.Tiers) == 0 && ep.PreDNAT.Default != policy.Deny {
			continue // the interface meets the preDNAT policies of "*"
		}
		c := Chain{Name{Kind: p.kind, Interface: ep.Interface}, f.endpointRules(p, ep)}
		out = append(out, c)
		if ep.Interface == "*" { // the wildcard endpoint does not apply to loopback traffic
			rest = []Rule{by("lo", Rule{Do: Return}), {Do: Goto, To: c.Name, Comment: ep.ID.String()}}
		} else {
			dispatch.Interfaces = append(dispatch.Interfaces, ep.Interface)
		}
	}
	rules := f.preamble(p, has)
	if len(dispatch.Interfaces) > 0 {
		rules = append(rules, dispatch)
	}
	return append(out, Chain{shared(p.kind), append(rules, rest...)})
}

// preamble returns the rules of a stage that precede the dispatch to host endpoints.
func (f *Frame) preamble(p *stage, has Features) []Rule {
	unmark := Rule{Clear: f.verdict()}
	established := Rule{State: Established, Do: Return}
	switch p.kind {
	case HostIngress, HostEgress:
		return append([]Rule{{State: Established, Do: Accept}, unmark}, f.linkMessages(Accept)...)
	case HostTranslated:
		return []Rule{{Clear: f.verdict() | f.Marks.Translated}, {Out: Workloads, Do: Return}, {State: Established, Do: Return}}
	case HostUntrackedIn:
		return append([]Rule{{Clear: f.verdict() | f.Marks.Untracked | f.admitted()}}, f.linkMessages(Return)...)
	case HostUntrackedOut:
		return append([]Rule{{Clear: f.verdict() | f.Marks.Untracked}}, f.linkMessages(Return)...)
	case HostPreDNAT:
		// Without untracked policies their bit is another program's.
		untracked := when(has.Untracked, Rule{Marked: f.Marks.Untracked, Do: Return})
		return slices.Concat(untracked, []Rule{established, {Clear: f.verdict() | f.admitted()}}, f.linkMessages(Return))
	case HostForwardIn:
		return append(when(has.Untracked || has.PreDNAT, Rule{Marked: f.admitted(), Do: Return}), established, unmark)
	}
	return []Rule{established, unmark}
}

// linkMessages returns rules that apply the action end to packets that match policy.LinkMessages.
func (f *Frame) linkMessages(end Action) []Rule {
	return []Rule{
		{Protocols: policy.LinkMessages.Protocols(f.Families...), Do: Jump, To: shared(LinkMessages)},
		{Marked: f.Marks.Accept, Do: end},
	}
}

// exemption returns the rule that exempts the host's own packets with HostPolicy.ExemptMark at one stage.
func (f *Frame) exemption(p *stage) []Rule {
	if f.Host == nil || p.failsafe == Next {
		return nil
	}
	return when(f.Host.ExemptMark != 0, Rule{Marked: f.Host.ExemptMark, Do: p.failsafe, Comment: "tunnel or probe of egress addresses"})
}

// failsafes returns the rules that keep the failsafe ports open at one stage.
func (f *Frame) failsafes(p *stage) []Rule {
	if f.Host == nil || p.failsafe == Next {
		return nil
	}
	to, from := f.Host.FailsafeIn, f.Host.FailsafeOut
	if p.kind.Out() {
		to, from = from, to
	}
	var out []Rule
	add := func(ports []model.FailsafePort, reply bool) {
		for _, x := range ports {
			r := Rule{Protocols: []uint8{x.Protocol}, Do: p.failsafe, Comment: "failsafe port"}
			if port := (&model.PortRange{First: x.Port, Last: x.Port}); reply {
				r.SrcPort = port
			} else {
				r.DstPort = port
			}
			if x.Net.IsValid() {
				family := policy.FamilyOf(x.Net.Addr())
				if !slices.Contains(f.Families, family) {
					continue
				}
				switch {
				case x.Net.Bits() == 0:
					r.Family = family
				case p.kind.Out():
					r.Dst = x.Net.Masked()
				default:
					r.Src = x.Net.Masked()
				}
			}
			out = append(out, r)
		}
	}
	add(to, false)
	if p.replies {
		add(from, true)
	}
	return out
}
