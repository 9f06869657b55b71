// Package numbers is the registry of the marks, routing tables, rule priorities, ports and other numbers that Causeway
// shares with the host's other software. Released numbers must stay.
//
// Each constant needs an entry in Registry. The test fails if two entries overlap. The tables of
// docs/reference/numbers.md and docs/reference/ports.md are generated from Registry.
package numbers

// The bits of the packet mark.
const (
	// PolicyMarks has the five bits of policy: the lowest of Calico's default iptablesMarkMask.
	PolicyMarks = 0x1f0000
	// TakeoverMarks replace two bits of PolicyMarks on a node that was taken over from Calico, until it reboots.
	TakeoverMarks = 0x1800
	// WireGuardMark keeps a packet out of the tunnel. It is Calico's bit: the sixth of iptablesMarkMask.
	WireGuardMark = 0x200000
	// ExemptMark is on the node's own tunnel packets and probes, which pass host policy. On a forwarded IPv4 packet it
	// means that WireGuard relays the packet. The node's own packets are never forwarded, so the two uses do not meet.
	ExemptMark = 0x400000
	// EgressMarks has the number of a packet's egress address.
	EgressMarks = 0xff800000
)

// The routing tables. Calico uses 1 and 2 for WireGuard, which hosts often use themselves.
const (
	WireGuardTable   = 7179
	BalancerTable    = 7180
	FirstEgressTable = 7200
	LastEgressTable  = 7711
)

// The priorities of routing rules. FelixConfiguration can change the first two.
const (
	WireGuardPriority = 99
	EgressPriority    = 100
	BalancerPriority  = 110
)

// The protocols of routes and routing rules.
const (
	RouteProtocol       = 82
	GatewayProtocol     = 83
	HostAddressProtocol = 84
)

// OneWayZone is the conntrack zone of the replies of migrated entries that match only one direction. The zones of egress
// addresses have the numbers of their routing tables.
const OneWayZone = 7179

// The groups of nfnetlink_log, and the queue of nfnetlink_queue.
const (
	DeniedGroup    = 7179
	DNSGroup       = 7180
	LinkProbeGroup = 7181
	DNSQueue       = 7179
)

// The TCP ports. Those with a setting are defaults.
const (
	BGPPort              = 179
	PodStreamPort        = 5473
	MigrationPort        = 7179
	MetricsPort          = 9091
	ControllerHealthPort = 9098
	AgentHealthPort      = 9099
)

// The UDP ports. Those with a setting are defaults.
const (
	BFDPort         = 3784
	BFDMultihopPort = 4784
	VXLANPort       = 4789
	EgressPort      = 4790
	AnnouncePort    = 7179
	BalancerPort    = 7180
	LinkProbePort   = 7181
	WireGuardPort   = 51820 // IPv6 has the next one
)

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
	{TCP, PodStreamPort, 0, "the controller's pod stream, by default from 50 nodes", "--pod-stream-address"},
	{TCP, MigrationPort, 0, "live migration, on the target node; HostEndpoints need no rule", ""},
	{TCP, MetricsPort, 0, "the agent's metrics, with prometheusMetricsEnabled", "prometheusMetricsPort"},
	{TCP, ControllerHealthPort, 0, "the controller's health checks, on 127.0.0.1", "--health-address"},
	{TCP, AgentHealthPort, 0, "the agent's health checks, on 127.0.0.1", "--health-address"},
	{UDP, BFDPort, 0, "BFD", ""},
	{UDP, BFDMultihopPort, 0, "multihop BFD; a single-hop session also listens here until it is up", ""},
	{UDP, VXLANPort, 0, "VXLAN", "vxlanPort"},
	{UDP, EgressPort, 0, "the tunnel of egress addresses", "egressIPVXLANPort"},
	{UDP, AnnouncePort, 0, "pod address notifications; only in Kubernetes", "--announce-port"},
	{UDP, BalancerPort, 0, "the balancer's tunnel", "causeway-net.github.io/balance-port"},
	{UDP, LinkProbePort, 0, "link probes; host firewalls need no rule", ""},
	{UDP, WireGuardPort, WireGuardPort + 1, "WireGuard for IPv4 and IPv6; wireguardListeningPortV6 changes the second port", "wireguardListeningPort"},
}
