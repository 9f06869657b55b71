package ipamtest

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// holders returns the live pods that have an address. m.mu is held.
func (m *Model) holders(addr netip.Addr) (out []Holder) {
	for h, ep := range m.live {
		if slices.Contains(ep.Addresses, addr) {
			out = append(out, h)
		}
	}
	return out
}

// assignedPersistent is Assigned for a request with an Owner. m.mu is held.
func (m *Model) assignedPersistent(h Holder, req model.AddressRequest, ep model.Endpoint) error {
	if ep.Owner != req.Owner || ep.Standby && !req.MigrationTarget || len(ep.Addresses) == 0 {
		return fmt.Errorf("%v got %+v for %+v", h, ep, req)
	}
	handle := ipam.WorkloadOf(ep).Handle()
	for addr, keeper := range m.kept {
		has := slices.Contains(ep.Addresses, addr)
		if has && keeper != handle || !has && keeper == handle && !ep.Standby {
			return fmt.Errorf("%s got %v, but %s belongs to %s", handle, ep.Addresses, addr, keeper)
		}
	}
	for _, addr := range ep.Addresses {
		if other, ok := m.owner[addr]; ok {
			return fmt.Errorf("I1: %s has two owners: %v and %v", addr, other, h)
		}
		for i, other := range m.holders(addr) {
			migrates := m.live[other].Owner == ep.Owner && (ep.Standby || m.live[other].Standby)
			if i > 0 || other.Node == h.Node || !migrates {
				return fmt.Errorf("I1: %s of %s has two holders: %v and %v", addr, handle, other, h)
			}
			if source := m.live[other].Addresses; ep.Standby && len(ep.Addresses) < len(source) {
				return fmt.Errorf("the target %v got %v, but its source has %v", h, ep.Addresses, source)
			}
		}
		m.kept[addr] = handle
	}
	m.live[h] = ep
	return nil
}

// settledPersistent requires one address per workload and family, held by exactly its live pods. m.mu is held.
func (m *Model) settledPersistent(blocks []*ipam.Block) error {
	found := map[string]netip.Addr{}
	key := func(handle string, addr netip.Addr) string { return fmt.Sprint(handle, addr.Is4()) }
	for _, b := range blocks {
		for i, s := range b.Slots {
			if s.IndexedHandle() == "" {
				continue
			}
			addr := b.Addr(i)
			if other, ok := found[key(s.Handle, addr)]; ok {
				return fmt.Errorf("%s has two addresses: %s and %s", s.Handle, other, addr)
			}
			found[key(s.Handle, addr)] = addr
			for _, h := range m.holders(addr) {
				if s.HolderOn(h.Node)[ipam.AttrContainer] != h.Key.ContainerID {
					return fmt.Errorf("%s: %v lacks the holder %v", addr, s, h)
				}
				s = s.WithoutHolder(h.Node)
			}
			if !s.Vacant() {
				return fmt.Errorf("leak: %s has a claim or a holder without a pod: %v", addr, s)
			}
		}
	}
	for addr, handle := range m.kept {
		if found[key(handle, addr)] != addr {
			return fmt.Errorf("%s has lost %s", handle, addr)
		}
	}
	return nil
}

// machines returns the live pods of virtual machines, and their nodes.
func (x *walk) machines() (eps []model.Endpoint, nodes []*node) {
	for _, n := range x.nodes {
		for _, ep := range n.alloc.Endpoints() {
			if ep.Owner.Kind == model.KindVirtualMachine && len(x.live(n, ep.Key)) > 0 {
				eps = append(eps, ep)
				nodes = append(nodes, n)
			}
		}
	}
	return eps, nodes
}

// persistentRequests returns two pods that compete for a workload, or the target of a migration.
func (x *walk) persistentRequests() []model.AddressRequest {
	reqs := []model.AddressRequest{x.request(), x.request()}
	name, kind := fmt.Sprint("w", x.rng.IntN(4)), x.rng.IntN(3)
	for i := range reqs {
		r := &reqs[i]
		r.Addresses = nil
		r.Owner = model.AddressOwner{Kind: model.KindVirtualMachine, Name: name, UID: r.Pod}
		if kind == 0 {
			r.Owner.Kind = model.KindStatefulSet
			r.Pod = name + "-0"
			r.Required = true
		}
	}
	if running, _ := x.machines(); kind == 1 && len(running) > 0 {
		reqs[0].Owner = running[x.rng.IntN(len(running))].Owner
		reqs[0].MigrationTarget = true
		return reqs[:1]
	}
	return reqs
}

// promote switches a machine to one of its pods.
func (x *walk) promote() {
	eps, nodes := x.machines()
	if len(eps) == 0 {
		return
	}
	i := x.rng.IntN(len(eps))
	ep, n := eps[i], nodes[i]
	_ = n.alloc.SetStandby(ep.Key, false) // the disk may fail
	if n.alloc.Promote(context.Background(), ep.Key) != nil {
		return
	}
	blocks, _ := ipam.Collect(n.client.Store.List(context.Background(), ipam.Query{Handle: ipam.WorkloadOf(ep).Handle()}))
	for _, b := range blocks {
		for _, addr := range ep.Addresses {
			if b.CIDR.Contains(addr) && b.Slots[b.Ordinal(addr)].Attrs[ipam.AttrNode] != n.name {
				x.t.Errorf("%s: after Promote %s is %v", n.name, addr, b.Slots[b.Ordinal(addr)])
			}
		}
	}
}

// collect plays the controller: it frees a share of the vacant addresses, and deletes the empty blocks without an owner
// whose cooldown has ended. No ADD may be running.
func (x *walk) collect(share float64) {
	store := x.nodes[0].client.Store
	blocks, _ := ipam.Collect(store.List(context.Background(), ipam.Query{}))
	slices.SortFunc(blocks, func(p, q *ipam.Block) int { return p.CIDR.Compare(q.CIDR) })
	for _, b := range blocks {
		free := b.Free()
		for i, s := range b.Slots {
			if s.Vacant() && x.rng.Float64() < share {
				b.Release(i, x.clock())
				x.model.mu.Lock()
				delete(x.model.kept, b.Addr(i))
				x.model.mu.Unlock()
			}
		}
		rests := func(s ipam.Slot) bool { return s.ReleasedAt.Add(x.snap.IPAM.Cooldown).After(x.clock()) }
		switch { // a later call repeats a failed write
		case b.Free() > free:
			_ = store.Update(context.Background(), b)
		case b.Affinity == "" && free == len(b.Slots) && !slices.ContainsFunc(b.Slots, rests):
			_ = store.Delete(context.Background(), b)
		}
	}
}
