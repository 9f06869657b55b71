// Package rtnl writes the routes, routing rules, neighbour entries and links of the dataplane's features, as package
// owned writes their nftables tables. The main table belongs to package route.
//
// A feature declares objects within its Scope. Routes and rules have numbers.RouteProtocol, and those of other
// protocols are never touched (I5). All functions work in the network namespace of the calling thread.
package rtnl

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Object is a Route, a Rule or a Neighbour. Objects are comparable.
type Object interface {
	fmt.Stringer
	// Key returns the object without the attributes that a write replaces.
	Key() Object
	add(*Conn) error
	remove(*Conn) error
}

// Change turns Old, which is in the kernel, into New. One of them may be nil.
type Change struct{ Old, New Object }

// RouteType is the type of a route.
type RouteType uint8

// The types that features use.
const (
	Unicast     RouteType = unix.RTN_UNICAST
	Throw       RouteType = unix.RTN_THROW // the lookup continues with the next rule
	Blackhole   RouteType = unix.RTN_BLACKHOLE
	Unreachable RouteType = unix.RTN_UNREACHABLE
)

// OtherLink is the link of a route in the kernel that leads through no single link of the Conn.
const OtherLink = "another link"

// Route is a route outside the main table.
type Route struct {
	Table  int
	To     netip.Prefix
	Metric int
	Type   RouteType

	// The remaining fields are for the type Unicast. Only Link is required.
	Link    string
	Gateway netip.Addr // needs no route of its own
	Outer   Outer
	MTU     int // in bytes; it is locked, because VXLAN would lower it
}

// NewRoute returns a route with the metric that the kernel gives one without a metric.
func NewRoute(table int, to netip.Prefix, typ RouteType) Route {
	r := Route{Table: table, To: to, Type: typ}
	if to.Addr().Is6() {
		r.Metric = 1024 // IP6_RT_PRIO_USER
	}
	return r
}

// Key implements Object.
func (r Route) Key() Object { return Route{Table: r.Table, To: r.To, Metric: r.Metric} }

func (r Route) String() string { return fmt.Sprintf("the route to %s in table %d", r.To, r.Table) }

// Outer is the outer header of the packets of a route through a VXLAN device in external mode.
type Outer struct {
	Local, Remote netip.Addr
	VNI           int
}

// IsValid reports whether both addresses are set.
func (o Outer) IsValid() bool { return o.Local.IsValid() && o.Remote.IsValid() }

// Rule is a routing rule that looks up a table. A selector with its zero value matches every packet.
type Rule struct {
	IPv6       bool
	Priority   int
	Table      int
	Invert     bool
	Mark, Mask uint32
	From, To   netip.Prefix
	In, Out    string
}

// Key implements Object.
func (r Rule) Key() Object { return r }

func (r Rule) String() string {
	return fmt.Sprintf("the routing rule for table %d at priority %d", r.Table, r.Priority)
}

// Neighbour is a permanent entry of the neighbour table.
type Neighbour struct {
	Link string
	Addr netip.Addr
	MAC  string // as net.HardwareAddr prints it
}

// Key implements Object.
func (n Neighbour) Key() Object { return Neighbour{Link: n.Link, Addr: n.Addr} }

func (n Neighbour) String() string { return fmt.Sprintf("the neighbour %s on %s", n.Addr, n.Link) }

// Scope selects the objects of one feature and IP family. The neighbour entries on the links of the Conn belong to it too.
type Scope struct {
	IPv6                  bool
	FirstTable, LastTable int
	// MainMark is the mark of the feature's rules for the main table. Optional.
	MainMark uint32
}

// HasTable reports whether a routing table belongs to the scope.
func (s Scope) HasTable(table int) bool { return s.FirstTable <= table && table <= s.LastTable }

func addressFamily(v6 bool) uint8 {
	if v6 {
		return unix.AF_INET6
	}
	return unix.AF_INET
}
