package ipam

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// This file decides which persistent addresses an ADD gets. join.go writes them, and holders.go maintains them.

// maxNetworkName leaves 22 characters (132 bits) for the hash in a machine's handle.
const maxNetworkName = 100

// placedSlot is a slot with its address and block.
type placedSlot struct {
	Slot
	addr  netip.Addr
	block netip.Prefix
	owner string // the block's node, or ""
}

// plan is the work of one attempt to assign persistent addresses.
type plan struct {
	standby bool
	reuse   []placedSlot
	create  []want
	retire  []placedSlot // the pod requests other addresses
}

// assignPersistent gives a pod its owner's addresses. It waits up to Config.Patience for another holder to leave.
func (a *Allocator) assignPersistent(ctx context.Context, req model.AddressRequest) (model.Endpoint, error) {
	ep := newEndpoint(req)
	ep.Owner = req.Owner
	if err := a.checkNetwork(ep); err != nil {
		return model.Endpoint{}, err
	}
	// A standby has no network, and KubeVirt waits for the target pod's sidecars before it moves the guest.
	if req.MigrationTarget && req.PrivateGuest && len(req.Addresses) == 0 {
		return model.Endpoint{}, notPersistent("the guest does not use the pod's addresses, so a migration changes them")
	}
	var last error
	_, err := a.retryWhilePending(ctx, func() (*hold, error) {
		if a.stillHeld(ctx, last) {
			return nil, last
		}
		j := join{a: a, ep: ep, workload: WorkloadOf(ep)}
		defer j.finish()
		last = j.run(ctx, req)
		return nil, last
	})
	if err != nil {
		return model.Endpoint{}, fmt.Errorf("persistent addresses of %s: %w", WorkloadOf(ep), err)
	}
	ep, _ = a.Endpoint(req.Key)
	return ep, nil
}

// heldError is the error of an attempt that cannot succeed until the slot changes.
type heldError struct {
	error
	slot placedSlot
}

func (e heldError) Unwrap() error { return e.error }

// stillHeld reports whether last is a heldError whose slot is unchanged. It reads one block, whereas a new attempt
// lists all blocks during a takeover.
func (a *Allocator) stillHeld(ctx context.Context, last error) bool {
	var held heldError
	if !errors.As(last, &held) {
		return false
	}
	b, err := a.cfg.Store.Get(ctx, held.slot.block)
	return err == nil && held.slot.equal(b.Slots[b.Ordinal(held.slot.addr)])
}

// checkNetwork returns an error if the endpoint's handle could also be that of another workload or interface.
func (a *Allocator) checkNetwork(ep model.Endpoint) error {
	parsed, _ := parseHandle(WorkloadOf(ep).Handle())
	if parsed.Network != ep.Network || len(ep.Network) > maxNetworkName {
		return notPersistent("the network name %q has a part .vmi or .sts, or more than %d characters; rename the network", ep.Network, maxNetworkName)
	}
	for _, other := range a.Endpoints() {
		if other.Key.ContainerID == ep.Key.ContainerID && other.Network == ep.Network {
			return notPersistent("the pod's interface %s is on the same network", other.Key.IfName)
		}
	}
	return nil
}

// find returns the slots that have the handle or a claim on it, in the order of their addresses.
func (a *Allocator) find(ctx context.Context, handle string) ([]placedSlot, error) {
	var out []placedSlot
	for b, err := range a.cfg.Store.List(ctx, Query{Handle: handle}) {
		if err != nil {
			return nil, err
		}
		for i, s := range b.Slots {
			if s.IndexedHandle() == handle {
				out = append(out, placedSlot{s, b.Addr(i), b.CIDR, b.Node()})
			}
		}
	}
	slices.SortFunc(out, func(x, y placedSlot) int { return x.addr.Compare(y.addr) })
	return out, nil
}

// planFor compares a request with its workload's slots. The rules of pools apply to new addresses only.
func (a *Allocator) planFor(req model.AddressRequest, slots []placedSlot) (plan, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, err := a.node(); err != nil {
		return plan{}, err
	}
	choose := a.planStart
	if req.MigrationTarget {
		choose = a.planMigration
	}
	p, err := choose(req, slots)
	if err != nil || len(req.Addresses) > 0 { // the owner of a named address accepts its routes
		return p, err
	}
	for _, s := range p.reuse {
		if s.owner != a.cfg.Node && !a.hostRouted(s.addr, s.owner) {
			return plan{}, notPersistent(noHostRoute, s.addr)
		}
	}
	return p, nil
}

// planMigration shares the source's addresses, because a running guest cannot change them. a.mu is held.
func (a *Allocator) planMigration(req model.AddressRequest, slots []placedSlot) (plan, error) {
	p := plan{standby: true}
	held := false
	for _, s := range slots {
		switch {
		case a.runsElsewhere(s.Slot, req.Owner):
			p.reuse = append(p.reuse, s)
		case a.isRemote(s.Alternate) && s.Alternate[AttrVMIUID] == req.Owner.UID:
			// Promote writes each block separately, and the target needs the addresses of all.
			return plan{}, heldError{errNotPromoted(s), s}
		}
		held = held || s.Attrs[AttrVMIUID] == req.Owner.UID || s.Alternate[AttrVMIUID] == req.Owner.UID
	}
	switch {
	case len(p.reuse) > 0:
		return p, nil
	case held, len(req.Addresses) > 0: // planStart waits for the other holder, or gives the named addresses
		return a.planStart(req, slots)
	}
	return plan{}, notPersistent("the source pod has no persistent addresses of this machine; a restart of the machine assigns them")
}

// planStart is the plan of a workload's only pod. a.mu is held.
func (a *Allocator) planStart(req model.AddressRequest, slots []placedSlot) (p plan, err error) {
	for _, s := range slots {
		if err := a.checkHolders(s, req.Owner, false); err != nil {
			return p, err
		}
		requested, wanted := requestFor(req, s.addr.Is4())
		switch {
		case !wanted || hasFamily(p.reuse, s.addr.Is4()): // a block that was restored may have a second address
		case requested.IsValid() && requested != s.addr:
			p.retire = append(p.retire, s)
		case a.poolOf(s.addr) == nil: // the snapshot may be stale
			return p, releasePendingError{notPersistent("%s is in no IPPool; restore the pool, or wait for the controller to free the address", s.addr)}
		default:
			p.reuse = append(p.reuse, s)
		}
	}
	p.create, err = a.missing(req, p.reuse)
	return p, err
}

// requestFor returns the address of a family that req names, if any, and whether req includes the family.
func requestFor(req model.AddressRequest, is4 bool) (addr netip.Addr, wanted bool) {
	for _, addr := range req.Addresses {
		if addr.Unmap().Is4() == is4 {
			return addr.Unmap().WithZone(""), true
		}
	}
	skipped := is4 && req.SkipIPv4 || !is4 && req.SkipIPv6
	return netip.Addr{}, len(req.Addresses) == 0 && !skipped
}

func hasFamily(slots []placedSlot, is4 bool) bool {
	return slices.ContainsFunc(slots, func(s placedSlot) bool { return s.addr.Is4() == is4 })
}

// missing returns the addresses that req needs in addition to have. a.mu is held.
func (a *Allocator) missing(req model.AddressRequest, have []placedSlot) ([]want, error) {
	_, want4 := requestFor(req, true)
	_, want6 := requestFor(req, false)
	req.SkipIPv4 = !want4 || hasFamily(have, true)
	req.SkipIPv6 = !want6 || hasFamily(have, false)
	if req.SkipIPv4 && req.SkipIPv6 && len(have) > 0 {
		return nil, nil
	}
	req.Addresses = slices.DeleteFunc(slices.Clone(req.Addresses), func(addr netip.Addr) bool { return hasFamily(have, addr.Unmap().Is4()) })
	wants, err := a.wants(req)
	required := req.EachFamily || !req.SkipIPv4 && len(req.IPv4Pools) > 0 || !req.SkipIPv6 && len(req.IPv6Pools) > 0
	if errors.Is(err, ErrNoPool) && len(have) > 0 && !required {
		return nil, nil
	}
	for i := range wants {
		w := &wants[i]
		w.pools = slices.DeleteFunc(w.pools, func(name string) bool { return a.poolNamed(name).UsePodCIDR })
		if len(w.pools) > 0 || w.addr.IsValid() && !a.poolOf(w.addr).UsePodCIDR {
			continue
		}
		if len(have) > 0 && !required && !w.addr.IsValid() {
			return nil, nil
		}
		return nil, notPersistent("an address of a podCIDR cannot move to another node; use an IPPool without %s", model.AnnotationUsePodCIDR)
	}
	return wants, err
}

// runsElsewhere reports whether the slot's active holder is the owner's instance, on another node.
func (a *Allocator) runsElsewhere(s Slot, owner model.AddressOwner) bool {
	return a.isRemote(s.Attrs) && s.Attrs[AttrVMIName] != "" && s.Attrs[AttrVMIUID] == owner.UID
}

func (a *Allocator) isRemote(holder map[string]string) bool {
	return holder[AttrNode] != "" && holder[AttrNode] != a.cfg.Node
}

// checkHolders returns an error if a claim or another node's pod keeps a new local pod from holding the slot.
func (a *Allocator) checkHolders(s placedSlot, owner model.AddressOwner, standby bool) error {
	switch {
	case !s.Persistent():
		return errPending("node %s is allocating %s to another of its pods; if that node is down, delete its Node", s.Attrs[AttrNode], s.addr)
	case standby && a.isRemote(s.Alternate) && s.Alternate[AttrVMIUID] == owner.UID:
		return heldError{errEarlierMigration(s), s}
	case a.isRemote(s.Alternate):
		return heldError{errHeld(s.addr, s.Alternate), s}
	case a.isRemote(s.Attrs) && (!standby || !a.runsElsewhere(s.Slot, owner)):
		return heldError{errHeld(s.addr, s.Attrs), s}
	}
	return nil
}

func errHeld(addr netip.Addr, holder map[string]string) error {
	return errPending("Pod %s/%s on node %s still holds %s; delete that pod. If the node is down, power it off, then delete its Node or taint it node.kubernetes.io/out-of-service",
		holder[AttrNamespace], holder[AttrPod], holder[AttrNode], addr)
}

// errEarlierMigration names two remedies, because the alternate holder has the guest until Promote writes the slot.
func errEarlierMigration(s placedSlot) error {
	return errPending("Pod %s/%s on node %s still holds %s after an earlier migration; delete that pod only if it does not run the guest. Otherwise check that the node's agent reaches the API server",
		s.Alternate[AttrNamespace], s.Alternate[AttrPod], s.Alternate[AttrNode], s.addr)
}

func errNotPromoted(s placedSlot) error {
	return errPending("node %s has not recorded the machine's previous migration for %s yet; check that its agent reaches the API server",
		s.Alternate[AttrNode], s.addr)
}

// errPending returns an ErrAddressInUse that retryWhilePending retries.
func errPending(format string, args ...any) error {
	return releasePendingError{because(ErrAddressInUse, format, args...)}
}
