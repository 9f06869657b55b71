package gobgp

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/child"
)

type fakeNotifications struct {
	Instance
	last child.Notification
}

func (r fakeNotifications) LastNotification(string) child.Notification { return r.last }

// TestOtherPort checks that host policy is named, which passes only BGP's usual port.
func TestOtherPort(t *testing.T) {
	now := time.Now()
	got := downReason(fakeNotifications{}, &bgp.Peer{Port: 1790}, &session{since: now.Add(-time.Hour)}, now)
	if !strings.Contains(got, "TCP port 1790: by default only 179 is a failsafe port of HostEndpoints") {
		t.Error(got)
	}
}

// TestSilentPeer checks that a peer with a TCP connection is not reported as unreachable.
func TestSilentPeer(t *testing.T) {
	now := time.Now()
	for _, x := range []struct {
		state api.PeerState_SessionState
		peer  bgp.Peer
		want  string
	}{
		{api.PeerState_OPENSENT, bgp.Peer{Port: 179, TTLSecurity: 1}, "no OPEN has arrived: ttlSecurity drops"},
		{api.PeerState_OPENSENT, bgp.Peer{Port: 1790}, "no OPEN has arrived: check the peer's log"},
		{api.PeerState_OPENCONFIRM, bgp.Peer{Port: 179, TTLSecurity: 1}, "no KEEPALIVE has arrived"},
	} {
		got := downReason(fakeNotifications{}, &x.peer, &session{state: x.state, since: now.Add(-time.Minute)}, now)
		if !strings.Contains(got, x.want) {
			t.Errorf("%v: %q, want %q", x.state, got, x.want)
		}
	}
}

func TestDownReason(t *testing.T) {
	now := time.Now()
	long := now.Add(-time.Hour)
	for _, x := range []struct {
		last     child.Notification
		since    time.Time
		password string
		want     string
		ended    int // attempts
	}{
		{child.Notification{At: now, Sent: true, Code: 2, Subcode: 2, Text: "mismatch"}, now, "", `sent NOTIFICATION: OPEN Message Error, Bad Peer AS (2/2), "mismatch"; the BGPPeer's asNumber must be the peer's AS`, 0},
		{child.Notification{At: now, Sent: true, Text: "low TTL"}, now, "", "connection rejected: low TTL", 3},
		{child.Notification{At: now, Code: 2, Subcode: 2}, now, "", "received NOTIFICATION: OPEN Message Error, Bad Peer AS (2/2); check that the peer expects AS 64512 for this node", 0},
		{child.Notification{At: now, Code: 6, Subcode: 2, Text: "a\x1b"}, now, "", `received NOTIFICATION: Cease, Administrative Shutdown (6/2), "a\x1b"`, 3},
		{child.Notification{At: now, Code: 6, Subcode: 7}, now, "", "received NOTIFICATION: Cease, Connection Collision Resolution (6/7); if this repeats, check whether another BGP daemon on this host, such as BIRD, FRR or MetalLB, has a session with the peer", 3},
		{child.Notification{At: now, Sent: true, Code: 6, Subcode: 7}, now, "", "sent NOTIFICATION: Cease, Connection Collision Resolution (6/7)", 0},
		{child.Notification{At: now, Code: 2, Subcode: 5}, now, "", "received NOTIFICATION: OPEN Message Error (2/5)", 0},
		{child.Notification{At: now, Code: 99, Subcode: 1}, now, "", "received NOTIFICATION: unknown error (99/1)", 0},
		{child.Notification{At: long, Code: 2, Subcode: 7}, now, "", "received NOTIFICATION 60 min ago: OPEN Message Error, Unsupported Capability (2/7)", 3},
		{child.Notification{At: long, Sent: true, Code: 4}, long, "secret", "sent NOTIFICATION 60 min ago: Hold Timer Expired (4/0); no response on TCP port 179: check that the peer is reachable and has the same password", 0},
		{child.Notification{}, long, "secret", "no response on TCP port 179: check that the peer is reachable and has the same password", 0},
		{child.Notification{}, now, "secret", "", 0},
		{child.Notification{}, time.Time{}, "", "", 0},
		{child.Notification{}, now, "", "the peer accepts the connection and then closes it: check its log, and that it expects AS 64512 for this node", 3},
		{child.Notification{}, now, "", "", 2},
	} {
		p := bgp.Peer{Addr: netip.MustParseAddr("192.0.2.1"), Port: 179, Password: x.password, LocalASN: 64512}
		if got := downReason(fakeNotifications{last: x.last}, &p, &session{since: x.since, refusals: allowance{x.ended, now}}, now); got != x.want {
			t.Errorf("%+v: %q, want %q", x, got, x.want)
		}
	}
}
