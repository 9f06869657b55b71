package balancer

import (
	"testing"

	"github.com/causeway-net/causeway/internal/kernel/drift"
)

// TestPodLinks checks that a new pod causes no read of all rules (I8), also if it has a link for a bandwidth limit.
func TestPodLinks(t *testing.T) {
	for link, want := range map[string]bool{"cali0123456789a": false, "bwcali012345678": false, "eth0": true, "bwan0": true} {
		for _, change := range []drift.Change{{Kind: drift.Sysctl, Link: link}, {Kind: drift.Qdisc, Link: link}} {
			if got := new(session).concerns(change); got != want {
				t.Errorf("%+v causes a read: %t", change, got)
			}
		}
	}
}
