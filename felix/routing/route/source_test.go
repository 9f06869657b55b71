package route

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// preferredSource checks that pod routes and learned routes get the preferred source, even if they are already
// installed. Tunnel routes and blackholes must not get it.
func preferredSource(w *world) {
	v4, v6 := netip.MustParseAddr("10.0.1.1"), netip.MustParseAddr("fd00:1::1")
	setRoutes := func() {
		w.set(model.OwnerBGP, via("10.9.0.0/16", "10.0.0.2", "10.0.1.2"), via("fd09::/64", "fd00::2"))
		w.set(model.OwnerWorkload, via("10.1.0.5/32", "e0"))
		w.set(model.OwnerTunnel, via("10.2.0.0/26", "10.0.0.2"))
		w.set(model.OwnerBlock, blackhole("10.1.0.0/26"))
	}
	setRoutes()
	w.settled("10.9.0.0/16", "fd09::/64", "10.1.0.5/32", "10.2.0.0/26", "10.1.0.0/26")
	plain := []string{"10.2.0.0/26 via 10.0.0.2 dev e0 proto 82 metric 1024", "blackhole 10.1.0.0/26 proto 82 metric 1024"}
	with := append([]string{
		"10.9.0.0/16 src 10.0.1.1 proto 82 metric 1024 nexthop via 10.0.0.2 dev e0 nexthop via 10.0.1.2 dev e1",
		"fd09::/64 via fd00::2 dev e0 src fd00:1::1 proto 82 metric 1024",
		"10.1.0.5/32 dev e0 src 10.0.1.1 proto 82 metric 1024",
	}, plain...)
	w.table.SetSource(v4, v6)
	w.want(with...)

	// A restarted agent adopts the routes.
	w.stop()
	w.start()
	w.table.SetSource(v4, v6)
	setRoutes()
	w.table.InSync(model.OwnerBGP)
	w.settled("10.9.0.0/16", "fd09::/64", "10.1.0.5/32")
	w.want(with...)
	w.table.SetSource(netip.Addr{}, v6)
	w.want(append([]string{
		"10.9.0.0/16 proto 82 metric 1024 nexthop via 10.0.0.2 dev e0 nexthop via 10.0.1.2 dev e1",
		"fd09::/64 via fd00::2 dev e0 src fd00:1::1 proto 82 metric 1024",
		"10.1.0.5/32 dev e0 proto 82 metric 1024",
	}, plain...)...)
}
