// Package numbers is the registry of the marks, routing tables, rule priorities, ports and other numbers that Causeway
// shares with the host's other software. Released numbers must stay.
//
// Each constant needs an entry in registry.go. The test fails if two entries overlap, and with -update it writes
// docs/reference/numbers.md.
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
