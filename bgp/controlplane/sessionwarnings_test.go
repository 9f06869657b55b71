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
	type peers = []gobgp.PeerStatus
	for name, c := range map[string]struct {
		peers peers
		ago   time.Duration
		want  string
	}{
		"no peers":          {nil, time.Hour, ""},
		"one session":       {peers{up, down}, time.Hour, ""},
		"a restart":         {peers{down}, time.Second, ""},
		"no session":        {peers{down}, isolationDelay, "no BGP session is established; peers: 192.0.2.1"},
		"only a pod":        {peers{down, {State: "Established", Workload: "lab/router"}}, time.Hour, "no BGP session"},
		"a pod is down":     {peers{{State: "Active", Workload: "lab/router"}}, time.Hour, ""},
		"held back":         {peers{up, {Addr: addr, State: "HeldBack", HeldBack: now, HeldReason: "panic"}}, 0, "192.0.2.1 is held back"},
		"unsendable routes": {peers{{Addr: addr, State: "Established", Unsendable: "10.0.0.0/8"}}, 0, "192.0.2.1 lacks routes whose attributes do not fit an UPDATE of 4,096 bytes: 10.0.0.0/8"},
		"malformed routes":  {peers{{Addr: addr, State: "Established", Malformed: "10.0.0.0/8"}}, 0, "(RFC 7606): 10.0.0.0/8"},
	} {
		got := strings.Join(sessionWarnings(gobgp.Status{Peers: c.peers, LastSession: now.Add(-c.ago)}, now), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
