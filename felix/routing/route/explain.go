package route

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Prefixes returns the prefixes that match q and have a candidate route from any owner.
func (t *Table) Prefixes(q model.RouteQuery) []netip.Prefix {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []netip.Prefix
	entries := t.core.entries.All()
	switch {
	case q.Prefix.IsValid() && q.Covering:
		entries = t.core.entries.Supernets(q.Prefix)
	case q.Prefix.IsValid():
		entries = t.core.entries.Subnets(q.Prefix)
	}
	for p, e := range entries {
		if e.cands != nil {
			out = append(out, p)
		}
	}
	return out
}

// Match returns the longest-prefix match for a in the main table. The route is nil if there is no match.
func (t *Table) Match(a netip.Addr) (netip.Prefix, *model.KernelRoute) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for p, e := range t.core.entries.Supernets(single(a)) {
		for f := e.fib; f != nil; f = f.next {
			if !f.local {
				return p, t.core.explain(p)
			}
		}
	}
	return netip.Prefix{}, nil
}

// Explain returns the kernel's route for a prefix, its owner, and the reason if the desired route is not installed. It
// returns nil if the prefix has neither a kernel route nor a candidate.
func (t *Table) Explain(p netip.Prefix) *model.KernelRoute {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.core.explain(p)
}

func (c *core) explain(p netip.Prefix) *model.KernelRoute {
	e, ok := c.entries.Get(p)
	if !ok {
		return nil
	}
	out := &model.KernelRoute{}
	chosen := e.choose()
	for f := e.fib; f != nil; f = f.next {
		// Prefer our own route to foreign routes for the same prefix, which have another metric.
		if f.ours && !f.local && (chosen == nil || f.metric == chosen.metric) || out.Route == "" {
			out.Route = c.describe(f)
		}
	}
	for k := e.cands; k != nil; k = k.next {
		owner := c.owners[k.owner].owner.String()
		if k != chosen {
			out.Others = append(out.Others, owner)
			continue
		}
		out.Owner = owner
		out.Installed = e.owner == k.owner && !e.queued
	}
	switch err := c.state(e); {
	case e.cands == nil && out.Route == "":
		return nil
	case e.cands == nil:
		out.Why = "the route is not Causeway's"
		for f := e.fib; f != nil; f = f.next {
			if f.local && f.proto == model.HostAddressProtocol {
				out.Why = "`causeway host-address` installed the route"
			}
			if f.stale {
				out.Why = "a previous agent installed the route; it is kept until all route sources have synced"
			}
		}
	case chosen == nil && e.cands.served:
		out.Why = "left out: this node serves the addresses of these Services itself"
	case chosen == nil && e.cands.shunned:
		out.Why = "left out: " + ErrLeftOut.Error()
		if g := c.shuns(p); g != nil {
			out.Why = "left out: " + LeftOut{p, g.addr, g.own, g.subnet}.String()
		}
	case err != nil:
		out.Why = err.Error()
	case !out.Installed:
		out.Why = "the route is queued for installation"
	}
	return out
}

// LearnedNextHops returns the next hops that BGP selected for a prefix. The value is true if the kernel's route uses
// the next hop, either directly or through the gateway or tunnel that it resolves to.
func (t *Table) LearnedNextHops(p netip.Prefix) map[model.NextHop]bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.core
	e, ok := c.entries.Get(p)
	if !ok {
		return nil
	}
	out := map[model.NextHop]bool{}
	for k := e.cands; k != nil; k = k.next {
		owner := &c.owners[k.owner]
		if owner.owner != model.OwnerBGP || k.set == nil {
			continue
		}
		for _, h := range k.original(nil) {
			n := c.hops[h]
			if owner.via != nil {
				n = c.hops[normalNextHops([]model.NextHop{owner.via(p, h)})[0]]
			}
			out[h] = n != nil && e.owner == k.owner && slices.ContainsFunc(n.answer, e.forwardsTo)
		}
	}
	return out
}

// forwardsTo reports whether our route in the kernel has that gateway and interface.
func (e *entry) forwardsTo(h hop) bool {
	for f := e.fib; f != nil; f = f.next {
		if f.ours && slices.ContainsFunc(f.group.hops, func(x hop) bool { return x.gw == h.gw && x.dev == h.dev }) {
			return true
		}
	}
	return false
}

// FirstVia returns the first prefix inside within whose route in the kernel is ours and uses the named interface. It
// returns the zero Prefix if there is none.
func (t *Table) FirstVia(within netip.Prefix, device string) netip.Prefix {
	t.mu.Lock()
	defer t.mu.Unlock()
	uses := func(h hop) bool { l := t.core.links[h.dev]; return l != nil && l.name == device }
	for p, e := range t.core.entries.Subnets(within) {
		for f := e.fib; f != nil; f = f.next {
			if f.ours && slices.ContainsFunc(f.group.hops, uses) {
				return p
			}
		}
	}
	return netip.Prefix{}
}
