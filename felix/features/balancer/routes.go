package balancer

import (
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

func (f family) number() int { return pick(f, unix.AF_INET, unix.AF_INET6) }

func (f family) scope() rtnl.Scope {
	return rtnl.Scope{IPv6: f == ipv6, FirstTable: numbers.BalancerTable, LastTable: numbers.BalancerTable}
}

// gateway returns the next hop of all routes. It exists only as a neighbour entry.
func (f family) gateway() netip.Addr {
	return netip.MustParseAddr(pick(f, "169.254.71.80", "fe80::7180"))
}

// routing returns the neighbour entry, the routing rule, and a route to each peer's address.
//
// The rule matches only lookups that name the tunnel device, as "dup" and the probes do. Such a lookup skips the routes
// of other devices, so other rules may come first. A rule without a priority, as of wg-quick, needs a free one before this.
func (f family) routing(v *view) []rtnl.Object {
	out := []rtnl.Object{
		rtnl.Neighbour{Link: model.BalancerDevice, Addr: f.gateway(), MAC: receiverMAC(v.config.Cookie).String()},
		rtnl.Rule{IPv6: f == ipv6, Priority: numbers.BalancerPriority, Table: numbers.BalancerTable, Out: model.BalancerDevice},
	}
	for addr, outer := range v.tunnels {
		r := rtnl.NewRoute(numbers.BalancerTable, netip.PrefixFrom(addr, addr.BitLen()), rtnl.Unicast)
		r.Link = model.BalancerDevice
		r.Gateway = f.gateway()
		r.Outer = outer
		r.MTU = pick(f, deviceMTU, v.mtu)
		out = append(out, r)
	}
	return out
}
