package route

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// protoKernel is RTPROT_KERNEL, the protocol of the connected routes that the kernel creates for addresses.
const protoKernel = 2

// List returns the routes of the main table, sorted by prefix. It includes prefixes that have a candidate but no kernel
// route. It returns at most limit entries per family, and more is the number of omitted entries.
func (t *Table) List(limit int) (out []model.TableRoute, more int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, family := range []func(func(netip.Prefix, *entry) bool){t.core.entries.AllSorted4(), t.core.entries.AllSorted6()} {
		n := 0
		for p, e := range family {
			f := e.used()
			switch {
			case f == nil && e.cands == nil:
				continue
			case n == limit:
				more++
				continue
			}
			n++
			out = append(out, t.core.list(p, e, f))
		}
	}
	return out, more
}

// ByGateway returns the prefixes of the owner's installed routes, grouped by gateway. It skips multipath routes. It
// includes routes of a previous agent that no owner has claimed yet.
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

// used returns the prefix's route with the lowest metric in the main table, or nil if there is none.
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
