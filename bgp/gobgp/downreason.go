package gobgp

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	packet "github.com/osrg/gobgp/v3/pkg/packet/bgp"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/child"
)

// noResponseAfter is how long a session must be down without any response before the peer is reported as not
// responding. GoBGP retries every few seconds.
const noResponseAfter = 20 * time.Second

// minClosedAttempts is how many consecutive connections the peer must close before that is reported. Fewer can be
// caused by a restart of the peer.
const minClosedAttempts = 3

// downReason returns the text that `causewayctl peers` shows for a session that is not established. It gives the facts
// first (link down, last NOTIFICATION) and then the likely cause. It returns "" if nothing is known yet.
func downReason(inst Instance, p *bgp.Peer, s *session, now time.Time) string {
	if s.downLink != "" {
		return fmt.Sprintf("link %s is down", s.downLink)
	}
	last := lastNotification(inst, p.Addr)
	var notes []string
	if !last.At.IsZero() {
		notes = append(notes, describeNotification(last, p, now))
	}
	// A recent error NOTIFICATION also explains closed connections: routers reject them during their idle hold time.
	explained := !last.At.IsZero() && last.At.After(s.established) &&
		last.Code != packet.BGP_ERROR_CEASE && last.Code != packet.BGP_ERROR_HOLD_TIMER_EXPIRED
	switch {
	case s.refusals.n >= minClosedAttempts && now.Sub(s.refusals.since) < 2*hastenPer:
		if !explained && now.Sub(last.At) > noResponseAfter {
			notes = append(notes, fmt.Sprintf("the peer accepts the connection and then closes it: check its log, and that it expects AS %d for this node", p.LocalASN))
		}
	case s.since.IsZero() || now.Sub(s.since) < noResponseAfter:
	case s.state == api.PeerState_OPENSENT && p.TTLSecurity > 0: // BIRD sends its SYN-ACK with TTL 255 even without TTL security
		notes = append(notes, "TCP is connected, but no OPEN has arrived: ttlSecurity drops packets with a low TTL; set TTL security on both sides")
	case s.state == api.PeerState_OPENSENT:
		notes = append(notes, "TCP is connected, but no OPEN has arrived: check the peer's log")
	case s.state == api.PeerState_OPENCONFIRM:
		notes = append(notes, "TCP is connected, but no KEEPALIVE has arrived: check the peer's log")
	case p.Port != bgp.DefaultPort:
		notes = append(notes, fmt.Sprintf("no response on TCP port %d: by default only 179 is a failsafe port of HostEndpoints, so allow this port in "+
			"host policies (ingress and egress) and firewalls; also check the peer's address, port and password", p.Port))
	case p.Password != "":
		notes = append(notes, fmt.Sprintf("no response on TCP port %d: check that the peer is reachable and has the same password", p.Port))
	default:
		notes = append(notes, fmt.Sprintf("no response on TCP port %d: check that the peer is reachable, has this node as a neighbor and requires no password", p.Port))
	}
	return strings.Join(notes, "; ")
}

// notificationSource is an Instance that records the NOTIFICATION messages of its sessions.
type notificationSource interface {
	LastNotification(peer string) child.Notification
}

var _ notificationSource = (*child.Instance)(nil)

// lastNotification returns the last NOTIFICATION or rejected connection of a peer. At is zero if there was none.
func lastNotification(inst Instance, peer netip.Addr) child.Notification {
	if x, ok := inst.(notificationSource); ok {
		return x.LastNotification(peer.String())
	}
	return child.Notification{}
}

// describeNotification formats a NOTIFICATION or a rejected connection, and names the setting to check.
func describeNotification(r child.Notification, p *bgp.Peer, now time.Time) string {
	age := ""
	if d := now.Sub(r.At); d >= time.Minute {
		age = fmt.Sprintf(" %d min ago", int(d.Minutes()))
	}
	if r.Code == 0 && r.Sent {
		return fmt.Sprintf("connection rejected%s: %s", age, r.Text)
	}
	direction := "received"
	if r.Sent {
		direction = "sent"
	}
	text := fmt.Sprintf("%s NOTIFICATION%s: %s", direction, age, notificationName(r.Code, r.Subcode))
	if r.Text != "" {
		text += fmt.Sprintf(", %q", r.Text) // quoted, because the peer can supply the text (RFC 9003)
	}
	// A router accepts one session from an address, and closes the other connection as a collision.
	if isCollision(r) && !r.Sent {
		text += "; if this repeats, check whether another BGP daemon on this host, such as BIRD, FRR or MetalLB, has a session with the peer"
	}
	if r.Code != packet.BGP_ERROR_OPEN_MESSAGE_ERROR {
		return text
	}
	switch {
	case r.Subcode == packet.BGP_ERROR_SUB_BAD_PEER_AS && r.Sent:
		text += "; the BGPPeer's asNumber must be the peer's AS"
	case r.Subcode == packet.BGP_ERROR_SUB_BAD_PEER_AS:
		text += fmt.Sprintf("; check that the peer expects AS %d for this node", p.LocalASN)
	case r.Subcode == packet.BGP_ERROR_SUB_UNACCEPTABLE_HOLD_TIME && !r.Sent:
		text += fmt.Sprintf("; this node offers %d s: raise the BGPPeer's keepaliveTime to a third of the peer's minimum", seconds(p.HoldTime))
	}
	return text
}
