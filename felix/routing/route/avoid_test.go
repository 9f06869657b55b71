package route

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestAvoid checks that routes through an avoided neighbour use another next hop or are removed, and are restored
// afterwards. It covers several owners, and both direct and recursive next hops.
func TestAvoid(t *testing.T) {
	t.Parallel()
	divertWorlds(t, 2, func(w *world) {
		w.ip("route add 10.77.0.0/24 via 10.0.0.3 dev e0")
		w.set(model.OwnerBGP, via("10.9.0.0/24", "10.0.0.2"), via("10.9.1.0/24", "10.0.0.2", "10.0.0.3"), via("10.9.2.0/24", "10.77.0.1"),
			via("10.9.4.0/24", "10.0.0.3"))
		w.set(model.OwnerTunnel, via("10.9.4.0/24", "10.0.0.2"))
		w.now(
			"10.9.0.0/24 via 10.0.0.2 dev e0 proto 82 metric 1024",
			"10.9.1.0/24 proto 82 metric 1024 nexthop via 10.0.0.2 dev e0 nexthop via 10.0.0.3 dev e0",
			"10.9.2.0/24 via 10.0.0.3 dev e0 proto 82 metric 1024",
			"10.9.4.0/24 via 10.0.0.2 dev e0 proto 82 metric 1024",
		)
		w.table.Avoid([]netip.Addr{netip.MustParseAddr("10.0.0.2")})
		w.now(
			"10.9.1.0/24 via 10.0.0.3 dev e0 proto 82 metric 1024",
			"10.9.2.0/24 via 10.0.0.3 dev e0 proto 82 metric 1024",
			"10.9.4.0/24 via 10.0.0.3 dev e0 proto 82 metric 1024",
		)
		// A multihop peer can be avoided too.
		w.table.Avoid([]netip.Addr{netip.MustParseAddr("10.77.0.1")})
		w.now(
			"10.9.0.0/24 via 10.0.0.2 dev e0 proto 82 metric 1024",
			"10.9.1.0/24 proto 82 metric 1024 nexthop via 10.0.0.2 dev e0 nexthop via 10.0.0.3 dev e0",
			"10.9.4.0/24 via 10.0.0.2 dev e0 proto 82 metric 1024",
		)
		w.table.Avoid([]netip.Addr{netip.MustParseAddr("10.0.0.3")})
		w.now(
			"10.9.0.0/24 via 10.0.0.2 dev e0 proto 82 metric 1024",
			"10.9.1.0/24 via 10.0.0.2 dev e0 proto 82 metric 1024",
			"10.9.4.0/24 via 10.0.0.2 dev e0 proto 82 metric 1024",
		)
	})
}

// TestAvoidLinkLocal checks that two routers with the same link-local address on different links are distinguished.
func TestAvoidLinkLocal(t *testing.T) {
	t.Parallel()
	w := &world{t: t, ns: newNetNS(t)}
	w.links(2)
	w.start()
	w.set(model.OwnerBGP, via("fd09::/80", "fe80::9%e0", "fe80::9%e1"))
	w.now("fd09::/80 proto 82 metric 1024 nexthop via fe80::9 dev e0 nexthop via fe80::9 dev e1")
	w.table.Avoid([]netip.Addr{netip.MustParseAddr("fe80::9%e1")})
	w.now("fd09::/80 via fe80::9 dev e0 proto 82 metric 1024")
	w.table.Avoid(nil)
	w.now("fd09::/80 proto 82 metric 1024 nexthop via fe80::9 dev e0 nexthop via fe80::9 dev e1")
}
