package balancer

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

var (
	faultInactive = fault.Declare("balancer-inactive", fault.Critical,
		"The node lacks the balancer's current rules, and drops some balanced connections.",
		"Correct the cause in the message. The agent retries.").HasAlert("CausewayBalancerInactive")
	faultUnguarded = fault.Declare("balancer-clients-masqueraded", fault.Critical,
		"Policies may see the node's address instead of a client's.", "Correct the cause in the message. The agent retries.")
	faultUnreachable = fault.Declare("balancer-node-unreachable", fault.Warning,
		"A node with endpoints does not reply through the balancer's tunnel.",
		"Check its problems, and allow the tunnel's UDP port and ICMP echo replies.").CausedBy("balancer-inactive", "bgp-no-session").HasAlert("CausewayBalancerNodesUnreachable")
	faultOmitted = fault.Declare("service-not-balanced", fault.Warning,
		"A Service in a balanced range has a setting that the balancer does not support.",
		"Change the setting, or use an address outside the balanced ranges.")
	faultIgnored = fault.Declare("service-setting-ignored", fault.Info,
		"The balancer ignores a Service's preference for a zone.", "Remove the setting, or use an address outside the balanced ranges.")
	faultUnfiltered = fault.Declare("balancer-bypasses-policy", fault.Warning,
		"The node's applyOnForward policies do not see the packets that it passes to other nodes.",
		"Use preDNAT, or add a HostEndpoint for the tunnel on all nodes.")
)

// maxListed limits the nodes and the Services that the faults name.
const maxListed = 10

// Faults implements features.Feature.
func (b *Balancer) Faults() (out fault.List) {
	st := b.Status(false)
	if st == nil {
		return nil
	}
	b.mu.Lock()
	err, guardErr, in := b.err, b.guardErr, b.in
	b.mu.Unlock()
	if err != nil && !st.Active {
		out.Addf(faultInactive, fault.ThisNode, "balancer: %v. The node drops the balanced connections that kube-proxy would pass to other nodes", err)
	}
	out.AddErr(faultUnguarded, "balancer: policies may see this node's address instead of a client's: ", guardErr)
	for _, name := range st.Unreachable[:min(len(st.Unreachable), maxListed)] {
		out.Addf(faultUnreachable, "Node "+name, "balancer: %s does not reply through %s, so its endpoints get no connections from this node. "+
			"Connections to a Service without other endpoints are dropped; "+
			"check its problems, its version and its addresses, and allow UDP port %d and ICMP echo replies between the nodes",
			name, model.BalancerDevice, in.snap.BGP.Balancer.Port)
	}
	out = append(out, b.serviceFaults()...)
	if in.enabled() && b.bypassesPolicy() {
		out.Add(faultUnfiltered, fault.ThisNode, "balancer: this node's applyOnForward policies do not filter the clients of other nodes' pods; use preDNAT, "+
			"or apply them on all nodes, each with a HostEndpoint for "+model.BalancerDevice)
	}
	return out
}

// bypassesPolicy reports whether this node has forward policies, which do not see the packets that it passes on. A
// HostEndpoint for the tunnel shows that the operator has considered them.
func (b *Balancer) bypassesPolicy() bool {
	interfaces, _ := b.cfg.Policy.HostInterfaces()
	return !slices.Contains(interfaces, model.BalancerDevice) && b.cfg.Policy.FiltersForwarding()
}

// serviceFaults describes the Services in a balanced range that stay with kube-proxy, and those with an ignored setting.
func (b *Balancer) serviceFaults() fault.List {
	b.passing.Lock()
	defer b.passing.Unlock()
	if b.session == nil {
		return nil
	}
	var omitted, ignored fault.List
	for _, x := range b.session.stacks {
		for _, a := range x.addresses {
			for id, reason := range a.omitted {
				omitted.Addf(faultOmitted, fmt.Sprint("Service ", id), "balancer: %s is not balanced at %s, because %s; change that, or use an address outside the balanced ranges%s",
					id, a.addr, reason, when(!x.view.nodes[a.addr], ". Its connections are dropped if a proxy translates them to another node"))
			}
			for id, setting := range a.ignored {
				ignored.Addf(faultIgnored, fmt.Sprint("Service ", id), "balancer: %s has %s, but its outside clients get pods in all zones; "+
					"remove that setting, or use an address outside the balanced ranges", id, setting)
			}
		}
	}
	return slices.Concat(firstFaults(omitted), firstFaults(ignored))
}

// firstFaults returns at most maxListed different faults, sorted.
func firstFaults(l fault.List) fault.List {
	slices.SortFunc(l, func(a, b fault.Fault) int { return cmp.Compare(a.Message, b.Message) })
	l = slices.CompactFunc(l, func(a, b fault.Fault) bool { return a.Message == b.Message })
	return l[:min(len(l), maxListed)]
}
