package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/serviceaddr"
	"github.com/causeway-net/causeway/ipam"
)

// This file finds addresses for Services, and records them in the slots of blocks. Calico's handle and attributes name
// one Service of a slot. In addition each Service has the attribute serviceaddr.AttrUser, with the value "HANDLE DIGEST".

// user is the record of one Service in a slot.
type user struct {
	handle string
	digest string // of the accepted request; empty if Calico or an earlier release allocated the slot
}

// usersOf returns the Services that have the slot's address.
func usersOf(s ipam.Slot) map[types.NamespacedName]user {
	if !strings.HasPrefix(s.Handle, handlePrefix) || s.Attrs[attrService] == "" {
		return nil
	}
	out := map[types.NamespacedName]user{{Namespace: s.Attrs[ipam.AttrNamespace], Name: s.Attrs[attrService]}: {handle: s.Handle}}
	for attr, value := range s.Attrs {
		if key, ok := strings.CutPrefix(attr, serviceaddr.AttrUser); ok {
			handle, digest, _ := strings.Cut(value, " ")
			out[parseKey(key)] = user{handle, digest}
		}
	}
	return out
}

func parseKey(key string) types.NamespacedName {
	namespace, name, _ := strings.Cut(key, "/")
	return types.NamespacedName{Namespace: namespace, Name: name}
}

func compareKeys(x, y types.NamespacedName) int { return strings.Compare(x.String(), y.String()) }

// withUsers returns a copy of the slot for these Services. users must not be empty.
func withUsers(s ipam.Slot, users map[types.NamespacedName]user) ipam.Slot {
	attrs := map[string]string{}
	maps.Copy(attrs, s.Attrs)
	maps.DeleteFunc(attrs, func(k, _ string) bool { return strings.HasPrefix(k, serviceaddr.AttrUser) })
	for key, u := range users {
		attrs[serviceaddr.AttrUser+key.String()] = u.handle + " " + u.digest
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(users)), compareKeys)
	attrs[attrService] = first.Name
	attrs[ipam.AttrNamespace] = first.Namespace
	attrs[ipam.AttrType] = string(corev1.ServiceTypeLoadBalancer)
	return ipam.Slot{Handle: users[first].handle, Attrs: attrs}
}

// held returns the addresses that the blocks record for the Service named key, or for an earlier one of that name.
func (a *assigner) held(key types.NamespacedName) map[netip.Addr]user {
	out := map[netip.Addr]user{}
	for _, e := range a.blockCache.ofService(key) {
		for addr, users := range e.users {
			if u, ok := users[key]; ok {
				out[addr] = u
			}
		}
	}
	return out
}

// record adds the Service to the users of the chosen address, or updates its digest.
func (a *assigner) record(ctx context.Context, svc *corev1.Service, c choice, digest string) error {
	users := map[types.NamespacedName]user{}
	maps.Copy(users, c.users())
	users[keyOf(svc)] = user{handleOf(svc), digest}
	if len(c.users()) > 0 {
		return a.setUsers(ctx, c, users)
	}
	s := withUsers(ipam.Slot{}, users)
	return a.allocator.allocate(ctx, c, loadBalancerAffinity, s.Handle, s.Attrs)
}

// release removes the Service from the users of addr. The address is free when its last user has left.
func (a *assigner) release(ctx context.Context, key types.NamespacedName, addr netip.Addr) error {
	c, ok := slotOf(a.blockCache.ofService(key), addr)
	if !ok {
		return nil
	}
	users := maps.Clone(c.users())
	delete(users, key)
	if err := a.setUsers(ctx, c, users); err != nil {
		return err
	}
	a.log.Info("released an address of a Service", "service", key.String(), "address", addr.String(), "block", c.cidr.String())
	return nil
}

// setUsers replaces the users of an allocated address.
func (a *assigner) setUsers(ctx context.Context, c choice, users map[types.NamespacedName]user) error {
	b := c.entry.block.Clone()
	i := b.Ordinal(c.addr)
	if len(users) == 0 {
		free(b, i, a.now(), a.allocator.cooldown())
	} else {
		b.Slots[i] = withUsers(b.Slots[i], users)
	}
	o, err := a.allocator.blocks.update(ctx, c.entry.obj, b)
	if err != nil {
		return err
	}
	a.blockCache.written(o)
	return nil
}

// slotOf returns addr as a choice if it is allocated to Services.
func slotOf(blocks []*entry, addr netip.Addr) (choice, bool) {
	for _, e := range blocks {
		if len(e.users[addr]) > 0 {
			return choice{e, e.cidr, addr}, true
		}
	}
	return choice{}, false
}

// users returns the Services that have the chosen address.
func (c choice) users() map[types.NamespacedName]user {
	if c.entry == nil {
		return nil
	}
	return c.entry.users[c.addr]
}

// find chooses an address for svc. The error is the reason why none is available.
func (a *assigner) find(svc *corev1.Service, w missingAddr, v *view) (choice, error) {
	blocks := a.blockCache.all()
	if w.addr.IsValid() {
		return a.join(svc, w, w.addr, blocks)
	}
	// As in MetalLB, Services with the same sharing key get one address if they can.
	for _, other := range a.services.claiming(claimSharing + serviceaddr.SharingKey(svc)) {
		for _, addr := range slices.SortedFunc(maps.Keys(a.held(keyOf(other))), netip.Addr.Compare) {
			if c, err := a.join(svc, w, addr, blocks); err == nil {
				return c, nil
			}
		}
	}
	undesirable := func(addr netip.Addr) bool {
		return resemblesSubnet(addr) || len(a.services.claiming(claimRequested+addr.String())) > 0
	}
	return choose(w.pools, v, blocks, a.now(), a.services.uses, undesirable)
}

// join returns addr as a choice if it is in one of w's pools, and is free or svc may share it.
func (a *assigner) join(svc *corev1.Service, w missingAddr, addr netip.Addr, blocks []*entry) (choice, error) {
	pool := containing(w.pools, addr)
	if pool == nil {
		return choice{}, errors.New("the address is in another pool")
	}
	c, err := locate(pool, addr, blocks)
	if err != nil {
		return choice{}, err
	}
	others := a.services.sharers(svc, addr)
	// The cache may not have the status of a recent assignment yet.
	for _, key := range slices.SortedFunc(maps.Keys(c.users()), compareKeys) {
		other := a.services.get(key)
		if other == nil || handleOf(other) != c.users()[key].handle {
			return choice{}, fmt.Errorf("address %s is in use by Service %s, which is being deleted", addr, key)
		}
		if key != keyOf(svc) {
			others = append(others, other)
		}
	}
	if err := serviceaddr.Join(svc, others); err != nil {
		return choice{}, fmt.Errorf("address %s is %w", addr, err)
	}
	return c, nil
}
