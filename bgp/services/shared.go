package services

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// Services can share an address on different ports. A route attracts the packets of all ports, so only nodes that serve
// all these Services advertise the address. Two exceptions keep one Service from cutting off the others. A Service
// without endpoints is ignored. If no node serves all the Services, each is evaluated separately.

// localServices returns the Services of addr that have traffic policy Local and a ready endpoint on a node that may
// advertise. mu is held.
func (a *Announcer) localServices(addr netip.Addr) (out []*service) {
	for _, s := range a.sharers(addr) {
		if s.localAt(addr) && a.hasAdvertiser(s, addr) {
			out = append(out, s)
		}
	}
	return out
}

// hasAdvertiser reports whether s has a ready endpoint on a node that may advertise addr. mu is held.
func (a *Announcer) hasAdvertiser(s *service, addr netip.Addr) bool {
	return slices.ContainsFunc(s.Ready[family(addr)], func(node string) bool { return a.mayAdvertise(addr, node) })
}

// mayAdvertise reports whether the node of an endpoint may advertise addr. mu is held.
func (a *Announcer) mayAdvertise(addr netip.Addr, node string) bool {
	n := a.snap.Node(node)
	return node != "" && (n == nil || !excluded(n)) && a.selections[addr].selects(n)
}

// unservedOn returns the first of the Services that has no ready endpoint on node, or nil.
func unservedOn(services []*service, addr netip.Addr, node string) *service {
	for _, s := range services {
		if !s.ReadyOn(node, addr.Is6()) {
			return s
		}
	}
	return nil
}

// commonNode reports whether some node serves all the Services. services must not be empty. mu is held.
func (a *Announcer) commonNode(services []*service, addr netip.Addr) bool {
	return slices.ContainsFunc(services[0].Ready[family(addr)], func(node string) bool {
		return a.mayAdvertise(addr, node) && unservedOn(services, addr, node) == nil
	})
}

// blockedBy returns the Service that keeps node from advertising a shared address, or nil. mu is held.
func (a *Announcer) blockedBy(addr netip.Addr, node string) *service {
	if len(a.users[addr]) < 2 {
		return nil
	}
	local := a.localServices(addr)
	if s := unservedOn(local, addr, node); s != nil && a.commonNode(local, addr) {
		return s
	}
	return nil
}

// conflicts describes each shared address whose Services have no node in common. mu is held.
func (a *Announcer) conflicts() (out []string) {
	for addr := range a.shared {
		local := a.localServices(addr)
		if len(local) < 2 || a.commonNode(local, addr) {
			continue
		}
		var names []string
		for _, s := range local {
			names = append(names, s.ID.String())
		}
		out = append(out, fmt.Sprintf("%s share the address %s with traffic policy Local, and no node has endpoints of all of them, so some connections are lost; "+
			"run their pods on the same nodes or give each Service its own address", strings.Join(names, " and "), addr))
	}
	slices.Sort(out)
	return out
}

func compareID(s *service, id model.ServiceID) int {
	return cmp.Or(cmp.Compare(s.ID.Namespace, id.Namespace), cmp.Compare(s.ID.Name, id.Name))
}

// index replaces the decisions of s, and updates users for the addresses that it lost or gained. mu is held.
func (a *Announcer) index(s *service, decisions []Decision) {
	old := s.decisions
	s.decisions = decisions
	affected := slices.Concat(old, decisions)
	for _, d := range affected {
		if !d.Range.IsValid() {
			continue
		}
		a.touch(single(d.Addr))
		users := a.users[d.Addr]
		before := len(users)
		i, listed := slices.BinarySearchFunc(users, s.ID, compareID)
		switch has := slices.ContainsFunc(decisions, func(x Decision) bool { return x.Addr == d.Addr && x.Range.IsValid() }); {
		case has && !listed:
			users = slices.Insert(users, i, s)
		case !has && listed:
			users = slices.Delete(users, i, i+1)
		default:
			continue
		}
		if a.users[d.Addr] = users; len(users) == 0 {
			delete(a.users, d.Addr)
		}
		if a.shared[d.Addr] = struct{}{}; len(users) < 2 {
			delete(a.shared, d.Addr)
		}
		if before == 0 || len(users) == 0 {
			a.cfg.InUse(d.Addr, len(users) > 0)
		}
	}
	for _, d := range affected {
		a.updateSelection(d.Addr)
	}
}
