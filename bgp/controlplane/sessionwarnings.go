package controlplane

import (
	"fmt"
	"strings"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/gobgp"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// isolationDelay is how long a node may have no session before that is reported. A restart of the speaker takes less.
const isolationDelay = 5 * time.Second

// groupDelay is how long all sessions of a peerGroup may be down before that is reported. A router's restart takes less.
const groupDelay = 20 * time.Second

// peerGroup is a set of peers that the node's other sessions do not replace.
type peerGroup struct {
	name string
	has  func(gobgp.PeerStatus) bool
}

var peerGroups = []peerGroup{
	{"a router for IPv4", func(p gobgp.PeerStatus) bool { return isRouter(p) && (p.Addr.Is4() || p.Addr.IsLinkLocalUnicast()) }},
	{"a router for IPv6", func(p gobgp.PeerStatus) bool { return isRouter(p) && p.Addr.Is6() }},
	// On the usual port, the other nodes may just be switched off. Host policy closes any other port by default.
	{"another node", func(p gobgp.PeerStatus) bool { return p.Node != "" && p.Port != bgp.DefaultPort }},
}

func isRouter(p gobgp.PeerStatus) bool { return !p.Mesh && p.Node == "" && p.Workload == "" }

// warning returns a warning if the group has peers, and all have been down for groupDelay.
func (g peerGroup) warning(peers []gobgp.PeerStatus, now time.Time) string {
	var down []string
	cause := "`causewayctl peers` has the causes"
	for _, p := range peers {
		if !g.has(p) {
			continue
		}
		if p.DownSince.IsZero() || now.Sub(p.DownSince) < groupDelay {
			return ""
		}
		if len(down) == 0 && p.Why != "" {
			cause = p.Addr.String() + ": " + p.Why
		}
		down = append(down, p.Addr.String())
	}
	if len(down) == 0 {
		return ""
	}
	return fmt.Sprintf("no BGP session with %s is established; peers: %s; %s", g.name, plural.List(down, maxNamedPeers), cause)
}

// maxNamedPeers bounds the peers that one warning names.
const maxNamedPeers = 5

// sessionWarnings reports a node without any session or without a peerGroup, peers that are held back, and malformed or unsendable routes.
func sessionWarnings(st gobgp.Status, now time.Time) (out fault.List) {
	var down []string
	connected := false
	for _, p := range st.Peers {
		switch {
		case p.Workload != "":
		case p.State == "Established":
			connected = true
		default:
			down = append(down, p.Addr.String())
		}
		peer := "BGP peer " + p.Addr.String()
		if !p.HeldBack.IsZero() {
			out.Addf(faultHeldBack, peer, "BGP peer %s is held back, and its routes are missing: %s", p.Addr, p.HeldReason)
		}
		if p.Unsendable != "" {
			out.Addf(faultUnsendable, peer, "BGP peer %s lacks routes whose attributes do not fit an UPDATE of 4,096 bytes: %s; shorten their AS paths or communities, or reject them in a BGPFilter", p.Addr, p.Unsendable)
		}
		if p.Malformed != "" {
			out.Addf(faultMalformed, peer, "BGP peer %s advertises malformed routes, which are treated as withdrawn (RFC 7606): %s; correct them at their origin", p.Addr, p.Malformed)
		}
	}
	if connected {
		for _, g := range peerGroups {
			out.Add(faultGroupDown, fault.ThisNode, g.warning(st.Peers, now))
		}
	} else if len(down) > 0 && now.Sub(st.LastSession) >= isolationDelay {
		out.Addf(faultNoSession, fault.ThisNode, "no BGP session is established; peers: %s; `causewayctl peers` has the causes", strings.Join(down[:min(len(down), maxNamedPeers)], ", "))
	}
	return out
}
