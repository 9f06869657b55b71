// Package lookup queries the kernel for the route, interface, neighbour and tunnel of a packet, like `ip route get`.
// The result reflects routing rules, other tables and rp_filter. The package changes no configuration, and only Listens
// sends a packet.
package lookup

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// NoRoute is the value of Refused if no route matches, as opposed to a route that rejects the packet.
const NoRoute = "there is no route"

// Result is the result of a route lookup.
type Result struct {
	// Refused is the reason why the packet cannot be routed, or empty. If it is set, only Sysctl, Cause and
	// ReversePath are meaningful.
	Refused string
	// Sysctl is the disabled forwarding sysctl, if that is the reason for Refused.
	Sysctl string
	// Local is set if the packet is for the host itself.
	Local bool
	// Route is the matching prefix, or zero if the packet is rejected. Table is its routing table, or 0 for main.
	Route    netip.Prefix
	Table    int
	NextHops int // number of next hops; the kernel selects one by flow hash
	Link
	// Neighbour is the next hop: a gateway or the destination itself. Silent is set if its last ARP or NDP resolution
	// failed.
	Neighbour       netip.Addr
	NeighbourFailed bool
	// Source is the address that the host uses for its own and for masqueraded packets to the destination.
	Source netip.Addr
	Tunnel *Tunnel // nil unless the interface is a tunnel

	// Only Lookup sets the following fields. With ReversePath the packet fails the source check, and Cause is that of the
	// route to its source. Diverted is set if a foreign rule selects a next hop that the main table does not have.
	Cause                 Cause
	ReversePath, Diverted bool

	errno       unix.Errno
	table, link int
}

// Link is a network interface.
type Link struct {
	Name string
	MTU  int // bytes
}

// Tunnel describes the outer header that a tunnel interface adds.
type Tunnel struct {
	From, To netip.Addr // outer addresses; invalid if the kernel cannot resolve them
	// Port is the VXLAN port, or 0 for IPIP.
	Port uint16
}

// Kernel runs lookups in one network namespace, in which its caller's thread must stay.
type Kernel struct {
	nl    *netlink.Handle
	rules map[int][]*Rule // by family
	// Mark is the packet mark of the following calls of Route.
	Mark uint32
}

// Open opens a netlink socket.
func Open() (*Kernel, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	return &Kernel{nl: h, rules: map[int][]*Rule{}}, nil
}

// Close closes the socket.
func (k *Kernel) Close() { k.nl.Close() }

// LocalLink returns the interface that has the address. ok is false if the address is not local.
func (k *Kernel) LocalLink(a netip.Addr) (l Link, ok bool, err error) {
	all, err := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return k.nl.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return l, false, fmt.Errorf("list the host's addresses: %w", err)
	}
	for _, has := range all {
		if addr(has.IP) == a {
			l, err = k.link(has.LinkIndex)
			return l, true, err
		}
	}
	// A host address has only a local route.
	routes, err := k.nl.RouteGetWithOptions(a.AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
	if err == nil && len(routes) > 0 && routes[0].Type == unix.RTN_LOCAL && routes[0].Protocol == model.HostAddressProtocol {
		l, err = k.link(routes[0].LinkIndex)
		return l, true, err
	}
	return l, false, nil
}

// Link returns the interface with the given name.
func (k *Kernel) Link(name string) (Link, error) {
	l, err := k.nl.LinkByName(name)
	if err != nil {
		return Link{Name: name}, fmt.Errorf("interface %s: %w", name, err)
	}
	return Link{Name: name, MTU: l.Attrs().MTU}, nil
}

func (k *Kernel) link(index int) (Link, error) {
	l, err := k.nl.LinkByIndex(index)
	if err != nil {
		return Link{}, fmt.Errorf("interface %d: %w", index, err)
	}
	return Link{Name: l.Attrs().Name, MTU: l.Attrs().MTU}, nil
}

// Route looks up the route of a packet that arrives on the interface in. If in is empty, the host sends the packet.
func (k *Kernel) Route(from, to netip.Addr, in string) (Result, error) {
	return k.route(Flow{From: from, To: to, In: in, Mark: k.Mark})
}

func (k *Kernel) route(f Flow) (w Result, err error) {
	if matched, err := k.getRoute(f, true); err == nil {
		w.Route, w.NextHops, w.table = matched.prefix, matched.nextHops, matched.table
		if w.table != unix.RT_TABLE_MAIN && w.table != unix.RT_TABLE_LOCAL {
			w.Table = w.table
		}
	}
	r, err := k.getRoute(f, false)
	if err == nil {
		w.errno = map[uint8]unix.Errno{unix.RTN_BLACKHOLE: unix.EINVAL, unix.RTN_UNREACHABLE: unix.EHOSTUNREACH, unix.RTN_PROHIBIT: unix.EACCES}[r.kind]
	} else if !errors.As(err, &w.errno) {
		return w, fmt.Errorf("look up the route to %s: %w", f.To, err)
	}
	if w.errno != 0 {
		w.Refused = refusal(w.errno)
		if w.errno == unix.EHOSTUNREACH && f.In != "" {
			w.Sysctl = forwardingOff(f.In, f.To.Is6())
		}
		return w, nil
	}
	if w.Local = r.kind != unix.RTN_UNICAST; w.Local {
		return w, nil
	}
	w.link, w.Neighbour = r.link, cmp.Or(r.gateway, f.To)
	if f.To.Is6() && f.In != "" { // an IPv6 lookup succeeds even if forwarding is off
		if w.Sysctl = forwardingOff(f.In, true); w.Sysctl != "" {
			w.Refused = "IPv6 forwarding is disabled (net.ipv6.conf.all.forwarding is 0)"
		}
	}
	own, err := k.getRoute(Flow{To: f.To, Mark: f.Mark}, false)
	if w.Source = own.source; w.Table != 0 && (err != nil || own.link != r.link) { // the rule does not match the host's packets
		w.Source = k.sourceOn(r.link, w.Neighbour)
	}
	return w, k.describeOutput(&w, r.link)
}

// sourceOn returns the address that MASQUERADE selects on an interface: one in the neighbour's subnet, or the first.
func (k *Kernel) sourceOn(link int, neighbour netip.Addr) (source netip.Addr) {
	all, _ := nlmsg.RetryDump(func() ([]netlink.Addr, error) { return k.nl.AddrList(nil, family(neighbour)) }) // the source is then unknown
	for _, has := range all {
		switch {
		case has.LinkIndex != link || has.Scope != unix.RT_SCOPE_UNIVERSE:
		case has.Contains(neighbour.AsSlice()):
			return addr(has.IP)
		default:
			source = cmp.Or(source, addr(has.IP))
		}
	}
	return source
}

// refusal describes the errno of a failed lookup (fib_props in net/ipv4/fib_semantics.c).
func refusal(no unix.Errno) string {
	switch no {
	case unix.ENETUNREACH:
		return NoRoute
	case unix.EHOSTUNREACH:
		return "an unreachable route matches, or the host does not forward"
	case unix.EINVAL:
		return "a blackhole route matches"
	case unix.EACCES:
		return "a prohibit route or rule matches"
	}
	return "the route lookup failed: " + no.Error()
}

// describeOutput fills in the output interface, its neighbour state and its tunnel endpoints.
func (k *Kernel) describeOutput(w *Result, index int) error {
	l, err := k.nl.LinkByIndex(index)
	if err != nil {
		return fmt.Errorf("interface %d: %w", index, err)
	}
	w.Link = Link{Name: l.Attrs().Name, MTU: l.Attrs().MTU}
	n, err := k.neighbour(index, w.Neighbour)
	if err != nil {
		return err
	}
	w.NeighbourFailed = n != nil && n.State&unix.NUD_FAILED != 0
	switch l := l.(type) {
	case *netlink.Vxlan:
		w.Tunnel = &Tunnel{Port: uint16(l.Port)}
		if n == nil || w.NeighbourFailed {
			return nil // the device has no neighbour entry for the next hop
		}
		if w.Tunnel.To, err = k.remote(index, n.HardwareAddr); err != nil {
			return err
		}
	case *netlink.Iptun:
		w.Tunnel = &Tunnel{To: w.Neighbour}
		if a := addr(l.Remote); a.IsValid() && !a.IsUnspecified() {
			w.Tunnel.To = a
		}
	default:
		return nil
	}
	if !w.Tunnel.To.IsValid() {
		return nil
	}
	if routes, err := k.nl.RouteGet(w.Tunnel.To.AsSlice()); err == nil && len(routes) > 0 {
		w.Tunnel.From = addr(routes[0].Src)
	}
	return nil
}

// neighbour returns the neighbour entry for an address, or nil.
func (k *Kernel) neighbour(index int, a netip.Addr) (*netlink.Neigh, error) {
	all, err := nlmsg.RetryDump(func() ([]netlink.Neigh, error) { return k.nl.NeighList(index, family(a)) })
	if err != nil {
		return nil, fmt.Errorf("list neighbours: %w", err)
	}
	for i := range all {
		if addr(all[i].IP) == a {
			return &all[i], nil
		}
	}
	return nil, nil
}

// remote returns the VTEP address in a VXLAN device's FDB entry for a MAC address.
func (k *Kernel) remote(index int, mac net.HardwareAddr) (netip.Addr, error) {
	all, err := nlmsg.RetryDump(func() ([]netlink.Neigh, error) { return k.nl.NeighList(index, unix.AF_BRIDGE) })
	if err != nil {
		return netip.Addr{}, fmt.Errorf("list the VXLAN FDB: %w", err)
	}
	for i := range all {
		if all[i].HardwareAddr.String() == mac.String() {
			return addr(all[i].IP), nil
		}
	}
	return netip.Addr{}, nil
}

func family(a netip.Addr) int {
	if a.Is4() {
		return netlink.FAMILY_V4
	}
	return netlink.FAMILY_V6
}

func addr(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}

// prefix converts a route's destination, which is nil for the default route.
func prefix(n *net.IPNet, to netip.Addr) netip.Prefix {
	if n == nil {
		return netip.PrefixFrom(to, 0).Masked()
	}
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(addr(n.IP), bits)
}

// HasTap reports whether the namespace has a tap device, as a pod that is a virtual machine does.
func (k *Kernel) HasTap() (bool, error) {
	links, err := nlmsg.RetryDump(k.nl.LinkList)
	if err != nil {
		return false, fmt.Errorf("list interfaces: %w", err)
	}
	for _, l := range links {
		if tap, ok := l.(*netlink.Tuntap); ok && tap.Mode == netlink.TUNTAP_MODE_TAP || l.Type() == "macvtap" {
			return true, nil
		}
	}
	return false, nil
}
