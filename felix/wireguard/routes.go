package wireguard

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	routeTable     = model.WireGuardTable
	metricNormal   = 1024
	metricFallback = 2048
)

type routeKey struct {
	prefix netip.Prefix
	metric int
}

type routeType uint8

const (
	toDevice    routeType = iota + 1
	throw                 // continue with the next rule, and so with the main table
	unreachable           // drop the packet
	damaged               // a route of ours that leads elsewhere
)

// listRoutes reads Causeway's routes in routeTable. index is the device's, or 0.
func listRoutes(family, index int) (map[routeKey]routeType, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	_ = h.SetStrictCheck(true) // the kernel then filters, which saves a dump of the main table
	filter := &netlink.Route{Table: routeTable, Protocol: route.DefaultProtocol}
	routes, err := nlmsg.RetryDump(func() ([]netlink.Route, error) {
		return h.RouteListFiltered(addressFamily(family), filter, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
	})
	if err != nil && !errors.Is(err, unix.ENOENT) { // the table does not exist
		return nil, fmt.Errorf("list the routes of table %d: %w", routeTable, err)
	}
	out := make(map[routeKey]routeType, len(routes))
	for _, r := range routes {
		kind := damaged
		switch {
		case r.Dst == nil:
			continue
		case r.Type == unix.RTN_THROW:
			kind = throw
		case r.Type == unix.RTN_UNREACHABLE:
			kind = unreachable
		case r.Type == unix.RTN_UNICAST && r.Gw == nil && len(r.MultiPath) == 0 && (index == 0 || r.LinkIndex == index):
			kind = toDevice
		}
		out[routeKey{prefixOf(r.Dst), r.Priority}] = kind
	}
	return out, nil
}

func (t *tunnel) readRoutes() (err error) {
	if t.routes == nil {
		t.routes, err = listRoutes(t.family, t.index())
	}
	return err
}

// index returns the device's interface index, or 0.
func (t *tunnel) index() int {
	if t.device == nil {
		return 0
	}
	return t.device.index
}

// writeRoutes adds routes and then removes routes, in an order that never sends a local pod's packets to the device.
// Without a device it leaves the routes to the device as they are. It removes routes only if want is complete.
func (t *tunnel) writeRoutes(want map[routeKey]routeType, complete bool) error {
	socket := t.watcher.socket
	if socket == nil {
		return errors.New("there is no netlink socket for the routes")
	}
	var add, del []routeKey
	for key, kind := range want {
		if t.routes[key] != kind && (kind != toDevice || t.device != nil) {
			add = append(add, key)
		}
	}
	if complete {
		for key := range t.routes {
			if want[key] == 0 {
				del = append(del, key)
			}
		}
	}
	slices.SortFunc(add, func(a, b routeKey) int { return cmp.Or(b.prefix.Bits()-a.prefix.Bits(), a.metric-b.metric) })
	slices.SortFunc(del, func(a, b routeKey) int { return cmp.Or(a.prefix.Bits()-b.prefix.Bits(), b.metric-a.metric) })
	var errs []error
	for _, key := range add {
		if err := key.replace(socket, want[key], t.index()); err != nil {
			errs = append(errs, fmt.Errorf("add the route to %s: %w", key.prefix, err))
		} else {
			t.routes[key] = want[key]
		}
	}
	for _, key := range del {
		if err := key.delete(socket); err != nil {
			errs = append(errs, err)
		} else {
			delete(t.routes, key)
		}
	}
	if len(errs) > 0 {
		return fmt.Errorf("%d routes failed, the first: %w", len(errs), errs[0])
	}
	return nil
}

// request sends a message about the route. device is an interface index, or 0.
func (k routeKey) request(s *nlmsg.Socket, typ, flags uint16, header unix.RtMsg, device int) error {
	family := byte(unix.AF_INET)
	if k.prefix.Addr().Is6() {
		family = unix.AF_INET6
	}
	var e nlmsg.Encoder
	at := e.Begin(typ, unix.NLM_F_ACK|flags, 0)
	e.Buf = append(e.Buf, family, byte(k.prefix.Bits()), 0, 0, unix.RT_TABLE_UNSPEC, route.DefaultProtocol, header.Scope, header.Type, 0, 0, 0, 0)
	e.Uint32(unix.RTA_TABLE, routeTable)
	e.Uint32(unix.RTA_PRIORITY, uint32(k.metric))
	e.Bytes(unix.RTA_DST, k.prefix.Addr().AsSlice()...)
	if device != 0 {
		e.Uint32(unix.RTA_OIF, uint32(device))
	}
	e.End(at)
	return s.Request(e.Buf, nil)
}

func (k routeKey) replace(s *nlmsg.Socket, kind routeType, device int) error {
	header := unix.RtMsg{Type: unix.RTN_UNICAST, Scope: unix.RT_SCOPE_LINK}
	switch kind {
	case throw:
		header, device = unix.RtMsg{Type: unix.RTN_THROW}, 0
	case unreachable:
		header, device = unix.RtMsg{Type: unix.RTN_UNREACHABLE}, 0
	}
	return k.request(s, unix.RTM_NEWROUTE, unix.NLM_F_CREATE|unix.NLM_F_REPLACE, header, device)
}

func (k routeKey) delete(s *nlmsg.Socket) error {
	anyScope := unix.RtMsg{Scope: unix.RT_SCOPE_NOWHERE}
	if err := k.request(s, unix.RTM_DELROUTE, 0, anyScope, 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("remove the route to %s: %w", k.prefix, err)
	}
	return nil
}
