package controlplane

import (
	"fmt"
	"strings"
	"time"

	"github.com/causeway-net/causeway/bgp/gobgp"
)

// isolationDelay is how long a node may have no session before that is reported. A restart of the speaker takes less.
const isolationDelay = 5 * time.Second

// maxNamedPeers bounds the peers that one warning names.
const maxNamedPeers = 5

// sessionWarnings reports a node without any session, peers that are held back, and malformed or unsendable routes.
func sessionWarnings(st gobgp.Status, now time.Time) (out []string) {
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
		if !p.HeldBack.IsZero() {
			out = append(out, fmt.Sprintf("BGP peer %s is held back, and its routes are missing: %s", p.Addr, p.HeldReason))
		}
		if p.Unsendable != "" {
			out = append(out, fmt.Sprintf("BGP peer %s lacks routes whose attributes do not fit an UPDATE of 4,096 bytes: %s; shorten their AS paths or communities, or reject them in a BGPFilter", p.Addr, p.Unsendable))
		}
		if p.Malformed != "" {
			out = append(out, fmt.Sprintf("BGP peer %s advertises malformed routes, which are treated as withdrawn (RFC 7606): %s; correct them at their origin", p.Addr, p.Malformed))
		}
	}
	if !connected && len(down) > 0 && now.Sub(st.LastSession) >= isolationDelay {
		out = append(out, fmt.Sprintf("no BGP session is established; peers: %s; `causewayctl peers` has the causes", strings.Join(down[:min(len(down), maxNamedPeers)], ", ")))
	}
	return out
}
