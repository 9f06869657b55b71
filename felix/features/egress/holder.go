package egress

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// The probes end at the holder. This file finds the outages between the holder and the servers, from the clients' packets.

// maxRouteLookups bounds the work of one check during a scan.
const maxRouteLookups = 64

// traffic has the packet counters of a held address.
type traffic struct {
	syns, sent       uint64 // from the clients; sent includes syns
	replies, arrived uint64 // to the address; arrived includes replies and probes
}

// replyCheck detects an address that gets no replies. It does no I/O.
type replyCheck struct {
	last       traffic
	unanswered int // checks since the last reply in which a reply was expected
	idle       int // checks since the last of those
}

// next records the counters of one check, and reports whether replies are missing. UDP may be one-way, so it counts only
// if no probe arrives either. A probe alone proves nothing, because it can bypass the routers in a mesh.
func (c *replyCheck) next(now traffic) bool {
	switch {
	case now.replies != c.last.replies || c.idle >= recentChecks:
		c.unanswered, c.idle = 0, 0
	case now.syns > c.last.syns || now.sent > c.last.sent && now.arrived == c.last.arrived:
		c.unanswered, c.idle = c.unanswered+1, 0
	default:
		c.idle++
	}
	c.last = now
	return c.unanswered > lastingChecks // the first of these checks may just precede the reply
}

// checkHolder returns the warnings about the addresses that this node holds.
func (m *monitor) checkHolder(r *report) (warnings fault.List, err error) {
	var holds [2]bool
	for addr, a := range r.addresses {
		holds[familyOf(addr)] = holds[familyOf(addr)] || a.held
	}
	if holds == [2]bool{} {
		m.replies, m.routes = nil, nil
		return nil, nil
	}
	unrouted := map[family]string{}
	for _, f := range families {
		if !holds[f] {
			continue
		}
		addrs, failed := unroutedAddresses(f)
		if err = errors.Join(err, failed); len(addrs) > 0 {
			unrouted[f] = fmt.Sprintf("connections from this node's egress addresses fail, because it has no route to %s; add a route, or select other holders", plural.List(addrs, 3))
		}
	}
	for _, text := range m.routes.lasting(unrouted) {
		warnings.Add(faultNoRoute, fault.ThisNode, text)
	}
	silent, failed := m.withoutReplies(r)
	for _, addr := range silent {
		if unrouted[familyOf(addr)] == "" {
			warnings.Addf(faultNoReplies, "egress address "+addr.String(), "pods send from the egress address %s, and no server replies; check that the routers accept its route, and that the servers permit it", addr)
		}
	}
	return warnings, errors.Join(err, failed)
}

// unroutedAddresses returns the addresses to which recent packets needed a route, and which still have none.
func unroutedAddresses(f family) (out []string, err error) {
	recent, err := owned.Egress[f].Recent(setRouteChecks)
	for _, addr := range recent[:min(len(recent), maxRouteLookups)] {
		if _, err := netlink.RouteGet(addr.AsSlice()); noRoute(err) {
			out = append(out, addr.String())
		}
	}
	return out, err
}

// withoutReplies returns the addresses for which this node is the active holder, and whose replies are missing.
func (m *monitor) withoutReplies(r *report) (out []netip.Addr, err error) {
	counters := map[string][]uint64{}
	if err := readCounters("", func(chain string, packets uint64) { counters[chain] = append(counters[chain], packets) }); err != nil {
		return nil, err
	}
	checks := map[netip.Addr]replyCheck{}
	for addr, a := range r.addresses {
		request, hold := counters[addressChain(roleRequest, a.slot, addr)], counters[addressChain(roleHold, a.slot, addr)]
		if a.active != m.cfg.Node || len(request) != 2 || len(hold) != 2 {
			continue
		}
		c := m.replies[addr]
		if c.next(traffic{syns: request[0], sent: request[1], arrived: hold[0], replies: hold[1]}) {
			out = append(out, addr)
		}
		checks[addr] = c
	}
	m.replies = checks
	return out, nil
}
