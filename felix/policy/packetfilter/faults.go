package packetfilter

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultRefused = fault.Declare("rules-not-written", fault.Critical,
		"The kernel refuses rules or sets, or another program keeps changing them. Other rules stay applied.",
		"Install the module that the message names, or stop that program.").CausedBy("policy-not-written")
	faultDegraded = fault.Declare("rules-degraded", fault.Warning,
		"The kernel lacks an optional match or target, and the rules work without it.", "Install the module that the message names.")
	faultRestart = fault.Declare("restart-needed", fault.Warning,
		"A setting of the packet filter has changed, and the agent still uses the old one.", "Restart the agent. No connection is lost.")
	faultAppend = fault.Declare("append-mode-ignored", fault.Warning,
		"chainInsertMode Append has no effect with nftables.", "Allow the traffic in a policy, and remove the field.")
)
