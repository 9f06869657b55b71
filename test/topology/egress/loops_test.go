package egress

import (
	"fmt"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/lab"
)

// Routers install a new best path one after the other. A ToR that already prefers the other rack returns the packets
// for an egress address to a spine that does not yet, until their TTL ends (a micro-loop, RFC 5715). No node sees them.

// countLoops counts the server's UDP replies whose TTL ends on a router.
const countLoops = `table inet loops {
	counter expired {}
	chain count {
		type filter hook prerouting priority 0;
		ip daddr %[1]s ip ttl 1 udp sport %[3]d counter name expired
		ip6 daddr %[2]s ip6 hoplimit 1 udp sport %[3]d counter name expired
	}
}`

// watchLoops returns a function that reports how many UDP replies have looped between routers since this call. A
// packet from a node does not count, so that a loop through a node remains a fault.
func (f *fabric) watchLoops(t *testing.T) func() int {
	if f.Node("tor1") == nil { // the mesh has one router
		return func() int { return 0 }
	}
	var routers []*lab.Node
	for name, links := range map[string]string{"spine": "eth1, eth2", "tor1": "eth1", "tor2": "eth1"} {
		n := f.Node(name)
		routers = append(routers, n)
		sh(t, n, "nft '"+countLoops+"; insert rule inet loops count iifname != { %[4]s } accept'", egressAddress[0], egressAddress[1], portEcho, links)
		t.Cleanup(func() { sh(t, n, "nft delete table inet loops") })
	}
	return func() (sum int) {
		for _, n := range routers {
			_, value, _ := strings.Cut(sh(t, n, "nft list counter inet loops expired"), "packets")
			var packets int
			_, err := fmt.Sscan(value, &packets)
			must(t, err)
			sum += packets
		}
		return sum
	}
}
