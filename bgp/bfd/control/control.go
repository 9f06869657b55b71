// Package control is how the agent and the process that keeps the BFD sessions talk: what is
// said, and the agent's end of it. They say one JSON value a line over a unix socket.
package control

import (
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/bgp/bfd"
)

// SocketName is the socket's name in the process's folder, and FolderName that folder's in the
// agent's.
const (
	FolderName = "bfd"
	SocketName = "bfd.sock"
)

// Wanted is a session that shall be. There is one for a peer.
type Wanted struct {
	Peer netip.Addr `json:"peer"` // a link-local one with its link as the zone
	// Local is where packets come from; the zero Addr leaves that to the kernel.
	Local netip.Addr `json:"local,omitzero"`
	// Link is the interface that the peer is on (RFC 5881). Empty: it may be hops away (RFC 5883).
	Link   string     `json:"link,omitempty"`
	Timers bfd.Timers `json:"timers"`
}

// Session is one that is.
type Session struct {
	Wanted
	bfd.Status
	Since time.Time `json:"since,omitzero"` // of the state
	// MultihopPort is true if the session uses UDP port 4784. A peer on a link may choose that port, too.
	MultihopPort bool `json:"multihopPort,omitempty"`
	// Error is what keeps packets from being sent, or from being understood.
	Error string `json:"error,omitempty"`
}

// Request is what the process is asked for; one of its parts is set.
type Request struct {
	// Want is the whole of the sessions that shall be. They stay when the connection ends.
	Want *[]Wanted `json:"want,omitempty"`
	// Partial, with Want: there may be more that shall be, so none is ended.
	Partial bool `json:"partial,omitempty"`
	// Retire comes from a process of a new release: the one that is asked leaves the sessions to
	// it, and takes them back if the connection ends.
	Retire bool `json:"retire,omitempty"`
}

// Answer is what the process tells: after each Want every session, and then those that change.
type Answer struct {
	All bool `json:"all,omitempty"` // Sessions are all there are
	// Ordinary, with All: the process has no real-time priority.
	Ordinary bool         `json:"ordinary,omitempty"`
	Sessions []Session    `json:"sessions,omitempty"`
	Gone     []netip.Addr `json:"gone,omitempty"`
	Retired  bool         `json:"retired,omitempty"`
}
