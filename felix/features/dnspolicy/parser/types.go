// Package parser extracts the addresses from DNS answers, in a process without privileges.
package parser

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// Packet is a UDP or TCP packet between a client and a trusted server, with the addresses that the client sees.
type Packet struct {
	// Query is set if the client has sent the packet.
	Query bool
	// Link is the index of the pod's interface, or 0 if the client is the host.
	Link uint32
	// Data begins with the IPv4 or IPv6 header. It is not a fragment.
	Data []byte
}

// Answer is a successful answer to a query of the client.
type Answer struct {
	// Packet is the index of the packet that completes the answer.
	Packet int
	// Chain is the queried name, followed by the targets of its CNAME records. It has at most MaxChain bytes.
	Chain domain.Names
	// Records has the A and AAAA records of the chain's last name. It is empty only if the chain has a CNAME record.
	Records []Record
	// AliasTTLs has the lowest TTL of the CNAME records that lead to each name after the first, in seconds.
	AliasTTLs []uint32
}

// MaxChain is the limit of Answer.Chain, in bytes.
const MaxChain = 1024

// Record is an address with the lowest TTL of its record and of the chain, in seconds.
type Record struct {
	Addr netip.Addr
	TTL  uint32
}

// Reason is the cause of a Rejection. It is the label of a metric.
type Reason string

// The reasons.
const (
	Malformed   Reason = "malformed"
	Unsolicited Reason = "unsolicited" // no query has the answer's addresses, ports, ID and question
	MidStream   Reason = "midstream"   // the start or a part of the TCP connection was not seen
	OverLimit   Reason = "limit"
)

// Rejection is a server's packet whose content was ignored. An error or an answer without addresses is no Rejection.
type Rejection struct {
	Packet int
	Reason Reason
}

// Result is the outcome of one batch of packets.
type Result struct {
	Answers  []Answer
	Rejected []Rejection
}
