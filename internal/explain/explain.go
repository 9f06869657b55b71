// Package explain implements `causewayctl explain`, which shows why A does not reach B. Each node reports how its
// kernel would handle a packet (Hop). Follow queries the nodes along the path in both directions and combines the
// results. The package does no I/O itself: the caller supplies a Fabric. Parts of the path that no node can inspect,
// such as routers, are reported as not checked.
package explain

import (
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// Verdict is the predicted outcome for a packet.
type Verdict string

// The verdicts.
const (
	Passes  Verdict = "passes"
	Stops   Verdict = "stops"
	Unknown Verdict = "unknown" // no checked step drops the packet, but some could not be checked
)

// Packet is the first packet of a connection, or the first reply.
type Packet struct {
	From     netip.Addr `json:"from"`
	To       netip.Addr `json:"to"`
	Protocol uint8      `json:"protocol"`       // IANA
	Port     uint16     `json:"port,omitempty"` // both ports are 0 for protocols without ports
	FromPort uint16     `json:"fromPort,omitempty"`
}

func (p Packet) String() string {
	name, known := map[uint8]string{
		model.ProtocolICMP: "ping", model.ProtocolICMPv6: "ping", model.ProtocolTCP: "TCP", model.ProtocolUDP: "UDP", model.ProtocolSCTP: "SCTP",
	}[p.Protocol]
	if !known {
		name = fmt.Sprintf("protocol %d", p.Protocol)
	}
	if p.Port == 0 {
		return fmt.Sprintf("%s %s > %s", name, p.From, p.To)
	}
	return fmt.Sprintf("%s %s > %s", name, p.From, netip.AddrPortFrom(p.To, p.Port))
}

// HopRequest is the request to one node to evaluate a packet.
type HopRequest struct {
	Packet
	// At is the node's address that the previous hop used as its next hop. Tunnel is the device that decapsulates the
	// packet. If neither is set and From is not local, the node assumes the interface of the reverse route.
	At     netip.Addr
	Tunnel string
	// First is the destination before DNAT of a Service address, or before a reply is de-masqueraded. It is invalid if
	// the destination was not translated.
	First netip.AddrPort
	// Reply is set if the packet belongs to a connection that the node already tracks.
	Reply bool
	// Egress is the egress address of the connection, for a packet from the egress tunnel or a reply to that address.
	Egress netip.Addr
	// Service is the address that this node translated to the reply's source. Only nodes that set Hop.WireGuard get it,
	// because older agents reject the parameter.
	Service netip.Addr
	// Conntrack is Hop.Conntrack of the request, for its reply on the same node. Older agents return and get none.
	Conntrack Conntrack
	// Owner is one of the node's Hop.Owners. Older agents return and get none.
	Owner string
}

// Conntrack is a node's state of a connection after the request.
type Conntrack struct {
	// Untracked is set if the request bypassed conntrack. The reply is then evaluated without HopRequest.Reply.
	Untracked bool `json:"untracked,omitempty"`
	// Mark is the connection's mark. UnknownMark has the bits that could not be evaluated.
	Mark        uint32 `json:"mark,omitempty"`
	UnknownMark uint32 `json:"unknownMark,omitempty"`
}

// Ambient describes which ends of a TCP connection are local pods in Istio's ambient mesh.
type Ambient struct {
	From bool `json:"from,omitempty"`
	To   bool `json:"to,omitempty"`
	// FromSidecar is set if the client has Istio's sidecar. ToSidecar is set if the server has one that accepts
	// ztunnel's connections.
	FromSidecar bool `json:"fromSidecar,omitempty"`
	ToSidecar   bool `json:"toSidecar,omitempty"`
	// ToPool is set with From if the destination is in an IP pool, and so may be such a pod of another node.
	ToPool bool `json:"toPool,omitempty"`
	// ToExternal is set with From or FromSidecar if the node translates a destination that is no cluster IP, such as a
	// node port.
	ToExternal bool `json:"toExternal,omitempty"`
}

// Hop describes how one node handles a packet. Steps are in processing order.
type Hop struct {
	Node  string `json:"node"`
	In    string `json:"in,omitempty"`  // input interface; empty if the node itself sends the packet
	Out   string `json:"out,omitempty"` // output interface; empty if the packet is local or dropped before routing
	Steps []Step `json:"steps"`
	// InMTU and OutMTU are the MTUs of the interfaces, in bytes.
	InMTU  int `json:"inMTU,omitempty"`
	OutMTU int `json:"outMTU,omitempty"`

	// Backends are the pods that the node may select for a Service address. If it is set, evaluation stopped there, and
	// the caller repeats the request for each backend.
	Backends []netip.AddrPort `json:"backends,omitempty"`
	// Owners are the nodes to which this node balances the destination. If it is set, evaluation stopped there, and the
	// caller repeats the request for each owner.
	Owners []Owner `json:"owners,omitempty"`
	// Source is the source address after SNAT. It is invalid without SNAT.
	Source netip.Addr `json:"source,omitzero"`
	// Egress is the egress address that the connection uses, on the client's node and on the holder.
	Egress netip.Addr `json:"egress,omitzero"`
	// WireGuard is set if the node encrypts the packet's IP family.
	WireGuard bool `json:"wireguard,omitempty"`
	// Untracked is set if the packet bypasses conntrack, so that replies are evaluated like new packets.
	Untracked bool `json:"untracked,omitempty"`
	// Conntrack is set for a request.
	Conntrack Conntrack `json:"conntrack,omitzero"`
	// DNS is set on the source's node if DNS names play a part. One of the steps has its text.
	DNS *DNS `json:"dns,omitempty"`
	// Mesh describes the part of a service mesh that cannot be checked. It does not affect the verdict.
	Mesh    string  `json:"mesh,omitempty"`
	Ambient Ambient `json:"ambient,omitzero"`
	// End names the local pod or node that receives the packet. Next is set if it is forwarded. If it is dropped,
	// neither is set.
	End  string `json:"end,omitempty"`
	Next *Next  `json:"next,omitempty"`
	// Unchecked is set if the node cannot check that the recipient listens on the port. It has the reason, and does not
	// affect the verdict.
	Unchecked string `json:"unchecked,omitempty"`
}

// Values of Step.Place that this package evaluates.
const (
	PlaceService   = "Service"
	PlaceSocket    = "socket"
	PlacePolicy    = "policy"
	PlaceConntrack = "conntrack"
)

// Next is the next hop of a forwarded packet.
type Next struct {
	Addr   netip.Addr `json:"addr"`             // on-link address of a router or of the destination
	Node   string     `json:"node,omitempty"`   // node that has Addr, or empty
	Tunnel *Tunnel    `json:"tunnel,omitempty"` // nil if the packet is not encapsulated
}

// Tunnel describes the encapsulation of a packet.
type Tunnel struct {
	Device string `json:"device"` // has the same name on both nodes
	Outer  Packet `json:"outer"`
	Node   string `json:"node,omitempty"` // destination node of Outer
	// Egress is set for the tunnel between a client's node and the holder of this egress address. If these are
	// one node, Outer is zero.
	Egress netip.Addr `json:"egress,omitzero"`
	// Overhead is the size of the outer headers, in bytes.
	Overhead int `json:"overhead"`
}

// Step is the result of one processing stage on a node.
type Step struct {
	Place   string  `json:"place"` // route, policy, firewall, Service, …
	What    string  `json:"what"`
	Verdict Verdict `json:"verdict"`
	Remedy  string  `json:"remedy,omitempty"` // how to fix a drop
	// Brief replaces a long What in the table of steps, because the findings above the table have all of it. Optional.
	Brief string `json:"brief,omitempty"`
	// Noteworthy is set for a step that passes, but that is listed with the findings.
	Noteworthy bool `json:"noteworthy,omitempty"`
}

func (h *Hop) add(place string, v Verdict, remedy, format string, args ...any) {
	h.Steps = append(h.Steps, Step{Place: place, Verdict: v, Remedy: remedy, What: fmt.Sprintf(format, args...)})
}

// Pass records a step that the packet passes.
func (h *Hop) Pass(place, format string, args ...any) { h.add(place, Passes, "", format, args...) }

// Note records a step that the packet passes with an effect that the operator may not expect.
func (h *Hop) Note(place, remedy, format string, args ...any) {
	h.add(place, Passes, remedy, format, args...)
	h.Steps[len(h.Steps)-1].Noteworthy = true
}

// Stop records a step that drops the packet, with its remedy.
func (h *Hop) Stop(place, remedy, format string, args ...any) {
	h.add(place, Stops, remedy, format, args...)
}

// Warn records a step that may drop the packet.
func (h *Hop) Warn(place, remedy, format string, args ...any) {
	h.add(place, Unknown, remedy, format, args...)
}

// Verdict returns the worst verdict of the steps.
func (h *Hop) Verdict() Verdict {
	v := Passes
	for _, s := range h.Steps {
		v = worst(v, s.Verdict)
	}
	return v
}

// worst returns the worse of two verdicts. Stops is worse than Unknown, which is worse than Passes.
func worst(a, b Verdict) Verdict {
	for _, v := range []Verdict{Stops, Unknown} {
		if a == v || b == v {
			return v
		}
	}
	return Passes
}
