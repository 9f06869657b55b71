package balancer

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
)

// plan computes the nftables objects of one family incrementally (I8). It does no I/O.
type plan struct {
	declare func(group string, objects []owned.Object)

	view    *view
	link    tunnelLink
	dialect dialect
	reach   map[string]reachability // of this node and the peers that are members

	addresses map[netip.Addr]*address
	members   map[string]map[netip.Addr]bool // the addresses of each member
	layouts   map[netip.Addr]string
	changes   map[netip.Addr]*change // those within udpWindow

	dirty      map[netip.Addr]bool // their objects are outdated
	peersDirty bool
}

// change is the last change of an address's layout.
type change struct {
	at   time.Time
	sets int // the number of the sets of windows that have the address
}

// windows are the sets that have an address for some time after a change, the longest first.
var windows = []struct {
	set    string
	length time.Duration
}{{setChanged, udpWindow}, {setUnsure, resetDelay}}

func newPlan(declare func(string, []owned.Object)) *plan {
	return &plan{
		declare:   declare,
		addresses: map[netip.Addr]*address{},
		members:   map[string]map[netip.Addr]bool{},
		layouts:   map[netip.Addr]string{},
		changes:   map[netip.Addr]*change{},
		dirty:     map[netip.Addr]bool{},
	}
}

// setView reports whether the view or the link has changed. The caller must then set all addresses again.
func (p *plan) setView(v *view, link tunnelLink) bool {
	if reflect.DeepEqual(p.view, v) && reflect.DeepEqual(p.link, link) {
		return false
	}
	p.view = v
	p.link = link
	p.dialect = newDialect(v.family, link.index)
	p.peersDirty = true
	p.declare("fixed", p.dialect.fixedObjects(v, pick(v.family, link.strict, nil)))
	return true
}

// setAddress sets the Services of an address. It ignores an address of the other family.
func (p *plan) setAddress(addr netip.Addr, services []*model.Service, now time.Time) {
	if !p.view.has(addr) {
		return
	}
	previous := cmp.Or(p.addresses[addr], &address{})
	before := previous.members
	var after []string
	delete(p.addresses, addr)
	if len(services) > 0 && p.view.config.Contains(addr) {
		a := newAddress(p.view, addr, services)
		a.keepMembers(previous, p.view, now)
		p.addresses[addr] = a
		after = a.members
	}
	p.dirty[addr] = true
	for _, name := range before {
		delete(p.members[name], addr)
	}
	for _, name := range after {
		if p.members[name] == nil {
			p.members[name] = map[netip.Addr]bool{}
			p.peersDirty = true
		}
		p.members[name][addr] = true
	}
	for _, name := range before {
		if len(p.members[name]) == 0 {
			delete(p.members, name)
			p.peersDirty = true
		}
	}
}

// expireMembers removes the former members of the addresses whose windows have ended.
func (p *plan) expireMembers(now time.Time) {
	for addr, c := range p.changes {
		if now.Sub(c.at) >= udpWindow && p.addresses[addr] != nil {
			p.setAddress(addr, p.addresses[addr].services, now)
		}
	}
}

// targets returns the members to probe.
func (p *plan) targets() map[string]netip.Addr {
	out := make(map[string]netip.Addr, len(p.members))
	for name := range p.members {
		if addr, ok := p.view.peers[name]; ok {
			out[name] = addr
		}
	}
	return out
}

// setReach sets the results of the probes, and reports whether a member has become unreachable.
func (p *plan) setReach(reach map[string]reachability) (lost bool) {
	reach[p.view.self] = reachable
	for name, now := range reach {
		if p.reach[name] != now {
			maps.Copy(p.dirty, p.members[name])
			lost = lost || now == unreachable && p.reach[name] != unknown
		}
	}
	p.reach = reach
	return lost
}

// update declares the outdated objects. It returns the time at which it must be called again, or the zero Time.
func (p *plan) update(now time.Time) time.Time {
	if p.peersDirty {
		p.declare("peers", p.dialect.chains(peerChains(p.view, slices.Sorted(maps.Keys(p.targets())))...))
		p.peersDirty = false
	}
	for addr := range p.dirty {
		p.updateAddress(addr, now)
	}
	p.dirty = map[netip.Addr]bool{}
	var next time.Time
	for addr, c := range p.changes {
		end := p.updateWindows(addr, c, now)
		if next.IsZero() || !end.IsZero() && end.Before(next) {
			next = end
		}
	}
	return next
}

func (p *plan) updateAddress(addr netip.Addr, now time.Time) {
	a := p.addresses[addr]
	if a == nil {
		p.declare(addr.String(), nil)
		p.declare(windowsGroup(addr), nil)
		delete(p.layouts, addr)
		delete(p.changes, addr)
		return
	}
	rules := newAddressRules(a, p.view, p.dialect, p.reach)
	p.declare(addr.String(), rules.objects)
	if layout := owned.Digest(string(rules.layout)); p.layouts[addr] != layout {
		p.layouts[addr] = layout
		p.changes[addr] = &change{at: now}
	}
}

func windowsGroup(addr netip.Addr) string { return "windows " + addr.String() }

// updateWindows declares the open windows of an address, and returns when the next one ends.
func (p *plan) updateWindows(addr netip.Addr, c *change, now time.Time) (end time.Time) {
	open := 0
	for open < len(windows) && now.Sub(c.at) < windows[open].length {
		end = c.at.Add(windows[open].length)
		open++
	}
	if open == c.sets {
		return end
	}
	var elements []owned.Object
	for _, w := range windows[:open] {
		elements = append(elements, owned.Element(w.set, addr.String(), ""))
	}
	p.declare(windowsGroup(addr), elements)
	c.sets = open
	if open == 0 {
		delete(p.changes, addr)
	}
	return end
}
