package frame

import (
	"net/netip"
	"slices"
	"strconv"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// The output hook has no input interface, so the mark of a deferred packet has a class that identifies the sender. Most
// workloads share one class, in which the source address selects the policies. The raw table has verified that address.
//
// Two kinds of senders have no such address: workloads with granted source prefixes, which may overlap, and the interfaces
// of host endpoints. Each gets a class of its own. If the classes run out, senders share them, and a packet must pass the
// policies of all members that could have sent it.

// maxClasses is the number of classes for workloads, and also for other interfaces.
const maxClasses = 8

// The fixed classes. The classes of individual senders follow them.
const (
	classDefault  = 0 // a workload that its address identifies, or an interface without a host endpoint of its own
	classAllowed  = 1 // the sender has no policies to apply
	firstOwnClass = 2
	ownClasses    = maxClasses - firstOwnClass
)

// classes holds the rules of each class of one kind of sender.
type classes struct {
	f     *Frame
	kind  Kind // IPVSFromWorkload or IPVSFromHost
	rules [][]Rule
	own   int // the number of calls of next
}

func (f *Frame) newClasses(kind Kind) *classes {
	return &classes{f: f, kind: kind, rules: [][]Rule{classDefault: nil, classAllowed: {{Do: Allow}}}}
}

// next returns the class for one more individual sender.
func (c *classes) next() int {
	class := firstOwnClass + c.own%ownClasses
	c.own++
	if class == len(c.rules) {
		c.rules = append(c.rules, nil)
	}
	return class
}

// bits returns the mark bits of a class. Forbidden comes last, because Felix uses that bit during a takeover.
func (c *classes) bits(class int) (out uint32) {
	for i, bit := range []uint32{c.f.Marks.Accept, c.f.Marks.Untracked, c.f.Marks.Forbidden} {
		if class&(1<<i) != 0 {
			out |= bit
		}
	}
	return out
}

// mask returns the bits of all classes in use.
func (c *classes) mask() (out uint32) {
	for class := range c.rules {
		out |= c.bits(class)
	}
	return out
}

// chains returns the chain that dispatches by class, and the chain of each class. They set the Accept mark if the sender's
// policies allow the packet.
func (c *classes) chains() []Chain {
	out := []Chain{{Name: shared(c.kind)}}
	for class, rules := range c.rules {
		name := Name{Kind: c.kind, Interface: strconv.Itoa(class)}
		// The rule also matches a class that has a subset of the bits. That class is lower, so its rule comes first.
		out[0].Rules = append(out[0].Rules, Rule{Unmarked: c.mask() &^ c.bits(class), Do: Goto, To: name})
		out = append(out, Chain{name, slices.Concat([]Rule{{Clear: c.mask() | c.f.verdict()}}, rules)})
	}
	return out
}

// HasEgressPolicies reports whether the verdict on a workload's packets can depend on their destination.
func HasEgressPolicies(ep *policy.Endpoint) bool { return len(ep.Egress.Tiers) > 0 }

// hasGrants reports whether a workload may send from other addresses than its own.
func hasGrants(ep *policy.Endpoint) bool {
	return slices.ContainsFunc(ep.Sources, func(p netip.Prefix) bool {
		return !p.IsSingleIP() || !slices.Contains(ep.Addresses, p.Addr())
	})
}

func decidesForwardIngress(ep *policy.Endpoint) bool {
	return len(ep.ForwardIngress.Tiers) > 0 || ep.ForwardIngress.Default == policy.Deny
}

// IPVSConflicts returns the pairs of endpoints whose policies also apply to each other's connections to Services, because
// they share a class. endpoints must be sorted by interface.
func IPVSConflicts(endpoints []policy.Endpoint) (out [][2]*policy.Endpoint) {
	var workloads, hosts []*policy.Endpoint
	for i := range endpoints {
		switch ep := &endpoints[i]; {
		case ep.ID.Kind == model.EndpointWorkload && HasEgressPolicies(ep) && hasGrants(ep):
			workloads = append(workloads, ep)
		case ep.ID.Kind == model.EndpointHost && ep.Interface != "*" && decidesForwardIngress(ep):
			hosts = append(hosts, ep)
		}
	}
	collect := func(senders []*policy.Endpoint, conflict func(a, b *policy.Endpoint) bool) {
		for i, a := range senders {
			for k := i + ownClasses; k < len(senders); k += ownClasses {
				if conflict(a, senders[k]) {
					out = append(out, [2]*policy.Endpoint{a, senders[k]})
				}
			}
		}
	}
	collect(workloads, func(a, b *policy.Endpoint) bool {
		overlaps := func(p netip.Prefix) bool { return slices.ContainsFunc(b.Sources, p.Overlaps) }
		return !a.Egress.Equal(&b.Egress) && slices.ContainsFunc(a.Sources, overlaps)
	})
	collect(hosts, func(a, b *policy.Endpoint) bool { return !a.ForwardIngress.Equal(&b.ForwardIngress) })
	return out
}

// IPVSWorkloads returns the chains that mark the deferred packets of workloads, and apply their egress policies in the
// output hook. workloads must be sorted by interface. The result is nil on a node without IPVS.
func (f *Frame) IPVSWorkloads(workloads []policy.Endpoint) []Chain {
	if !f.IPVS {
		return nil
	}
	c, marks := f.newClasses(IPVSFromWorkload), IPVSMarksOf(f.Marks)
	var mark []Rule
	for i := range workloads {
		ep := &workloads[i]
		if !HasEgressPolicies(ep) {
			continue
		}
		class, egress := classDefault, Rule{Do: Goto, To: Name{Kind: WorkloadEgress, Interface: ep.Interface}}
		if hasGrants(ep) {
			class = c.next()
			egress.Clear, egress.Do = f.verdict(), Jump // the next member of the class may also have the source
			// IPv6 accepts a packet with a source address of the host, which would not count as deferred.
			mark = append(mark, Rule{In: Link(ep.Interface), FromLocal: true, Do: Drop, Comment: "an address of the host"})
		}
		mark = append(mark, Rule{In: Link(ep.Interface), Set: c.bits(class), Do: Return})
		for _, source := range ep.Sources {
			if egress.Src = source; slices.Contains(f.Families, policy.FamilyOf(source.Addr())) {
				c.rules[class] = append(c.rules[class], egress)
			}
		}
	}
	return append(c.chains(), Chain{shared(IPVSMarkWorkload), slices.Concat(
		[]Rule{{Clear: c.mask() | marks.FromHost, Set: marks.Deferred}},
		mark,
		// The other workloads have the same verdict for all destinations. This also drops the packets of unknown ones.
		[]Rule{{Do: Apply, To: shared(WorkloadEgress)}, {Clear: f.verdict(), Set: c.bits(classAllowed)}},
	)})
}

// ipvsHosts is like IPVSWorkloads for all other interfaces and the forward policies of their host endpoints.
func (f *Frame) ipvsHosts(hosts []policy.Endpoint, has Features) []Chain {
	if !f.IPVS {
		return nil
	}
	c, marks := f.newClasses(IPVSFromHost), IPVSMarksOf(f.Marks)
	var mark []Rule
	for i := range hosts {
		ep := &hosts[i]
		class := classAllowed
		switch {
		case !has.Forward || ep.Interface == "*":
			continue
		case decidesForwardIngress(ep):
			class = c.next()
			c.rules[class] = append(c.rules[class], Rule{Clear: f.verdict(), Do: Jump, To: Name{Kind: HostForwardIn, Interface: ep.Interface}})
		}
		mark = append(mark, Rule{In: Link(ep.Interface), Set: c.bits(class), Do: Return})
	}
	// Without an input interface, the dispatch chain selects the wildcard endpoint.
	c.rules[classDefault] = when(has.Forward, Rule{Do: Jump, To: shared(HostForwardIn)})
	for class := range c.rules {
		if class != classAllowed { // the chains of host endpoints drop the packets that they deny
			c.rules[class] = append(c.rules[class], Rule{Do: Allow})
		}
	}
	return append(c.chains(), Chain{shared(IPVSMarkHost), slices.Concat([]Rule{{Clear: c.mask(), Set: marks.Deferred | marks.FromHost}}, mark)})
}

// The kinds of the chains that a backend keeps from the previous agent, until it knows the workloads or the host endpoints.
// If the mark chain is empty, no packet is deferred.
var (
	IPVSWorkloadKinds = []Kind{IPVSMarkWorkload, IPVSFromWorkload}
	IPVSHostKinds     = []Kind{IPVSMarkHost, IPVSFromHost}
)
