package route

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// protoKernel is the protocol of routes that the kernel makes of addresses (RTPROT_KERNEL).
const protoKernel = 2

// List describes the main table, ordered by prefix, and the prefixes that an owner wants without a route of theirs. Of
// each family it lists most, and counts the others.
func (t *Table) List(most int) (out []model.TableRoute, more int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, family := range []func(func(netip.Prefix, *entry) bool){t.core.entries.AllSorted4(), t.core.entries.AllSorted6()} {
		n := 0
		for p, e := range family {
			f := e.used()
			switch {
			case f == nil && e.cands == nil:
				continue
			case n == most:
				more++
				continue
			}
			n++
			out = append(out, t.core.list(p, e, f))
		}
	}
	return out, more
}

// ByGateway returns the owner's routes in the kernel that have one gateway, by that gateway. Routes of an earlier agent
// that no owner has claimed are included.
func (t *Table) ByGateway(owner model.Owner) map[netip.Addr][]netip.Prefix {
	t.mu.Lock()
	defer t.mu.Unlock()
	out := map[netip.Addr][]netip.Prefix{}
	for p, e := range t.core.entries.All() {
		f := e.used()
		if f == nil || !f.ours || len(f.group.hops) != 1 || !f.stale && t.core.owners[e.owner].owner != owner {
			continue
		}
		if gw := f.group.hops[0].gw; gw.IsValid() {
			out[gw] = append(out[gw], p)
		}
	}
	return out
}

// used is the route of the main table that the kernel takes to the prefix: that of the least metric; nil: there is none.
func (e *entry) used() (best *fibEntry) {
	for f := e.fib; f != nil; f = f.next {
		if !f.local && f.tos == 0 && (best == nil || f.metric < best.metric) {
			best = f
		}
	}
	return best
}

func (c *core) list(p netip.Prefix, e *entry, f *fibEntry) model.TableRoute {
	out := model.TableRoute{Prefix: p}
	if f == nil {
		return out
	}
	out.Type, out.Connected = typeName(f.typ), f.proto == protoKernel
	if f.ours && e.owner != 0 {
		out.Owner = c.owners[e.owner].owner
	}
	for _, h := range f.group.hops {
		hop := model.NextHop{Addr: h.gw, OnLink: h.onlink}
		if l := c.links[h.dev]; l != nil {
			hop.Device = l.name
		}
		out.NextHops = append(out.NextHops, hop)
	}
	return out
}
