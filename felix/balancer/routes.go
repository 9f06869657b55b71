package balancer

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	fib "github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/felix/tunnel/external"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// routeTable has a route to each peer's address. Its rule matches only lookups that name the tunnel device, as "dup" and
// the probes do. Such a lookup skips the routes of other devices, so other rules may come first. A rule without a
// priority, as of wg-quick, needs a free one before this.
const (
	routeTable   = 7180
	rulePriority = 110
)

func (f family) number() int { return pick(f, unix.AF_INET, unix.AF_INET6) }

// gateway returns the next hop of all routes. It exists only as a neighbour entry.
func (f family) gateway() netip.Addr {
	return netip.MustParseAddr(pick(f, "169.254.71.80", "fe80::7180"))
}

func (f family) rule() *netlink.Rule {
	r := netlink.NewRule()
	r.Family = f.number()
	r.Priority = rulePriority
	r.Table = routeTable
	r.Protocol = fib.DefaultProtocol
	r.OifName = model.BalancerDevice
	return r
}

// route has the attributes of a route in routeTable.
type route struct {
	outer       external.Outer
	gateway     netip.Addr
	device, mtu uint32
}

// routeSocket reads and writes the routes of one family.
type routeSocket struct {
	*nlmsg.Socket
	family family
}

// sync programs the neighbour entry, the routing rule and the routes. It continues after an error of one route.
func (s routeSocket) sync(v *view, device int) error {
	gateway := s.family.gateway()
	neighbour := &netlink.Neigh{LinkIndex: device, State: netlink.NUD_PERMANENT, IP: gateway.AsSlice(), HardwareAddr: receiverMAC(v.config.Cookie)}
	if err := netlink.NeighSet(neighbour); err != nil {
		return fmt.Errorf("add the neighbour %s: %w", gateway, err)
	}
	if err := netlink.RuleAdd(s.family.rule()); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add the routing rule for table %d: %w", routeTable, err)
	}
	have, err := s.list()
	if err != nil {
		return fmt.Errorf("list the routes of table %d: %w", routeTable, err)
	}
	for addr, outer := range v.tunnels {
		to := netip.PrefixFrom(addr, addr.BitLen())
		want := route{outer, gateway, uint32(device), uint32(pick(s.family, deviceMTU, v.mtu))}
		if have[to] != want {
			err = cmp.Or(err, s.replace(to, want))
		}
		delete(have, to)
	}
	for to := range have {
		err = cmp.Or(err, s.remove(to))
	}
	return err
}

func (s routeSocket) request(typ, flags uint16, header unix.RtMsg, attrs func(*nlmsg.Encoder), each func([]byte)) error {
	header.Family = uint8(s.family.number())
	return external.RouteRequest(s.Socket, external.RouteMessage{Type: typ, Flags: flags, Header: header, Table: routeTable}, attrs, each)
}

func (s routeSocket) list() (map[netip.Prefix]route, error) {
	out := map[netip.Prefix]route{}
	err := s.request(unix.RTM_GETROUTE, unix.NLM_F_DUMP, unix.RtMsg{}, func(*nlmsg.Encoder) {}, func(b []byte) {
		if to, r := parseRoute(b); to.IsValid() {
			out[to] = r
		}
	})
	if errors.Is(err, unix.ENOENT) { // the table does not exist
		return out, nil
	}
	return out, err
}

func parseRoute(b []byte) (to netip.Prefix, r route) {
	for typ, v := range nlmsg.Attributes(b[unix.SizeofRtMsg:]) {
		addr, _ := netip.AddrFromSlice(v)
		switch typ {
		case unix.RTA_DST:
			to = netip.PrefixFrom(addr, int(nl.DeserializeRtMsg(b).Dst_len))
		case unix.RTA_GATEWAY:
			r.gateway = addr
		case unix.RTA_OIF:
			r.device = binary.NativeEndian.Uint32(v)
		case unix.RTA_ENCAP:
			r.outer = external.ParseOuter(v)
		case unix.RTA_METRICS:
			for metric, value := range nlmsg.Attributes(v) {
				if metric == unix.RTAX_MTU {
					r.mtu = binary.NativeEndian.Uint32(value)
				}
			}
		}
	}
	return to, r
}

func (s routeSocket) replace(to netip.Prefix, r route) error {
	header := unix.RtMsg{Dst_len: uint8(to.Bits()), Type: unix.RTN_UNICAST, Flags: pick[uint32](s.family, unix.RTNH_F_ONLINK, 0)}
	err := s.request(unix.RTM_NEWROUTE, unix.NLM_F_ACK|unix.NLM_F_CREATE|unix.NLM_F_REPLACE, header, func(e *nlmsg.Encoder) {
		e.Bytes(unix.RTA_DST, to.Addr().AsSlice()...)
		e.Uint32(unix.RTA_OIF, r.device)
		e.Bytes(unix.RTA_GATEWAY, r.gateway.AsSlice()...)
		r.outer.Encode(e)
		metrics := e.BeginAttr(unix.RTA_METRICS | nlmsg.Nested)
		e.Uint32(unix.RTAX_MTU, r.mtu)
		e.Uint32(unix.RTAX_LOCK, 1<<unix.RTAX_MTU) // VXLAN would lower it
		e.EndAttr(metrics)
	}, nil)
	if errors.Is(err, unix.EOPNOTSUPP) {
		err = fmt.Errorf("the kernel lacks CONFIG_LWTUNNEL: %w", err)
	}
	if err != nil {
		return fmt.Errorf("add the route to %s in table %d: %w", to, routeTable, err)
	}
	return nil
}

func (s routeSocket) remove(to netip.Prefix) error {
	header := unix.RtMsg{Dst_len: uint8(to.Bits()), Scope: unix.RT_SCOPE_NOWHERE} // matches any scope
	err := s.request(unix.RTM_DELROUTE, unix.NLM_F_ACK, header, func(e *nlmsg.Encoder) { e.Bytes(unix.RTA_DST, to.Addr().AsSlice()...) }, nil)
	if err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("remove the route to %s from table %d: %w", to, routeTable, err)
	}
	return nil
}
