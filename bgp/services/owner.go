package services

import (
	"fmt"
	"net/netip"
	"slices"
)

// A cluster IP or a load balancer IP is allocated to its Service, but any Service can list it in .spec.externalIPs. Such
// a Service of another namespace is a guest of the address. A guest never sets the attributes of the route. It has no
// effect at all if the owner's namespace decides on a host route for the address.

// owns reports whether addr is allocated to the Service.
func (s *service) owns(addr netip.Addr) bool {
	return slices.Contains(s.ClusterIPs, addr) || slices.Contains(s.LoadBalancerIPs, addr)
}

// ownerAbove returns the owner of addr if s is a guest of it, and otherwise nil. mu is held.
func (a *Announcer) ownerAbove(s *service, addr netip.Addr) (owner *service) {
	for _, other := range a.users[addr] {
		if !other.owns(addr) {
			continue
		}
		if other.ID.Namespace == s.ID.Namespace {
			return nil
		}
		owner = other
	}
	return owner
}

// withoutGuests returns the Services of addr that are not its guests, sorted by ID. mu is held.
func (a *Announcer) withoutGuests(addr netip.Addr) []*service {
	users := a.users[addr]
	if len(users) < 2 {
		return users
	}
	owners := map[string]bool{}
	for _, s := range users {
		if s.owns(addr) {
			owners[s.ID.Namespace] = true
		}
	}
	if len(owners) == 0 {
		return users
	}
	return slices.DeleteFunc(slices.Clone(users), func(s *service) bool { return !owners[s.ID.Namespace] })
}

// overruledBy returns the owner of addr if s is a guest without effect on the route, and otherwise nil. mu is held.
func (a *Announcer) overruledBy(s *service, addr netip.Addr) *service {
	owner := a.ownerAbove(s, addr)
	if owner == nil {
		return nil
	}
	hostRoute := func(d Decision) bool { return d.Addr == addr && d.Range.IsValid() && !d.ByRange }
	for _, other := range a.users[addr] {
		if slices.ContainsFunc(other.decisions, hostRoute) && a.ownerAbove(other, addr) == nil {
			return owner
		}
	}
	return nil
}

// sharers returns the Services that decide which nodes advertise addr. mu is held.
func (a *Announcer) sharers(addr netip.Addr) []*service {
	users := a.users[addr]
	if !slices.ContainsFunc(users, func(s *service) bool { return s.owns(addr) }) {
		return users
	}
	return slices.DeleteFunc(slices.Clone(users), func(s *service) bool { return a.overruledBy(s, addr) != nil })
}

const ownedElsewhere = "the address belongs to %s, whose namespace alone decides on its route"

// guests describes each Service that lists an address of another namespace. mu is held.
func (a *Announcer) guests() (out []string) {
	for addr := range a.shared {
		for _, s := range a.users[addr] {
			if owner := a.ownerAbove(s, addr); owner != nil {
				out = append(out, fmt.Sprintf("%s has %s in .spec.externalIPs, which belongs to %s; it cannot withdraw or change that route, "+
					"but the service proxy may send it the owner's connections; give it its own address", s.ID, addr, owner.ID))
			}
		}
	}
	slices.Sort(out)
	return out
}
