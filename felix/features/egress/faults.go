package egress

import "github.com/causeway-net/causeway/internal/fault"

var (
	faultFailed = fault.Declare("egress-not-programmed", fault.Critical,
		"The node's rules, links or source ports of egress addresses are missing or exhausted.",
		"Correct the cause in the message. The agent retries.")
	faultPodsFail = fault.Declare("egress-pods-blocked", fault.Critical,
		"The outgoing connections of pods with an egress address fail.",
		"Run kubectl causeway egress, which shows the holders and the reasons.").CausedBy("egress-not-programmed", "bgp-no-session").HasAlert("CausewayEgressPodsBlocked")
	faultNoPorts = fault.Declare("egress-holder-without-ports", fault.Warning,
		"A holder has no source ports, so a failover can mix up the connections of pods.",
		"Upgrade or start the controller and the holders' agents.")
	faultNoRoute = fault.Declare("egress-holder-without-route", fault.Critical,
		"A holder has no route to its clients' destinations.", "Add a route, or select other holders.").CausedBy("bgp-no-session")
	faultNoReplies = fault.Declare("egress-no-replies", fault.Critical,
		"Pods send from an egress address, and no server replies.",
		"Check that the routers accept its route, and that the servers permit it.").CausedBy("bgp-no-session")
)
