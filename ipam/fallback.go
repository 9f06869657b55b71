package ipam

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// This file gives a pod ordinary addresses where persistent ones cannot work. The workload's slots stay as they are.

// notPersistentError is the reason why a pod gets ordinary addresses.
type notPersistentError struct{ error }

func notPersistent(format string, args ...any) error {
	return notPersistentError{fmt.Errorf(format, args...)}
}

// assignOwned serves a request that has an Owner.
func (a *Allocator) assignOwned(ctx context.Context, req model.AddressRequest) (model.Endpoint, error) {
	ep, err := a.assignPersistent(ctx, req)
	var reason notPersistentError
	switch {
	case err == nil:
		a.noteOtherPools(req, ep)
		return ep, nil
	case errors.As(err, &reason):
		req.Declined = reason.Error()
	case errors.As(err, new(heldError)) && a.stopsWaiting(req):
		req.Declined = err.Error()
	default:
		return model.Endpoint{}, err
	}
	return a.assignDeclined(ctx, req)
}

// maxHolderWait is how long a machine's new pod waits for the holder on another node. It exceeds the time in which a
// working node stops a force-deleted pod.
const maxHolderWait = 30 * time.Second

// stopsWaiting records that a pod's addresses are held, and reports whether the pod has waited for maxHolderWait.
func (a *Allocator) stopsWaiting(req model.AddressRequest) bool {
	if req.Required || req.MigrationTarget || len(req.Addresses) > 0 {
		return false
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.cfg.Now()
	maps.DeleteFunc(a.heldSince, func(_ string, since time.Time) bool { return now.Sub(since) > time.Hour })
	pod := req.Namespace + "/" + req.Pod
	if a.heldSince[pod].IsZero() {
		a.heldSince[pod] = now
	}
	return now.Sub(a.heldSince[pod]) >= maxHolderWait
}

// assignDeclined gives ordinary addresses to a pod that has requested persistent ones, and records the reason.
func (a *Allocator) assignDeclined(ctx context.Context, req model.AddressRequest) (model.Endpoint, error) {
	// A named address is that of the guest too, or else the request fails.
	if req.MigrationTarget && !req.PrivateGuest && len(req.Addresses) == 0 {
		return model.Endpoint{}, fmt.Errorf("%w: %s. To migrate anyway, annotate the VirtualMachineInstance with %s=false, "+
			"start a new migration, and then restart the guest's DHCP client", ErrRenumbers, req.Declined, model.AnnotationPersistentAddresses)
	}
	ep, err := a.assignOrdinary(ctx, req)
	if err != nil {
		return ep, err
	}
	kind := "Warning"
	if req.NoGuest || req.MigrationTarget && req.PrivateGuest {
		kind = "Normal"
	}
	a.log.Info("the pod's addresses are not persistent", "pod", req.Namespace+"/"+req.Pod, "reason", req.Declined)
	a.podEvent(req, kind, "AddressNotPersistent", fmt.Sprintf("the addresses %v end with this pod: %s", ep.Addresses, req.Declined))
	return ep, nil
}

// noteOtherPools records an event for each reused address that is not in the pools that the request names.
func (a *Allocator) noteOtherPools(req model.AddressRequest, ep model.Endpoint) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, addr := range ep.Addresses {
		names := req.IPv6Pools
		if addr.Is4() {
			names = req.IPv4Pools
		}
		p := a.poolOf(addr)
		if len(names) == 0 || p == nil || slices.Contains(names, p.Name) || slices.Contains(names, p.CIDR.String()) {
			continue
		}
		a.podEvent(req, "Warning", "AddressKept", fmt.Sprintf("the pod requests the pools %v, but keeps its persistent address %s of pool %s; "+
			"to change it, stop the workload and run kubectl causeway ipam release %[2]s", names, addr, p.Name))
	}
}

// hostRouted reports whether a pod on this node is reachable at an address outside the node's blocks. owner is the node
// of the address's block, or "". a.mu is held.
func (a *Allocator) hostRouted(addr netip.Addr, owner string) bool {
	return a.cfg.HostRouted == nil || a.cfg.HostRouted(a.snap, a.cfg.Node, addr, owner != "")
}

// noHostRoute describes the settings under which hostRouted is false.
const noHostRoute = "this node advertises no host route for %s, because of disableBGPExport, a BGPFilter or a missing BGP peer; " +
	"allow host routes, or if another program distributes them, annotate the IPPool with " + model.AnnotationExternalHostRoutes + "=true"

// checkNewAddress returns an error if an acquired address must not become a workload's persistent one.
func (a *Allocator) checkNewAddress(ctx context.Context, w Workload, addr netip.Addr) error {
	a.mu.Lock()
	p := a.poolOf(addr)
	routed := a.hostRouted(addr, a.cfg.Node)
	a.mu.Unlock()
	switch {
	case p == nil:
		return errPending("the pool of %s was removed during the request", addr)
	case !routed:
		return notPersistent("an address could not move to another node: "+noHostRoute, addr)
	}
	return a.checkVacancies(ctx, w, p)
}

// unrouted returns a problem for each local pod whose persistent address other nodes cannot reach. a.mu is held.
func (a *Allocator) unrouted() (out []model.Problem) {
	for _, ep := range a.state.list(func(ep model.Endpoint) bool { return ep.Owner.Kind != "" && !ep.Standby }) {
		for i, cidr := range a.state.endpoints[ep.Key].blocks {
			b := a.blocks[cidr]
			if b == nil || b.Node() == a.cfg.Node || a.hostRouted(ep.Addresses[i], b.Node()) {
				continue
			}
			out = append(out, model.Problem{
				Object:  model.Object{Kind: "Pod", Namespace: ep.Namespace, Name: ep.Pod},
				Message: fmt.Sprintf("may be unreachable: "+noHostRoute+". After a restart the workload gets a reachable address", ep.Addresses[i]),
			})
		}
	}
	return out
}
