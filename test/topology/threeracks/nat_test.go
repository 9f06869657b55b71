package threeracks

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/topology/operator"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// outsideOf is the host beyond the core.
func outsideOf(v6 bool) netip.Addr {
	if v6 {
		return netip.MustParseAddr("2001:db8:51::2")
	}
	return netip.MustParseAddr("198.51.100.2")
}

// natOutgoing sends from a pod to the outside and to a pod of another rack, and looks there
// who it came from.
func natOutgoing(t *testing.T, f *fabric) {
	ctx := scenario.Context(t, time.Minute)
	a, far := f.pod("n1a"), f.pod("n2a")
	for _, m := range []mode{vxlanCross, ipipCross} {
		if m.needsIPIP() && !f.ipip {
			continue
		}
		for _, nat := range []bool{false, true, false} {
			f.manifests().Write(t, "pools.yaml", m.pools(nat))
			for _, v6 := range families {
				own, node := a.Address(v6), addressOf(a.Node(), v6)
				want := own
				if nat {
					want = node
				}
				outside := operator.Listen(t, f.Node("outside"), outsideOf(v6))
				scenario.Eventually(t, 10*time.Second, fmt.Sprintf("natOutgoing %t: who comes outside", nat), func() error { return outside.From(ctx, a, want) })
				if m.of(v6).when != "Never" {
					pod := operator.Listen(t, far, far.Address(v6))
					scenario.Eventually(t, 10*time.Second, "who comes to the other pod", func() error { return pod.From(ctx, a, own) })
				}
			}
		}
		f.settle(t, m)
	}
	f.switchTo(t, vxlanCross)
}
