package campaign

// statement is the place where the manual states the loss that a rule of excuses.go excuses.
type statement struct {
	page    string // in docs/reference
	heading string
	words   string // a part of the text below the heading
}

var (
	statedSecondRestart  = statement{"bgp.md", "A second restart", "its first UPDATE: within a second"}
	statedRouterRestart  = statement{"bgp.md", "When the agent or the speaker restarts", "can be lost if a router's restart overlaps"}
	statedCarrierLoss    = statement{"bgp.md", "Advertised and accepted routes", "are lost until the router's withdrawal"}
	statedDrainedStop    = statement{"bgp.md", "When a node leaves", "unreachable until the next agent"}
	statedStaleDetour    = statement{"bgp.md", "When a node leaves", "can loop until the restart or the drain ends"}
	statedBFDAbsence     = statement{"bfd.md", "BFD", "loses packets until BGP is back"}
	statedFlush          = statement{"hosts.md", "Flushed rules", "forbidden packets pass. After a partial flush, allowed packets can also be lost"}
	statedSetFlush       = statement{"hosts.md", "Flushed rules", "sets match nothing: pods lose traffic"}
	statedPolicyChange   = statement{"policy.md", "Changes and repairs", "the old verdict applies"}
	statedLostNames      = statement{"policy.md", "Changes and repairs", "closes the addresses of DNS names"}
	statedRepair         = statement{"hosts.md", "Other network managers", "Packets can be lost"}
	statedStrictDrain    = statement{"hosts.md", "Strict rp_filter", "when its drain begins or ends"}
	statedStrictMove     = statement{"hosts.md", "Strict rp_filter", "when its host route changes"}
	statedNewKey         = statement{"encryption.md", "Keys", "until it has read the new key"}
	statedEgressMove     = statement{"egress.md", "Limits", "can lose packets to such an address of a holder"}
	statedLostAnswers    = statement{"dns-policy.md", "Failures", "at that instant are lost"}
	statedUnreadAnswers  = statement{"dns-policy.md", "Failures", "allows no new address"}
	statedTunnelPort     = statement{"ports.md", "Replies to a tunnel's port", "drops a pod's UDP packets to port 4789, also replies"}
	statedBalancerRepair = statement{"balancer.md", "Failures", "Packets are lost meanwhile"}
	statedLostMember     = statement{"balancer.md", "Failures", "move to other pods. A flow that its owner has not found yet, or that was idle for 20 s, can move at once. A moved flow can return within 2 minutes"}
	statedRepeatedSYN    = statement{"balancer.md", "Failures", "while the client repeats its SYN"}
	statedWorkloadStart  = statement{"persistent-addresses.md", "Routes in the fabric", "until the new route has reached"}
	statedGuestSwitch    = statement{"live-migration.md", "Failures", "The guest is unreachable until that agent returns"}
	statedHostRouteLoop  = statement{"live-migration.md", "Routes", "packets to the machine can loop"}
	statedDowngrade      = statement{"downgrade.md", "Downgrade", "can open all pods of a node"}
)
