package iptables

import "github.com/causeway-net/causeway/internal/model"

// Passthrough returns the state of the filter table for a node that enforces policy with nftables. An accept in nftables
// ends only its own chain, so a default DROP policy in iptables (Docker, ufw) would still drop workload traffic.
//
// The state accepts forwarded workload traffic and the encapsulated packets of nodes. It also accepts workload traffic
// to the host if toHost is Accept. The workload rules are appended, as in Calico, so that explicit drop rules of the
// host's firewall still apply. If the filter table does not exist, it is not created.
func Passthrough(family Family, prefix string, g model.EncapGuard, toHost model.EndpointToHostAction) TableState {
	s := &ruleset{dialect: dialect{family: family}, prefix: prefix, guard: g}
	hooks := append(s.encapsulated(), appended("FORWARD", "-i", prefix+"+"), appended("FORWARD", "-o", prefix+"+"))
	if toHost == model.EndpointToHostAccept {
		hooks = append(hooks, appended("INPUT", "-i", prefix+"+"))
	}
	// The guard in nftables lets other VNIs pass. Without xt_bpf, the host's firewall therefore decides on all VXLAN.
	vxlan := Chain{Name: vxlanChain, Optional: true}
	if g.VXLANVNI != 0 {
		vxlan.Rules = s.vxlan().Rules
	}
	return TableState{IfUsed: true, Chains: []Chain{vxlan}, Hooks: hooks}
}

// appended returns a rule at the end of a built-in chain that accepts the matching packets.
func appended(chain string, match ...string) Hook {
	return Hook{Chain: chain, Rule: Rule{Match: match, Action: Accept()}, Append: true}
}
