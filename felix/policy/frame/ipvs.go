package frame

import (
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// This file applies policy to the backends of kube-proxy's IPVS mode. A Service's address is local there, and IPVS selects
// the backend in the input hook at priority 99, after the filter table (net/netfilter/ipvs/ip_vs_core.c).
//
// The input chain therefore defers every new connection that IPVS could take, and marks the packet with its sender. The
// rules do not depend on the Services. A deferred packet then takes one of two paths:
//
//   - IPVS sends it through the output hook to a pod or another host. IPVSOutput evaluates it as a forwarded packet.
//   - It continues in the input hook, because the backend is this host or the destination is no Service. IPVSInput
//     evaluates it as a packet to the host, with its final destination.

// IPVSMarks are the bits of a deferred packet. They have no other use between the input chain and IPVSInput or IPVSOutput.
type IPVSMarks struct {
	Deferred uint32 // the packet has not been evaluated yet
	FromHost uint32 // it did not come from a workload
	All      uint32 // the bits above, and those of the sender's class
}

// IPVSMarksOf returns the bits of deferred packets. Deferred is a bit that Felix does not clear during a takeover.
func IPVSMarksOf(m policy.Marks) IPVSMarks {
	return IPVSMarks{Deferred: m.Translated, FromHost: m.Pass, All: m.Translated | m.Pass | m.Accept | m.Untracked | m.Forbidden}
}

// ipvsProtocols are the protocols of Services.
var ipvsProtocols = []uint8{model.ProtocolTCP, model.ProtocolUDP, model.ProtocolSCTP}

// withIPVS adds the deferral to the base chains, if the node has IPVS.
func (f *Frame) withIPVS(base []Chain, has Features) []Chain {
	if !f.IPVS {
		return base
	}
	marks := IPVSMarksOf(f.Marks)
	// Programs on the host may use the same bit for their own sockets, as Tailscale does.
	deferred := Rule{Marked: marks.Deferred, NotFromLocal: true}
	var out []Chain
	for _, c := range base {
		// Both chains begin with the rule for forbidden connections, which stays first.
		switch c.Name.Kind {
		case Input:
			out = append(out,
				Chain{shared(IPVSInput), []Rule{deferred.then(Jump, IPVSLocal)}},
				Chain{shared(IPVSLocal), slices.Concat([]Rule{{Clear: marks.All}}, c.Rules[1:])},
			)
			c.Rules = slices.Insert(c.Rules, 1, Rule{State: New, Do: Jump, To: shared(IPVSDefer)}, deferred.then(Return, 0))
		case Output:
			out = append(out, Chain{shared(IPVSOutput), append(f.deferAdmitted(has), deferred.then(Jump, IPVSForward))})
			c.Rules = slices.Insert(c.Rules, 1, deferred.then(Goto, IPVSDone))
		}
		out = append(out, c)
	}
	return append(out, f.ipvsDefer(has), f.ipvsForward(has), f.ipvsSender(has),
		// The outer packet of a tunnel would inherit the bit.
		Chain{shared(IPVSDone), []Rule{{Clear: marks.Deferred}}},
	)
}

// then returns r with an action, and the shared chain of kind to as its target.
func (r Rule) then(do Action, to Kind) Rule {
	r.Do, r.To = do, shared(to)
	return r
}

// ipvsDefer returns the chain that selects the new packets to defer. Without host endpoints, a packet from another
// interface needs no mark: the output chain applies the ingress policies of a local backend.
func (f *Frame) ipvsDefer(has Features) Chain {
	rules := slices.Concat(
		[]Rule{{In: Workloads, Protocols: ipvsProtocols, Do: Goto, To: shared(IPVSMarkWorkload)}},
		when(has.Untracked || has.PreDNAT, Rule{Marked: f.admitted(), Do: Return}),
	)
	if !has.Any {
		return Chain{shared(IPVSDefer), rules}
	}
	for _, r := range f.Encapsulated(Rule{ToLocal: true}) {
		rules = append(rules, r.then(Return, 0))
	}
	return Chain{shared(IPVSDefer), append(rules,
		// felix/features/egress translates the source of these packets in the input hook, before IPVSInput.
		Rule{In: EgressLinks, Do: Return},
		Rule{Protocols: ipvsProtocols, NotFromLocal: true, Do: Goto, To: shared(IPVSMarkHost)},
	)}
}

// deferAdmitted returns the rule for the packets that an untracked or a preDNAT policy has allowed. The input chain accepts
// them at once. If IPVS forwards one, it must still meet the policies of its backend and of the output interface.
func (f *Frame) deferAdmitted(has Features) []Rule {
	marks := IPVSMarksOf(f.Marks)
	allowed := marks.Deferred | marks.FromHost | f.newClasses(IPVSFromHost).bits(classAllowed)
	return when(has.Untracked || has.PreDNAT,
		Rule{Marked: f.admitted(), Unmarked: marks.Deferred, NotFromLocal: true, Clear: marks.All &^ allowed, Set: allowed})
}

// ipvsSender returns the chain that sets the Accept mark if the sender's side allows a packet.
func (f *Frame) ipvsSender(has Features) Chain {
	return Chain{shared(IPVSSender), slices.Concat(
		[]Rule{
			{Marked: IPVSMarksOf(f.Marks).FromHost, Do: Goto, To: shared(IPVSFromHost)},
			{Do: Jump, To: shared(WorkloadTunnels)},
			{Do: Jump, To: shared(IPVSFromWorkload)},
		},
		// Without an input interface, the dispatch chain selects the wildcard endpoint. It drops the packets that it denies.
		when(has.Forward, Rule{Unmarked: f.Marks.Accept, Do: Return}, Rule{Do: Jump, To: shared(HostForwardIn)}, Rule{Do: Allow}),
	)}
}

// ipvsForward returns the counterpart of the forward chain for a packet that IPVS sends to its backend.
func (f *Frame) ipvsForward(has Features) Chain {
	return Chain{shared(IPVSForward), slices.Concat(
		[]Rule{
			{Do: Jump, To: shared(IPVSSender)},
			{Unmarked: f.Marks.Accept, Do: Deny, Comment: "unknown sender"},
			{Out: Workloads, Do: Apply, To: shared(WorkloadIngress)},
		},
		when(has.Forward, Rule{Do: Jump, To: shared(HostForwardOut)}),
		[]Rule{{Clear: f.verdict()}},
		when(has.PreDNAT, Rule{Clear: f.admitted()}),
	)}
}
