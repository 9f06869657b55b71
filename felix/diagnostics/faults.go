package diagnostics

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultFirewall = fault.Declare("host-firewall-drops", fault.Critical,
		"The host's firewall drops traffic of pods or of a feature.", "Allow that traffic in the chain that the message names.")
	faultUnchecked = fault.Declare("host-not-checked", fault.Warning,
		"The agent cannot read the host's firewall or its routing rules.", "Correct the cause in the message.")
	faultBypass = fault.Declare("policy-bypassed", fault.Critical,
		"With chainInsertMode Append, the host's rules can accept connections that policy forbids.", "Remove those rules, or the setting.")
	faultForeignRule = fault.Declare("foreign-routing-rule", fault.Critical,
		"Another program's routing rule diverts traffic of pods.", "Add a throw route for each pool to that rule's table, unless the message has another remedy.")
	faultReversePath = fault.Declare("rp-filter-drops", fault.Critical,
		"The host's rp_filter drops packets of pods.", "Set the sysctl that the message names.")
	faultUnroutedLoan = fault.Declare("borrowed-address-unrouted", fault.Critical,
		"Another node has an address of this node's block, and no route leads there.",
		"Check that node, and let the routers advertise the pools' host routes.").CausedBy("bgp-no-session")
	faultClusterCIDR = fault.Declare("pool-outside-cluster-cidr", fault.Warning,
		"kube-proxy masquerades the connections of a pool's pods to Services.",
		"Widen kube-proxy's clusterCIDR, or let it detect pods by their interfaces.")
	faultServiceRule = fault.Declare("rule-names-service-address", fault.Warning,
		"A rule allows a Service's address, and policy applies to its backends.", "Allow the backends' labels or addresses.")
	faultIPVSClasses = fault.Declare("ipvs-policies-combined", fault.Warning,
		"With IPVS, connections of two endpoints must pass the policies of both.", "Give the host endpoints fewer different policies.")
	faultNoNFLOG = fault.Declare("denied-packets-not-logged", fault.Warning,
		"The kernel cannot report denied packets.", "Install the kernel module nfnetlink_log, and restart the agent.")
)
