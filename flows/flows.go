// Package flows has the types of flow records, and joins the records of all nodes into named flows. It is pure.
//
// A node names only its own pods. It records a [Row] for each pair of addresses, and a [Lease] for each address of its
// pods. [Join] names the remote ends from the other nodes' leases and returns [Record] values, one for each node that
// saw the traffic. [Merge] combines the records of both ends into one [Flow].
package flows

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// Retention is the age at which a node deletes records.
const Retention = 7 * 24 * time.Hour

// Counters are the totals of a row, record or flow. Packets and bytes include the IP header.
type Counters struct {
	// Started counts new connections. For denied traffic it counts attempts, without retransmissions.
	Started uint64 `json:"started"`
	// Completed counts the connections that conntrack has removed.
	Completed uint64 `json:"completed"`
	// Established counts the connections that were seen with a finished TCP handshake, or with a reply in other protocols.
	// It may lag behind Started until the connection ends.
	Established uint64 `json:"established"`
	// Midstream counts how often TCP connections were seen whose first tracked packet was no SYN. They may be reversed.
	Midstream uint64 `json:"midstream,omitempty"`
	// Packets and Bytes are sent by the source, ReplyPackets and ReplyBytes by the destination.
	Packets      uint64 `json:"packets"`
	Bytes        uint64 `json:"bytes"`
	ReplyPackets uint64 `json:"replyPackets"`
	ReplyBytes   uint64 `json:"replyBytes"`
}

func (c *Counters) fields() [8]*uint64 {
	return [...]*uint64{&c.Started, &c.Completed, &c.Established, &c.Midstream, &c.Packets, &c.Bytes, &c.ReplyPackets, &c.ReplyBytes}
}

// Add adds o to c.
func (c *Counters) Add(o *Counters) {
	c.Started += o.Started
	c.Completed += o.Completed
	c.Established += o.Established
	c.Midstream += o.Midstream
	c.Packets += o.Packets
	c.Bytes += o.Bytes
	c.ReplyPackets += o.ReplyPackets
	c.ReplyBytes += o.ReplyBytes
}

// Reasons of a Decision. Other values are texts of trace.Reason.
const (
	ByRule    = "rule"
	ByTier    = "end of tier"
	ByDefault = "default"
	// ByChangedRules means that the rules changed between the packet and its evaluation.
	ByChangedRules = "rules changed"
	// NotEvaluated means that the node skipped the evaluation during a flood.
	NotEvaluated = "not evaluated"
)

// Places of a Decision. Other values are texts of trace.Point, and belong to the host.
const (
	WorkloadEgress  = "workload egress"
	WorkloadIngress = "workload ingress"
)

// Decision is the verdict of one endpoint's policies.
type Decision struct {
	Place  string `json:"place,omitempty"`
	Egress bool   `json:"egress,omitempty"` // the direction of the policy's rules
	Denied bool   `json:"denied,omitempty"`
	Reason string `json:"reason"`
	// Tier has decided. With ByDefault it is the last tier that has passed the packet on, if any has.
	Tier string `json:"tier,omitempty"`
	// Policy has the rule. With ByTier it is the first policy of the tier that selects the endpoint. With ByDefault it
	// has the Pass rule, if there was one.
	Policy model.PolicyID `json:"policy,omitzero"`
	// Rule is the index in the policy's ingress or egress list at the time of the connection, with ByRule.
	Rule int `json:"rule"`
	// Staged is the outcome if the endpoint's staged policies were enforced. It is zero if there are none.
	Staged Outcome `json:"staged,omitzero"`
}

// Outcome has the fields of a Decision that depend on the policies.
type Outcome struct {
	Denied bool           `json:"denied,omitempty"`
	Reason string         `json:"reason"`
	Tier   string         `json:"tier,omitempty"`
	Policy model.PolicyID `json:"policy,omitzero"`
	Rule   int            `json:"rule"`
}

// Direction returns "ingress" or "egress".
func (d Decision) Direction() string {
	if d.Egress {
		return "egress"
	}
	return "ingress"
}

// Pending reports whether the node blocked all traffic of a pod, because it could not compute the pod's policy yet.
// Otherwise a pod's default is to allow.
func (d Decision) Pending() bool {
	return d.Denied && d.Reason == ByDefault && (d.Place == WorkloadEgress || d.Place == WorkloadIngress)
}

func (d Decision) String() string {
	switch {
	case d.Pending():
		return "the pod's " + d.Direction() + " policy is pending"
	case d.Reason == ByRule:
		return fmt.Sprintf("%s %s rule %d", d.Policy, d.Direction(), d.Rule)
	case d.Reason == ByTier:
		return fmt.Sprintf("no %s rule of tier %s matched (%s)", d.Direction(), d.Tier, d.Policy)
	case d.Reason == ByDefault && d.Policy.Name != "":
		return fmt.Sprintf("passed by %s %s rule %d, and no later policy", d.Policy, d.Direction(), d.Rule)
	case d.Reason == ByDefault && d.Tier != "":
		return fmt.Sprintf("passed by tier %s, and no later %s policy", d.Tier, d.Direction())
	case d.Reason == ByDefault:
		return "no " + d.Direction() + " policy"
	case d.Place == "":
		return d.Reason
	}
	return d.Place + ": " + d.Reason
}

// Port is the protocol and destination port that policy sees, after DNAT.
type Port struct {
	Protocol uint8 `json:"protocol"` // IANA
	// Number is the port. For ICMP and ICMPv6 it is type<<8 | code. Other protocols have 0.
	Number uint16 `json:"number"`
	// Other marks the sum of the ports above a limit, as in a port scan. Number is then 0.
	Other bool `json:"other,omitempty"`
}

// ICMP reports whether the protocol is ICMP or ICMPv6.
func (p Port) ICMP() bool {
	return p.Protocol == model.ProtocolICMP || p.Protocol == model.ProtocolICMPv6
}

var protocolNames = map[uint8]string{
	model.ProtocolICMP: "icmp", model.ProtocolTCP: "tcp", model.ProtocolUDP: "udp", model.ProtocolICMPv6: "icmp6",
	model.ProtocolSCTP: "sctp", model.ProtocolUDPLite: "udplite",
}

// ProtocolName returns a lower-case name, or the number.
func (p Port) ProtocolName() string {
	if name, ok := protocolNames[p.Protocol]; ok {
		return name
	}
	return fmt.Sprint(p.Protocol)
}

func (p Port) String() string {
	switch {
	case p.Other && p.Protocol == 0:
		return "other"
	case p.Other:
		return p.ProtocolName() + "/other"
	case p.ICMP():
		return fmt.Sprintf("%s/%d", p.ProtocolName(), p.Number>>8)
	case protocolNames[p.Protocol] == "":
		return "protocol " + p.ProtocolName()
	}
	return fmt.Sprintf("%s/%d", p.ProtocolName(), p.Number)
}

// MaxAddresses limits End.Addresses.
const MaxAddresses = 256

// End is the source or the destination of a record or flow.
type End struct {
	// Identity is never nil. Within one Report, equal identities are the same pointer.
	*Identity
	Addresses []netip.Addr `json:"addresses,omitempty"` // sorted
	// More is set if the end had further addresses that were not kept.
	More bool `json:"moreAddresses,omitempty"`
}

// Reporter is the position of the recording node in a connection.
type Reporter string

// The reporters. A connection within one node has a record of both Src and Dst, unless egress policy denied it.
const (
	Src Reporter = "Src" // the source is the node or one of its pods
	Dst Reporter = "Dst" // the destination is the node or one of its pods
	Fwd Reporter = "Fwd" // the node forwarded the connection to a Service's endpoint, or through a host endpoint
)

// Service is the destination before DNAT.
type Service struct {
	// Namespace and Name are empty if no Service has the address now.
	Namespace string         `json:"namespace,omitempty"`
	Name      string         `json:"name,omitempty"`
	PortName  string         `json:"portName,omitempty"`
	Address   netip.AddrPort `json:"address"`
}

func (s Service) String() string {
	if s.Name == "" {
		return s.Address.String()
	}
	return fmt.Sprintf("%s/%s:%d", s.Namespace, s.Name, s.Address.Port())
}

// Record is the traffic of one family between two identities, as one node saw it. A source node allows a connection that
// the destination's node then denies. The Go names of the fields are part of the export file's format.
type Record struct {
	Node     string   `json:"node"`
	Reporter Reporter `json:"reporter"`
	Source   End      `json:"source"`
	Dest     End      `json:"dest"`
	IPv6     bool     `json:"ipv6,omitempty"`
	Port     Port     `json:"port"`
	Service  Service  `json:"service,omitzero"`
	// SNAT is set if the node translated the source after its policy. A later node sees the translated address.
	SNAT bool `json:"snat,omitempty"`
	// In and Out are the host's interfaces towards remote ends. They are set only if a host endpoint names an interface.
	In  string `json:"in,omitempty"`
	Out string `json:"out,omitempty"`
	DNS DNS    `json:"dns,omitzero"`
	// Range has the addresses of the end Others, if they are known to be outside the pools.
	Range netip.Prefix `json:"range,omitzero"`

	Denied    bool       `json:"denied,omitempty"`
	Decisions []Decision `json:"decisions,omitempty"` // of this reporter, in order
	Expiry    Expiry     `json:"expiredSeconds,omitempty"`
	Counters
	// Answered is set if an established connection had packets in the period. It may have begun earlier.
	Answered bool `json:"answered,omitempty"`
	// Estimated is set if the counters were divided between several pods that had the remote address in turn.
	Estimated bool      `json:"estimated,omitempty"`
	First     time.Time `json:"first"`
	Last      time.Time `json:"last"`
}

// Report has the records of a cluster for a period.
type Report struct {
	Since   time.Time `json:"since"`
	Until   time.Time `json:"until"`
	Nodes   []string  `json:"nodes"` // that delivered records, sorted
	Gaps    []Gap     `json:"gaps"`
	Records []Record  `json:"records"`
}
