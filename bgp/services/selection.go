package services

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// nodeSelector is the annotation advertise-from of a Service or an IPPool. A nil nodeSelector selects all nodes.
type nodeSelector struct {
	object model.Object
	parsed *selector.Selector // nil if the annotation is invalid
}

func newNodeSelector(object model.Object, text string) *nodeSelector {
	if text == "" {
		return nil
	}
	parsed, err := selector.Parse(text)
	if err != nil { // model.InvalidSelector; the datastore reports the cause
		return &nodeSelector{object: object}
	}
	return &nodeSelector{object: object, parsed: parsed}
}

// selects reports whether the selector matches the node. An unknown node, which is nil, matches no annotation.
func (s *nodeSelector) selects(n *model.Node) bool {
	return s == nil || s.parsed != nil && n != nil && s.parsed.Matches(n.Labels)
}

// rejection describes why the selector does not select a node.
func (s *nodeSelector) rejection() string {
	if s.parsed == nil {
		return fmt.Sprintf("the annotation advertise-from of %s is invalid", s.object)
	}
	return fmt.Sprintf("the annotation advertise-from of %s does not select the node: %s", s.object, s.parsed)
}

// selection holds the selectors that apply to one address. A nil selection selects all nodes.
//
// A node must match the pool's selector, and the selectors of all Services of one namespace. So a Service can neither
// widen its pool's selection nor narrow that of another namespace. Guests do not count.
type selection struct {
	pool       *nodeSelector
	namespaces [][]*nodeSelector

	checked  bool // problems is up to date
	problems []model.Problem
}

// rejectedBy returns a selector that keeps the node from advertising the address, or nil.
func (s *selection) rejectedBy(n *model.Node) (by *nodeSelector) {
	if s == nil {
		return nil
	}
	if !s.pool.selects(n) {
		return s.pool
	}
	for _, selectors := range s.namespaces {
		i := slices.IndexFunc(selectors, func(x *nodeSelector) bool { return !x.selects(n) })
		if i < 0 {
			return nil
		}
		by = selectors[i]
	}
	return by
}

func (s *selection) selects(n *model.Node) bool { return s.rejectedBy(n) == nil }

// updateSelection rebuilds the selection of addr after one of its Services has changed. mu is held.
func (a *Announcer) updateSelection(addr netip.Addr) {
	delete(a.selections, addr)
	pool := a.poolOf(single(addr)).nodes
	hasSelector := func(s *service) bool { return pool != nil || s.nodes != nil }
	if !slices.ContainsFunc(a.users[addr], hasSelector) {
		return
	}
	users := a.withoutGuests(addr)
	if !slices.ContainsFunc(users, hasSelector) {
		return
	}
	var namespaces [][]*nodeSelector
	for i, s := range users {
		if i == 0 || s.ID.Namespace != users[i-1].ID.Namespace {
			namespaces = append(namespaces, nil)
		}
		if last := len(namespaces) - 1; s.nodes != nil {
			namespaces[last] = append(namespaces[last], s.nodes)
		}
	}
	a.selections[addr] = &selection{pool: pool, namespaces: namespaces}
}

// decide is Decide, but an address gets a host route if fewer nodes may advertise it than its range. Routers prefer that
// route. The caller checks whether the node is selected. mu is held.
func (a *Announcer) decide(s *service, node string) []Decision {
	decisions := Decide(&a.ranges, &s.Service, node)
	for i := range decisions {
		d := &decisions[i]
		if !d.ByRange || s.nodes == nil && a.poolOf(single(d.Addr)).nodes == a.poolOf(d.Range).nodes {
			continue
		}
		d.Announced, d.ByRange = true, false
		d.Why = "the node is selected for the address (advertise-from)"
		if len(s.Ready[family(d.Addr)]) == 0 {
			d.Why += noEndpoints
		}
	}
	return decisions
}

// withSelection adjusts a decision for a node that is not selected. mu is held.
func (a *Announcer) withSelection(d Decision, n *model.Node) Decision {
	by := a.selections[d.Addr].rejectedBy(n)
	if pool := a.poolOf(d.Range).nodes; !pool.selects(n) {
		by = pool
	}
	if by == nil || !d.Range.IsValid() {
		return d
	}
	d.Announced, d.ByRange = false, false
	d.Why = by.rejection()
	if covering := a.coveringRange(d.Addr); covering.IsValid() && a.poolOf(covering).nodes.selects(n) {
		d.Why += fmt.Sprintf("; routers without the host route use the range %s", covering)
	}
	return d
}

// coveringRange returns the widest aggregate that is more than addr and contains it, or the zero Prefix. mu is held.
func (a *Announcer) coveringRange(addr netip.Addr) netip.Prefix {
	for _, p := range a.aggregates {
		if p.Contains(addr) && !p.IsSingleIP() {
			return p
		}
	}
	return netip.Prefix{}
}

// relabel marks the addresses that the nodes' changes since the old snapshot affect. Selectors are evaluated only for
// the changed nodes (I8). mu is held.
func (a *Announcer) relabel(old *model.Snapshot) {
	if len(a.pools) > 0 {
		a.touch(a.aggregates...)
	}
	if len(a.selections) == 0 {
		return
	}
	changed := slices.Concat(relabelled(old, a.snap), relabelled(a.snap, old))
	if len(changed) == 0 {
		return
	}
	here := slices.ContainsFunc(changed, func(n *model.Node) bool { return n.Name == a.cfg.Node })
	for addr, s := range a.selections {
		if slices.ContainsFunc(changed, s.selects) {
			s.checked = false
		}
		if here {
			a.touch(single(addr))
		}
	}
}

// relabelled returns the nodes of snap that other lacks, or has with different labels.
func relabelled(snap, other *model.Snapshot) (out []*model.Node) {
	for i := range snap.Nodes {
		n := &snap.Nodes[i]
		if o := other.Node(n.Name); o == nil || !maps.Equal(n.Labels, o.Labels) {
			out = append(out, n)
		}
	}
	return out
}
