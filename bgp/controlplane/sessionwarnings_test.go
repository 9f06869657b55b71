package controlplane

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp/gobgp"
)

func TestSessionWarnings(t *testing.T) {
	now, addr := time.Now(), netip.MustParseAddr("192.0.2.1")
	up, down := gobgp.PeerStatus{Addr: addr, State: "Established"}, gobgp.PeerStatus{Addr: addr, State: "Active", Mesh: true}
	mesh := gobgp.PeerStatus{Addr: addr, State: "Established", Mesh: true, Node: "n2", Port: 179}
	refusing := gobgp.PeerStatus{Addr: addr, State: "Idle", DownSince: now.Add(-groupDelay), Why: "Bad Peer AS"}
	restarting := gobgp.PeerStatus{Addr: addr, State: "Idle", DownSince: now.Add(-time.Second)}
	refusing6 := gobgp.PeerStatus{Addr: netip.MustParseAddr("2001:db8::1"), State: "Idle", DownSince: refusing.DownSince}
	node := func(port uint16) gobgp.PeerStatus {
		return gobgp.PeerStatus{Addr: addr, Port: port, State: "Active", Mesh: true, Node: "n2", DownSince: refusing.DownSince}
	}
	type peers = []gobgp.PeerStatus
	for name, c := range map[string]struct {
		peers peers
		ago   time.Duration
		want  string
	}{
		"no peers":              {nil, time.Hour, ""},
		"one session":           {peers{up, down}, time.Hour, ""},
		"every router refuses":  {peers{mesh, refusing}, 0, "no BGP session with a router for IPv4 is established; peers: 192.0.2.1; 192.0.2.1: Bad Peer AS"},
		"one router refuses":    {peers{mesh, refusing, up}, 0, ""},
		"a router restarts":     {peers{mesh, refusing, restarting}, 0, ""},
		"no router for IPv6":    {peers{up, refusing6}, 0, "a router for IPv6"},
		"the other node is off": {peers{up, node(179)}, 0, ""},
		"another listenPort":    {peers{up, node(1790)}, 0, "no BGP session with another node"},
		"a restart":             {peers{down}, time.Second, ""},
		"no session":            {peers{down}, isolationDelay, "no BGP session is established; peers: 192.0.2.1"},
		"only a pod":            {peers{down, {State: "Established", Workload: "lab/router"}}, time.Hour, "no BGP session"},
		"a pod is down":         {peers{{State: "Active", Workload: "lab/router"}}, time.Hour, ""},
		"held back":             {peers{up, {Addr: addr, State: "HeldBack", HeldBack: now, HeldReason: "panic"}}, 0, "192.0.2.1 is held back"},
		"unsendable routes":     {peers{{Addr: addr, State: "Established", Unsendable: "10.0.0.0/8"}}, 0, "192.0.2.1 lacks routes whose attributes do not fit an UPDATE of 4,096 bytes: 10.0.0.0/8"},
		"malformed routes":      {peers{{Addr: addr, State: "Established", Malformed: "10.0.0.0/8"}}, 0, "(RFC 7606): 10.0.0.0/8"},
	} {
		got := strings.Join(sessionWarnings(gobgp.Status{Peers: c.peers, LastSession: now.Add(-c.ago)}, now).Messages(), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
