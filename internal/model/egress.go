package model

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/numbers"
)

// EgressSupport selects the annotations that assign egress addresses (egressIPSupport).
type EgressSupport string

// The values of egressIPSupport. The empty value is Disabled.
const (
	EgressPerNamespace      EgressSupport = "EnabledPerNamespace"
	EgressPerNamespaceOrPod EgressSupport = "EnabledPerNamespaceOrPerPod"
)

// EgressConfig is the FelixConfiguration of egress addresses. Its zero value is Calico Enterprise's defaults.
type EgressConfig struct {
	Support      EgressSupport `json:"Support"`
	Port         int           `json:"Port"`         // 0: 4790
	VNI          int           `json:"VNI"`          // 0: 4097
	RulePriority int           `json:"RulePriority"` // 0: 100
}

// Enabled reports whether pods can have egress addresses.
func (c EgressConfig) Enabled() bool { return c.Support != "" }

// Defaulted returns the configuration with the defaults filled in.
func (c EgressConfig) Defaulted() EgressConfig {
	c.Port = cmp.Or(c.Port, numbers.EgressPort)
	c.VNI = cmp.Or(c.VNI, 4097)
	c.RulePriority = cmp.Or(c.RulePriority, numbers.EgressPriority)
	return c
}

// EgressDevice is the VXLAN device of egress addresses. The names of their other links begin with it.
const EgressDevice = "egress.cali"

// EgressAliases has, for IPv4 and IPv6, the addresses that are the sources of connections in the tunnel. Each identifies
// a range of source ports, and so a node. They never leave the tunnel. The IPv6 prefix is discard-only (RFC 6666).
var EgressAliases = [2]netip.Prefix{netip.MustParsePrefix("169.254.76.0/22"), netip.MustParsePrefix("100::7200:0/118")}

// IsEgressAlias reports whether an address is in EgressAliases.
func IsEgressAlias(a netip.Addr) bool {
	return EgressAliases[0].Contains(a) || EgressAliases[1].Contains(a)
}

// IsEgressZone reports whether a conntrack zone belongs to an egress address.
func IsEgressZone(zone uint16) bool {
	return zone >= numbers.FirstEgressTable && zone <= numbers.LastEgressTable
}

// MaxEgressHolders limits the nodes that advertise one egress address.
const MaxEgressHolders = 4

// EgressAddress is one address of an EgressGateway.
type EgressAddress struct {
	Addr    netip.Addr `json:"Addr"`
	Gateway Object     `json:"Gateway"`
	// Holders are the nodes that advertise the address and translate to it, the preferred one first.
	Holders []string `json:"Holders"`
}

// EgressHold is an egress address for which this node is ready to translate.
type EgressHold struct {
	Addr netip.Addr `json:"Addr"`
	Rank int        `json:"Rank"` // the node's index in EgressAddress.Holders
}

// EgressRule decides the source address of a pod's connections to one destination. If neither Via nor Blocked is set,
// they are routed as without egress addresses.
type EgressRule struct {
	To      netip.Prefix `json:"to"`
	Via     netip.Addr   `json:"via,omitzero"`      // an egress address of the family of To
	Blocked string       `json:"blocked,omitempty"` // why the packets are dropped, and the remedy
}

// Exempts reports whether the rule does not apply to a connection, by its destination before NAT. A rule for all
// destinations does not apply to Snapshot.APIService.
func (r EgressRule) Exempts(first netip.Addr, apiService []netip.Addr) bool {
	return r.To.Bits() == 0 && slices.Contains(apiService, first)
}

// PodName identifies a pod.
type PodName struct{ Namespace, Name string }

func (p PodName) String() string { return p.Namespace + "/" + p.Name }

// EgressPod is the egress selection of a pod of this node.
type EgressPod struct {
	// UID is that of the Pod object. StaticUID is the UID under which the runtime knows a static pod.
	UID, StaticUID string
	// Rules are sorted by To, the longest prefix first. A pod that selects no gateway has none.
	Rules []EgressRule
}

// EgressClient is a pod of another node, or a range of such pods, that may use addresses of this node.
type EgressClient struct {
	Node      string
	Addresses []netip.Addr // the egress addresses, sorted; this node holds each
	// OtherNodes have pods with the same address and selection, as in a live migration. They are sorted.
	OtherNodes []string
}

// EgressRange selects the local pods within Source. A directory datastore uses it, because it has no Pod objects.
type EgressRange struct {
	Source netip.Prefix
	Rules  []EgressRule // as in EgressPod
}

// EgressUpdate is a batch of changes. It is immutable. A nil value in a map deletes the entry. An update may refer to
// an address that the last Snapshot does not have; its packets are dropped until then.
type EgressUpdate struct {
	// Pods has every known pod of this node. The traffic of an attached pod without an entry must not leave the cluster.
	Pods map[PodName]*EgressPod
	// Ranges replaces the previous ranges. The longest Source applies. It is empty if the datastore has Pod objects.
	Ranges []EgressRange
	// Clients are keyed by source. The prefixes of a directory datastore can nest, and the longest applies.
	Clients map[netip.Prefix]*EgressClient
	// PodsKnown is set once Pods and Ranges are complete, and ClientsKnown while Clients is. Otherwise a missing entry
	// may exist, and its state in the kernel must stay (I4).
	PodsKnown, ClientsKnown bool
	// Problems replaces the previous problems of annotations.
	Problems []Problem
}
