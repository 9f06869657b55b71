package handover

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/wireguard"
	"github.com/causeway-net/causeway/felix/routing/tunnel"
)

// maxPasses limits how often the routes are read and relabelled. A pass can fail because a link was deleted during it.
const maxPasses = 3

// Adopt marks Calico's tunnel devices and routes as Causeway's. Each route keeps its path. Routes of the administrator
// and of the host's own routing daemon are not changed.
func Adopt(cfg Config) error {
	if cfg.Snapshot == nil {
		return errors.New("cannot adopt Calico's routes before the IPPools are read")
	}
	k, err := readKernel()
	if err != nil {
		return err
	}
	s, peers := loadState(cfg), peersOf(cfg, k)
	calico := func(k *kernel) []*kernelRoute {
		s.findDeviceProtocol(k)
		return slices.DeleteFunc(slices.Clone(k.routes), func(r *kernelRoute) bool { return !s.isCalico(r, peers) })
	}
	// All routes get one metric, so a route that is not in use would replace the one that is.
	for _, r := range shadowed(calico(k)) {
		if err := deleteRoute(r); err != nil {
			return fmt.Errorf("delete the second route to %s: %w", r.prefix, err)
		}
	}
	if k, err = readKernel(); err != nil {
		return err
	}
	// Return must not give a whole class the temporary metric of a virtual machine that has just migrated.
	normal := slices.DeleteFunc(calico(k), func(r *kernelRoute) bool {
		return r.prefix.IsSingleIP() && r.Priority == cfg.Snapshot.Felix.LiveMigration.ElevatedPriority(r.prefix.Addr())
	})
	s.record(normal, len(causewayRoutes(k)) > 0)
	if err := s.save(cfg.StateDir); err != nil {
		return err
	}
	if err := s.adoptDevices(k); err != nil {
		return err
	}
	if err := wireguard.Adopt(cfg.StateDir, cfg.Snapshot.Felix.WireGuard); err != nil {
		return err
	}
	n, err := relabelAll(calico, func(k *kernel, hops *gateways, r *kernelRoute) error {
		to, err := hops.toLinkLocal(r)
		if err != nil {
			return err
		}
		to.Protocol, to.Priority = protoCauseway, defaultMetric
		if other := k.first[routeKey{r.prefix, to.Priority}]; other != nil && other != r && other.Protocol != protoCauseway {
			to.Priority = r.Priority // the agent reports the conflict
		}
		return k.relabel(r, to)
	})
	if n > 0 {
		cfg.Log.Info("adopted Calico's routes", "routes", n)
	}
	for _, r := range k.routes {
		if r.Protocol == protoBIRD && !s.isCalico(r, peers) {
			cfg.Log.Warn("not adopting BIRD routes that are outside the pools and not through a BGP peer; delete them unless the host has its own BIRD", "first", r.prefix)
			break
		}
	}
	return err
}

// Return gives each of Causeway's routes the form that Calico gives to its class, and unmarks the tunnel devices. It
// leaves no route of Causeway's protocol in the main table, because BIRD would learn and advertise it.
func Return(cfg Config) error {
	s := loadState(cfg)
	n, err := relabelAll(causewayRoutes, func(k *kernel, hops *gateways, r *kernelRoute) error {
		if r.Type == unix.RTN_BLACKHOLE && len(s.Pools) > 0 && !s.poolOf(r.prefix).CIDR.IsValid() {
			return deleteRoute(r) // a Service range, for which Calico has no route
		}
		f := s.formOf(r, cfg.Calico)
		if other := k.first[routeKey{r.prefix, f.Metric}]; other != nil && other != r {
			if f.Metric < r.Priority || int(other.Protocol) == f.Protocol {
				return deleteRoute(r) // the other route has precedence, or an interrupted call added it
			}
			f.Metric = r.Priority
		}
		to, err := hops.toTunnelAddress(r, s.Tunnels6)
		if err != nil {
			return err
		}
		to.Protocol, to.Priority, to.Src = netlink.RouteProtocol(f.Protocol), f.Metric, f.Source.AsSlice()
		if err := k.relabel(r, to); !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.EHOSTUNREACH) {
			return err
		}
		// The recorded source is no longer local, or the kernel finds the tunnel address behind another link.
		to = r.Route
		to.Protocol, to.Priority = netlink.RouteProtocol(f.Protocol), f.Metric
		return k.relabel(r, to)
	})
	if n > 0 {
		cfg.Log.Info("returned the routes to Calico", "routes", n)
	}
	return errors.Join(err, tunnel.Disown(), wireguard.Return())
}

// shadowed returns those of the routes whose prefix has another one with a lower metric. BIRD adds such a route when the
// fabric advertises a new pod's address back to its node.
func shadowed(routes []*kernelRoute) []*kernelRoute {
	lowest := map[netip.Prefix]int{}
	for _, r := range routes {
		if metric, ok := lowest[r.prefix]; !ok || r.Priority < metric {
			lowest[r.prefix] = r.Priority
		}
	}
	return slices.DeleteFunc(slices.Clone(routes), func(r *kernelRoute) bool { return r.Priority == lowest[r.prefix] })
}

func causewayRoutes(k *kernel) []*kernelRoute {
	return slices.DeleteFunc(slices.Clone(k.routes), func(r *kernelRoute) bool { return r.Protocol != protoCauseway })
}

// relabelAll calls change for each selected route until none is left, and returns the number of changed routes.
func relabelAll(selected func(*kernel) []*kernelRoute, change func(*kernel, *gateways, *kernelRoute) error) (n int, err error) {
	var last error
	for pass := 0; ; pass++ {
		k, err := readKernel()
		if err != nil {
			return n, err
		}
		routes := selected(k)
		switch {
		case len(routes) == 0:
			return n, nil
		case pass == maxPasses && last != nil:
			return n, fmt.Errorf("cannot relabel %d routes: %w", len(routes), last)
		case pass == maxPasses:
			return n, fmt.Errorf("another process keeps adding the route %s; check that only one of calico-node and Causeway runs", routes[0].prefix)
		}
		hops, err := readGateways(k)
		if err != nil {
			return n, err
		}
		last = nil
		for _, r := range routes {
			if err := change(k, hops, r); err != nil {
				last = fmt.Errorf("route %s: %w", r.prefix, err)
			} else {
				n++
			}
		}
	}
}

// relabel replaces r by to, so that the prefix has a route at all times. The caller has checked that to replaces no
// foreign route.
func (k *kernel) relabel(r *kernelRoute, to netlink.Route) error {
	if to.Priority == r.Priority && k.first[routeKey{r.prefix, r.Priority}] != r {
		return deleteRoute(r) // another route of the same metric has precedence, and would be replaced
	}
	if err := netlink.RouteReplace(&to); err != nil || to.Priority == r.Priority {
		return err
	}
	k.first[routeKey{r.prefix, to.Priority}] = &kernelRoute{Route: to, prefix: r.prefix}
	return deleteRoute(r)
}

func deleteRoute(r *kernelRoute) error {
	if err := netlink.RouteDel(&r.Route); err != nil && !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}

// findDeviceProtocol reads Felix's deviceRouteProtocol from a route that only Felix writes.
func (s *state) findDeviceProtocol(k *kernel) {
	for _, r := range k.routes {
		if r.toPod() && r.Protocol != protoCauseway {
			s.DeviceProtocol = int(r.Protocol)
			return
		}
	}
	for _, r := range k.routes {
		if r.throughVXLAN() && r.Gw != nil && r.Protocol != protoCauseway && r.Protocol != unix.RTPROT_STATIC && s.inBlock(r.prefix) {
			s.DeviceProtocol = int(r.Protocol)
			return
		}
	}
}

// inBlock reports whether prefix is a block of a pool, or a part of one.
func (s *state) inBlock(prefix netip.Prefix) bool {
	p := s.poolOf(prefix)
	return p.CIDR.IsValid() && prefix.Bits() >= p.BlockSize
}

// isCalico reports whether Felix or Calico's BIRD wrote r. peers is nil if Calico runs no BIRD.
func (s *state) isCalico(r *kernelRoute, peers *peers) bool {
	switch protocol := int(r.Protocol); {
	case protocol == protoCauseway:
		return false
	case r.toPod():
		return true
	case protocol == protoBIRD:
		return peers != nil && (s.inBlock(r.prefix) || slices.ContainsFunc(r.hops(), peers.has))
	case protocol == protoBoot:
		return r.throughVXLAN() && s.inBlock(r.prefix)
	default:
		return (protocol == protoFelix || protocol == s.DeviceProtocol) && s.inBlock(r.prefix)
	}
}
