package model

import (
	"log/slog"
	"net/netip"
	"time"
)

// Felix is the FelixConfiguration "default" merged with "node.<name>" for this node: the
// fields that something acts on. Its zero value is Calico's defaults.
type Felix struct {
	// NATOutgoingAddress is the source of what natOutgoing translates, in its family
	// (natOutgoingAddress); the zero Addr means that of the interface it leaves by.
	NATOutgoingAddress netip.Addr `json:"NATOutgoingAddress"`
	// NATPorts are the source ports of what natOutgoing translates (natPortRange); the
	// zero PortRange means any.
	NATPorts PortRange `json:"NATPorts"`
	// NATExcludesHosts: addresses of nodes are not translated for, either
	// (natOutgoingExclusions IPPoolsAndHostIPs).
	NATExcludesHosts bool `json:"NATExcludesHosts"`
	// NATInterface is the interface that natOutgoing is limited to, with "+" at the end
	// for all whose names begin so (iptablesNATOutgoingInterfaceFilter); empty means all.
	NATInterface string `json:"NATInterface"`

	// IPIPOff and VXLANOff switch an encapsulation off whatever the pools say (ipipEnabled,
	// vxlanEnabled false).
	IPIPOff  bool `json:"IPIPOff"`
	VXLANOff bool `json:"VXLANOff"`
	// TunnelMTU is the MTU of each tunnel's device in bytes (ipipMTU, vxlanMTU, vxlanMTUV6);
	// 0: the uplink's less the overhead.
	TunnelMTU [Tunnels]int `json:"TunnelMTU"`
	// MTULinks, when not empty, is a regular expression for the names of the links whose
	// least MTU is the node's (mtuIfacePattern); otherwise those that carry the node's
	// address are meant.
	MTULinks  string `json:"MTULinks"`
	VXLANVNI  int    `json:"VXLANVNI"`  // vxlanVNI; 0: DefaultVXLANVNI
	VXLANPort int    `json:"VXLANPort"` // vxlanPort; 0: DefaultVXLANPort
	// PodsIPIP and PodsVXLAN let pods send encapsulated packets of their own
	// (allowIPIPPacketsFromWorkloads, allowVXLANPacketsFromWorkloads).
	PodsIPIP  bool `json:"PodsIPIP"`
	PodsVXLAN bool `json:"PodsVXLAN"`
	// ExternalNodes may send encapsulated packets to this node, too (externalNodesList).
	ExternalNodes []netip.Prefix `json:"ExternalNodes"`
	// ChecksumOffload leaves the checksum of VXLAN's inner packets to the hardware
	// (featureDetectOverride ChecksumOffloadBroken=false).
	ChecksumOffload bool `json:"ChecksumOffload"`
	// ChecksumOffloadBroken is ChecksumOffloadBroken=true. If neither is set, felix/routing/tunnel/offload chooses.
	ChecksumOffloadBroken bool `json:"ChecksumOffloadBroken"`
	// IPTables forces the backend (iptablesBackend): "legacy", "nft", or empty for what the
	// agent was started with.
	IPTables string `json:"IPTables"`
	// NFTables has policy, NAT and the guard of encapsulation done by nftables (nftablesMode Enabled) and not by iptables.
	NFTables bool `json:"NFTables"`
	// NFTablesDisabled is nftablesMode Disabled. If neither is set the mode is Auto, and felix/policy/packetfilter chooses.
	NFTablesDisabled bool `json:"NFTablesDisabled"`
	// FlowOffload forwards established connections through a flowtable (nftablesFlowTableOffload All). FlowOffloadLinks
	// is a regular expression for the host's interfaces that join the pods and tunnels in it
	// (nftablesFlowTableDataIfacePattern); empty means none.
	FlowOffload      bool   `json:"FlowOffload"`
	FlowOffloadLinks string `json:"FlowOffloadLinks"`
	// Source4 and Source6 are the addresses that the host's own packets to pods start from; the
	// zero Addr leaves the choice to the kernel.
	Source4 netip.Addr `json:"Source4"`
	Source6 netip.Addr `json:"Source6"`
	// RoutesResync and RulesResync are how often routes and rules are read in full
	// (routeRefreshInterval, iptablesRefreshInterval); 0: the agent's own.
	RoutesResync time.Duration `json:"RoutesResync"`
	RulesResync  time.Duration `json:"RulesResync"`
	// AppendHooks puts Causeway's rules last in the built-in chains of iptables (chainInsertMode Append).
	AppendHooks bool `json:"AppendHooks,omitempty"`
	// ServiceLoop is serviceLoopPrevention.
	ServiceLoop ServiceLoopAction `json:"ServiceLoop,omitempty"`
	// LogLevel is logSeverityScreen.
	LogLevel slog.Level `json:"LogLevel,omitzero"`
	Metrics  Metrics    `json:"Metrics,omitzero"`

	WireGuard WireGuard `json:"WireGuard,omitzero"`

	LiveMigration LiveMigration `json:"LiveMigration,omitzero"`
	Egress        EgressConfig  `json:"Egress,omitzero"`
	FlowLogs      FlowLogs      `json:"FlowLogs,omitzero"`
	DNS           DNS           `json:"DNS,omitzero"`
}

// FlowLogs holds the flowLogs fields of a FelixConfiguration.
type FlowLogs struct {
	Enabled bool `json:"Enabled,omitempty"`
	// File also writes the records as JSON lines (flowLogsFileEnabled).
	File bool `json:"File,omitempty"`
	// FlushInterval is the time between writes to disk (flowLogsFlushInterval); 0 means one minute.
	FlushInterval time.Duration `json:"FlushInterval,omitempty"`
}

// ServiceLoopAction applies to forwarded packets for unused addresses of advertised Service ranges.
type ServiceLoopAction string

// The actions.
const (
	ServiceLoopDrop     ServiceLoopAction = ""
	ServiceLoopReject   ServiceLoopAction = "Reject"
	ServiceLoopDisabled ServiceLoopAction = "Disabled"
)

// Metrics holds the prometheus fields of a FelixConfiguration.
type Metrics struct {
	Address   string `json:"Address,omitempty"`   // host:port of the listener; empty for none
	NoGo      bool   `json:"NoGo,omitempty"`      // omit the metrics go_*
	NoProcess bool   `json:"NoProcess,omitempty"` // omit the metrics process_*
}
