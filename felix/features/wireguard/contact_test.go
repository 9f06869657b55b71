package wireguard

import (
	"testing"
	"time"

	"github.com/causeway-net/causeway/felix/features"
)

// TestFirstQuery checks that only one of two nodes starts their first handshake at once.
func TestFirstQuery(t *testing.T) {
	const lower, higher = 1, 2 // the peers' numbers
	for _, c := range []struct {
		name                     string
		required, sending, waits bool
	}{
		{name: "a new peer", waits: true},
		{name: "a new key of a routed peer", sending: true},
		{name: "required mode", required: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			provideDevice(t)
			a, s := startAgent(t, Config{Env: features.Env{StateDir: t.TempDir()}}), cluster(3, c.required)
			s.Nodes[0].IPv4, s.Nodes[lower].IPv4 = s.Nodes[lower].IPv4, s.Nodes[0].IPv4
			a.apply(t, s)

			a.pass.Lock()
			defer a.pass.Unlock()
			tunnel := a.tunnels[0]
			clear(tunnel.contacts)
			tunnel.sending[nodeName(lower)], tunnel.next = c.sending, time.Time{}
			if err := tunnel.exchangeProbes(map[string]bool{}); err != nil {
				t.Fatal(err)
			}
			if got := tunnel.contacts[testKey(higher)].queries; got != 1 {
				t.Errorf("%d queries to the higher address, want 1", got)
			}
			peer := tunnel.contacts[testKey(lower)]
			if waits := peer.queries == 0; waits != c.waits {
				t.Errorf("the query to the lower address waits: %v, want %v", waits, c.waits)
			}
			if tunnel.next.IsZero() || tunnel.next.After(peer.due) {
				t.Errorf("the next pass is at %v, but a query is due at %v", tunnel.next, peer.due)
			}
		})
	}
}
