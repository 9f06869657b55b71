// Package explain owns the answer to "why does A not reach B?". Each node says what its own kernel does with
// one packet (Hop); Follow asks the nodes on the packet's way one after the other, there and back, and joins
// what they say. It is pure: who asks brings a Fabric. What no node can see, such as a router, is named and
// never guessed.
package explain

import (
	"fmt"
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// Verdict is what becomes of a packet.
type Verdict string

// The verdicts.
const (
	Passes  Verdict = "passes"
	Stops   Verdict = "stops"
	Unknown Verdict = "unknown" // nothing that was seen stops it, and not all was seen
)

// Packet is the first packet of a connection, or of the answers to it.
type Packet struct {
	From     netip.Addr `json:"from"`
	To       netip.Addr `json:"to"`
	Protocol uint8      `json:"protocol"`       // IANA
	Port     uint16     `json:"port,omitempty"` // both are 0 where the protocol has none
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

// Question is what one node is asked.
type Question struct {
	Packet
	// At is the address of the node that it was handed to, and Tunnel the device that it comes out of. With
	// neither it begins here if From is here; else the node takes the link of the way back.
	At     netip.Addr
	Tunnel string
	// First is where it went before the address of a Service was translated, or the masquerade of an answer
	// undone; not valid: neither was.
	First netip.AddrPort
	// Reply: it belongs to a connection that the node has let pass.
	Reply bool
}

// Hop is what one node does with a packet, in the order in which it does it.
type Hop struct {
	Node  string `json:"node"`
	In    string `json:"in,omitempty"`  // the interface that it comes in by; empty: it begins on the node itself
	Out   string `json:"out,omitempty"` // and the one that it leaves by; empty: it ends there, or is stopped before
	Steps []Step `json:"steps"`
	// InMTU and OutMTU are what the interfaces take, in bytes.
	InMTU  int `json:"inMTU,omitempty"`
	OutMTU int `json:"outMTU,omitempty"`

	// Backends are the pods behind a Service, of which the node chooses one. Nothing else is said then: ask again.
	Backends []netip.AddrPort `json:"backends,omitempty"`
	// Source is the address that it leaves under, if that is another one.
	Source netip.Addr `json:"source,omitzero"`
	// Untracked: answers to it are no part of a connection, and are decided on by themselves.
	Untracked bool `json:"untracked,omitempty"`
	// End says who takes it here; else Next is where it goes. Neither: it is stopped.
	End  string `json:"end,omitempty"`
	Next *Next  `json:"next,omitempty"`
}

// Next is who gets the packet from the node.
type Next struct {
	Addr   netip.Addr `json:"addr"`             // on the link: of a router, or of who it is for
	Node   string     `json:"node,omitempty"`   // whose address that is; empty: of no node
	Tunnel *Tunnel    `json:"tunnel,omitempty"` // nil: it goes as it is
}

// Tunnel is how a packet is encapsulated.
type Tunnel struct {
	Device string `json:"device"` // of the node, and of the one that takes it out
	Outer  Packet `json:"outer"`
	Node   string `json:"node,omitempty"` // that Outer is for
	// Overhead is what the outer headers take, in bytes.
	Overhead int `json:"overhead"`
}

// Step is one thing that decides about the packet.
type Step struct {
	Place   string  `json:"place"` // route, policy, firewall, Service, …
	What    string  `json:"what"`
	Verdict Verdict `json:"verdict"`
	Remedy  string  `json:"remedy,omitempty"` // what would have to change
}

// add appends a step.
func (h *Hop) add(place string, v Verdict, remedy, format string, args ...any) {
	h.Steps = append(h.Steps, Step{Place: place, Verdict: v, Remedy: remedy, What: fmt.Sprintf(format, args...)})
}

// Pass notes what lets the packet pass.
func (h *Hop) Pass(place, format string, args ...any) { h.add(place, Passes, "", format, args...) }

// Stop notes what stops it, and what would have to change.
func (h *Hop) Stop(place, remedy, format string, args ...any) {
	h.add(place, Stops, remedy, format, args...)
}

// Doubt notes what may stop it.
func (h *Hop) Doubt(place, remedy, format string, args ...any) {
	h.add(place, Unknown, remedy, format, args...)
}

// Verdict is that of the worst step.
func (h *Hop) Verdict() Verdict {
	v := Passes
	for _, s := range h.Steps {
		v = worst(v, s.Verdict)
	}
	return v
}

// worst is Stops before Unknown before Passes.
func worst(a, b Verdict) Verdict {
	for _, v := range []Verdict{Stops, Unknown} {
		if a == v || b == v {
			return v
		}
	}
	return Passes
}
