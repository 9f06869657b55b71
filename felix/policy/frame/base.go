package frame

import (
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// Features records which kinds of host endpoint rules are needed.
type Features struct{ Any, Forward, Untracked, PreDNAT bool }

// AllFeatures enables every kind of rule. It is used until the host endpoints are known.
var AllFeatures = Features{true, true, true, true}

// FeaturesOf returns the features that the given host endpoints need.
func FeaturesOf(hosts []policy.Endpoint) (f Features) {
	decides := func(p *policy.Path) bool { return len(p.Tiers) > 0 || p.Default == policy.Deny }
	for i := range hosts {
		ep := &hosts[i]
		f.Any = true
		f.Forward = f.Forward || decides(&ep.ForwardIngress) || decides(&ep.ForwardEgress)
		f.Untracked = f.Untracked || decides(&ep.UntrackedIngress) || decides(&ep.UntrackedEgress)
		f.PreDNAT = f.PreDNAT || decides(&ep.PreDNAT)
	}
	return f
}

// Base returns the base chains. It omits unneeded ones, because every packet traverses each base chain.
func (f *Frame) Base(has Features) []Chain {
	forbidden := Rule{Forbidden: true, Do: Drop, Comment: "policy forbids the connection now"}
	untracked := Rule{Marked: f.Marks.Untracked, Do: Accept}
	first := slices.Concat(
		[]Rule{{In: Workloads, Do: Goto, To: shared(SourceCheck)}},
		when(has.Untracked, Rule{In: Others, Do: Jump, To: shared(HostUntrackedIn)}),
	)
	input := slices.Concat(
		[]Rule{forbidden, {In: Workloads, Do: Goto, To: shared(WorkloadToHost)}},
		when(has.Untracked, untracked),
		when(has.PreDNAT, Rule{Marked: f.admitted(), Do: Accept}),
		when(has.Any, f.Encapsulated(Rule{ToLocal: true})...),
		when(has.Any, Rule{Do: Jump, To: shared(HostIngress)}),
	)
	// Without forward policies, host endpoints only drop the INVALID packets.
	forwarded := Invalid
	if has.Forward {
		forwarded = AnyState
	}
	forward := slices.Concat(
		[]Rule{forbidden, {In: Workloads, Do: Tracked}, {Out: Workloads, Do: Tracked}},
		when(has.Any, Rule{State: forwarded, Do: Jump, To: shared(HostForwardIn)}),
		[]Rule{
			{In: Workloads, Do: Jump, To: shared(WorkloadTunnels)},
			{In: Workloads, Do: Apply, To: shared(WorkloadEgress)},
			{Out: Workloads, Do: Apply, To: shared(WorkloadIngress)},
		},
		when(has.Any, Rule{State: forwarded, Do: Jump, To: shared(HostForwardOut)}),
		// Tailscale masquerades a packet only if no other bit of its mask is set.
		when(has.Forward, Rule{Clear: f.verdict()}),
		when(has.PreDNAT, Rule{Clear: f.verdict() | f.admitted()}),
	)
	output := slices.Concat(
		// The host can always reach its own workloads. Packets with a non-local source, which IPVS forwards through
		// this hook, are subject to the workload's policies. They are tracked because kube-proxy sets
		// net.ipv4.vs.conntrack.
		[]Rule{forbidden, {Out: Workloads, State: New, NotFromLocal: true, Do: Apply, To: shared(WorkloadIngress)}},
		f.noRedirects(),
		// An untracked host policy may allow a Service, but the backend pod's own policies still apply.
		when(has.Untracked, Rule{Out: Workloads, Marked: f.Marks.Untracked, NotFromLocal: true, Do: Apply, To: shared(WorkloadIngress)}, untracked),
		when(has.Any, f.Encapsulated(Rule{FromLocal: true, ToPeer: true})...),
		// After DNAT in the output hook, the final outgoing interface is not known yet. Mark the packet, so that
		// ManglePostrouting applies the host's egress policy.
		when(has.Any, Rule{State: Translated, Set: f.Marks.Translated, Do: Return}, Rule{Out: Others, Do: Jump, To: shared(HostEgress)}),
	)
	out := []Chain{{shared(RawPrerouting), first}, {shared(Input), input}, {shared(Forward), forward}, {shared(Output), output}}
	add := func(on bool, k Kind, r Rule) {
		if on {
			out = append(out, Chain{shared(k), []Rule{r}})
		}
	}
	add(has.Untracked, RawOutput, Rule{Out: Others, Do: Jump, To: shared(HostUntrackedOut)})
	add(has.PreDNAT, ManglePrerouting, Rule{Do: Jump, To: shared(HostPreDNAT)})
	add(has.Any, ManglePostrouting, Rule{Marked: f.Marks.Translated, Do: Jump, To: shared(HostTranslated)})
	return f.withIPVS(out, has)
}

// shared returns the name of the chain of kind k that is common to all interfaces.
func shared(k Kind) Name { return Name{Kind: k} }

func when(on bool, rules ...Rule) []Rule {
	if on {
		return rules
	}
	return nil
}

// Encapsulated returns rules that accept the IPIP and VXLAN packets of nodes. Each rule also has the matches of at.
func (f *Frame) Encapsulated(at Rule) []Rule {
	var out []Rule
	add := func(family policy.Family, protocol uint8, port *model.PortRange, vni int) {
		r := at
		r.Family, r.Protocols, r.DstPort, r.VNI = family, []uint8{protocol}, port, vni
		r.Do, r.Comment = Accept, "encapsulated by nodes"
		out = append(out, r)
	}
	for _, family := range f.Families {
		t := f.Tunnels[family]
		if t.IPIP {
			add(family, model.ProtocolIPIP, nil, 0)
		}
		if t.VXLANPort != 0 {
			add(family, model.ProtocolUDP, &model.PortRange{First: t.VXLANPort, Last: t.VXLANPort}, t.VXLANVNI)
		}
	}
	return out
}

// ICMPv6 types (RFC 4861, RFC 2710, RFC 3810).
var (
	// WorkloadMessages are the types that a workload's link needs: multicast listener discovery, router solicitation,
	// neighbour solicitation and neighbour advertisement. Conntrack does not track them.
	WorkloadMessages = []uint8{130, 131, 132, 133, 135, 136, 143}
	// routerMessages are router advertisement and redirect. Workloads are not routers and must not send them.
	routerMessages = []uint8{134, icmpv6Redirect}
)

const icmpv6Redirect = 137

// noRedirects returns the rule that drops the host's ICMPv6 redirects to workloads. Linux sends one if a workload's packet
// returns by an uplink, as it can while an address moves. It names a router on that uplink. The workload's TCP accepts it
// from any source (tcp_v6_err), and the workload then loses that destination until neighbour discovery has failed.
func (f *Frame) noRedirects() []Rule {
	return when(slices.Contains(f.Families, policy.IPv6),
		Rule{Out: Workloads, Family: policy.IPv6, ICMPv6: []uint8{icmpv6Redirect}, Do: Drop, Comment: "a workload has only one router"})
}

// ToHost returns the chain for packets from a workload to its host. It calls WorkloadTunnels and WorkloadToHostEnd,
// which Hosts returns.
func (f *Frame) ToHost() Chain {
	var messages []Rule
	if slices.Contains(f.Families, policy.IPv6) {
		messages = []Rule{
			{Family: policy.IPv6, ICMPv6: WorkloadMessages, Do: Accept},
			{Family: policy.IPv6, ICMPv6: routerMessages, Do: Drop, Comment: "a workload is no router"},
		}
	}
	return Chain{shared(WorkloadToHost), append(messages,
		Rule{Do: Tracked},
		Rule{Do: Jump, To: shared(WorkloadTunnels)},
		Rule{Do: Apply, To: shared(WorkloadEgress)},
		Rule{Do: Goto, To: shared(WorkloadToHostEnd)},
	)}
}

// Workload returns the rules that apply a workload's policies in one direction. Allowed packets get the Accept mark.
// The caller drops packets without that mark, so a missing or flushed chain fails closed.
func (f *Frame) Workload(p *policy.Path) []Rule { return f.Path(p, Rule{Do: Return}, Rule{Do: Allow}) }

// Apply returns the chain that dispatches a packet to its workload's chain, and denies it unless that chain allows it.
// k is WorkloadIngress or WorkloadEgress.
func (f *Frame) Apply(k Kind) Chain {
	return Chain{shared(k), []Rule{
		{Clear: f.verdict()},
		{Do: Dispatch, To: shared(k)},
		{Unmarked: f.Marks.Accept, Do: Deny, Comment: "no endpoint allows it"},
	}}
}
