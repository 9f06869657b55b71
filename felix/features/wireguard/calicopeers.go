package wireguard

import (
	"fmt"
	"time"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// A node that Calico runs drops probes, because its allowed IPs lack the nodes' addresses.

// passiveKeepAlive is the time after which WireGuard acknowledges a packet that had no reply (KEEPALIVE_TIMEOUT).
const passiveKeepAlive = 10 * time.Second

// confirmByKey adds peers to t.sending during a takeover, and returns them. As in Felix, two published keys suffice.
func (t *tunnel) confirmByKey() map[string]bool {
	confirmed := map[string]bool{}
	if t.cfg.Takeover && t.end.Key != "" {
		for node := range t.plan.peers {
			if !t.sending[node] {
				t.sending[node], confirmed[node] = true, true
			}
		}
	}
	return confirmed
}

func (t *tunnel) runsCalico(node string) bool {
	if !t.cfg.Takeover {
		return false
	}
	n := t.snap.Node(node)
	return n != nil && n.Labels[takeover.Label] != string(takeover.Take)
}

// replyDelay is the time that a working peer may need to respond to a probe. During a takeover the only response may be
// a keepalive, which the next poll finds.
func (t *tunnel) replyDelay() time.Duration {
	if t.cfg.Takeover {
		return passiveKeepAlive + maxPollInterval
	}
	return 0
}

// Isolated returns an error if the last pass failed, or if no peer of a family replies. BGP runs outside the tunnel, so
// its sessions do not show that.
func (e *Encryption) Isolated() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.loop.Err(); err != nil {
		return err
	}
	for _, r := range e.reports {
		if silent := overdue(r.silent); len(silent) > 0 && len(silent) >= r.Peers {
			return fmt.Errorf("no other node replies through %s; check that UDP port %d is open in both directions", r.Name, r.Port)
		}
	}
	return nil
}
