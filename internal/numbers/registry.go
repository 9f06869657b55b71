package numbers

// Kind is a space of numbers.
type Kind string

// The kinds.
const (
	Mark     Kind = "packet mark"
	Table    Kind = "routing table"
	Priority Kind = "rule priority"
	Protocol Kind = "route protocol"
	Zone     Kind = "conntrack zone"
	Group    Kind = "NFLOG group"
	Queue    Kind = "NFQUEUE"
	TCP      Kind = "TCP port"
	UDP      Kind = "UDP port"
)

// Entry is a number, a range of numbers, or the bits of a mark.
type Entry struct {
	Kind    Kind
	First   uint32
	Last    uint32 // 0 unless the entry is a range
	Use     string
	Setting string // changes the number; empty if it is fixed
}

// Overlaps reports whether two entries have a number or a bit in common.
func (e Entry) Overlaps(other Entry) bool {
	switch {
	case e.Kind != other.Kind:
		return false
	case e.Kind == Mark:
		return e.First&other.First != 0
	}
	return e.First <= max(other.First, other.Last) && other.First <= max(e.First, e.Last)
}

// Registry has all numbers.
var Registry = []Entry{
	{Mark, TakeoverMarks, 0, "policy, after a takeover and until a reboot", ""},
	{Mark, PolicyMarks, 0, "policy; the highest bit is also in the mark of forbidden connections", ""},
	{Mark, WireGuardMark, 0, "WireGuard: packets that stay out of the tunnel", ""},
	{Mark, ExemptMark, 0, "tunnel packets and probes of egress addresses and of the balancer; packets that WireGuard relays", ""},
	{Mark, EgressMarks, 0, "the egress address of a packet and of its connection", ""},
	{Table, WireGuardTable, 0, "WireGuard", ""},
	{Table, BalancerTable, 0, "the balancer", ""},
	{Table, FirstEgressTable, LastEgressTable, "egress addresses", ""},
	{Priority, WireGuardPriority - 1, WireGuardPriority, "WireGuard; without the setting, its rules move ahead of foreign ones", "wireguardRoutingRulePriority"},
	{Priority, EgressPriority, 0, "egress addresses", "egressIPRoutingRulePriority"},
	{Priority, BalancerPriority, 0, "the balancer", ""},
	{Protocol, RouteProtocol, 0, "the agent's routes and routing rules", ""},
	{Protocol, GatewayProtocol, 0, "the route to the pods' gateway", ""},
	{Protocol, HostAddressProtocol, 0, "the API server's address", ""},
	{Zone, OneWayZone, 0, "live migration", ""},
	{Zone, FirstEgressTable, LastEgressTable, "egress addresses", ""},
	{Group, DeniedGroup, 0, "packets that a policy denies, or a staged one would deny", ""},
	{Group, DNSGroup, 0, "DNS queries", ""},
	{Group, LinkProbeGroup, 0, "link probes", ""},
	{Queue, DNSQueue, 0, "DNS answers", ""},
	{TCP, BGPPort, 0, "BGP", "listenPort"},
	{TCP, PodStreamPort, 0, "the controller's pod stream", "--pod-stream-address"},
	{TCP, MigrationPort, 0, "live migration", ""},
	{TCP, MetricsPort, 0, "the agent's metrics", "prometheusMetricsPort"},
	{TCP, ControllerHealthPort, 0, "the controller's health checks", "--health-address"},
	{TCP, AgentHealthPort, 0, "the agent's health checks", "--health-address"},
	{UDP, BFDPort, 0, "BFD", ""},
	{UDP, BFDMultihopPort, 0, "multihop BFD", ""},
	{UDP, VXLANPort, 0, "VXLAN", "vxlanPort"},
	{UDP, EgressPort, 0, "the tunnel of egress addresses", "egressIPVXLANPort"},
	{UDP, AnnouncePort, 0, "pod address notifications", "--announce-port"},
	{UDP, BalancerPort, 0, "the balancer's tunnel", "causeway-net.github.io/balance-port"},
	{UDP, LinkProbePort, 0, "link probes", ""},
	{UDP, WireGuardPort, WireGuardPort + 1, "WireGuard for IPv4 and IPv6", "wireguardListeningPort"},
}
