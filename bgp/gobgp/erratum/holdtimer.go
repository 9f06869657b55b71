// Upstream defect: GoBGP v3.37.0, pkg/server/fsm.go, established treats an expired hold timer as a graceful restart and
// keeps the peer's routes for its restart time. A NOTIFICATION ends a session without graceful restart unless both
// sides have set the N bit (RFC 4724, section 4; RFC 8538). Test: bgp/gobgp.TestHoldTimerExpires_Slow.

package erratum

import api "github.com/osrg/gobgp/v3/api"

// SentNotifications returns how many NOTIFICATIONs GoBGP has sent to a peer.
func SentNotifications(p *api.Peer) uint64 {
	return p.GetState().GetMessages().GetSent().GetNotification()
}

// EndedByNotification reports whether the peer's last session ended with a NOTIFICATION from this node. before is
// SentNotifications during that session. If GoBGP keeps the routes of such a peer (kept), the caller must delete the
// peer and add it again: no other call removes stale routes at once.
func EndedByNotification(p *api.Peer, before uint64) (ended, kept bool) {
	ended = SentNotifications(p) > before
	return ended, ended && p.GetGracefulRestart().GetPeerRestarting()
}
