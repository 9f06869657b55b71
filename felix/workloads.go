package felix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/features/migration"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/model"
)

var errNoRoute = errors.New("no route")

// routeTable is the part of route.Table that workloads uses.
type routeTable interface {
	Update(model.Owner, model.RouteUpdate)
	Replace(model.Owner, []model.Route)
	InSync(model.Owner)
	Guard(own, others []netip.Addr)
	Wait(context.Context, ...netip.Prefix) error
}

// ruleset is packet filter state that must be programmed before a pod gets a route.
type ruleset interface {
	// Wait blocks until the desired rules are in the kernel, or returns why they cannot be written.
	Wait(context.Context) error
}

// enforcer is the part of enforce.Enforcer that workloads uses.
type enforcer interface {
	Restore(...model.Endpoint)
	// Recovering sets whether some restored endpoints still lack their identity. No rule changes meanwhile.
	Recovering(bool)
	// Attach blocks until the pod's policy is in the kernel. The pod's traffic is dropped until then.
	Attach(context.Context, model.Endpoint) error
	Detach(model.Endpoint)
	// SetBlocks sets this node's blocks, and their addresses that other nodes have borrowed. It does not block.
	SetBlocks(own []netip.Prefix, lent []netip.Addr)
}

// workloadsConfig holds the dependencies of workloads. All fields are required.
type workloadsConfig struct {
	Node   string
	Routes routeTable
	Rules  []ruleset
	Policy enforcer
	// Outside is called when the set of pod addresses outside this node's advertised blocks changes. BGP advertises
	// each of them as a host route.
	Outside func([]netip.Addr)
	// Preferences is called when the preferences of the host routes to persistent addresses change.
	Preferences func(map[netip.Addr]model.Preference)
	// NAT is called with the outgoing NAT of the first snapshot, and whenever that changes.
	NAT func(v4, v6 model.OutgoingNAT)
}

// workloads programs the routes and policy of this node's pods, and the routes of its blocks.
type workloads struct {
	cfg workloadsConfig

	mu          sync.Mutex     // guards the fields below; Routes, Outside and NAT are called under it to keep the order of changes
	own         []netip.Prefix // the node's blocks
	podCIDRs    []netip.Prefix // those that have a blackhole route
	advertised  []netip.Prefix // the blocks that are advertised as a whole
	endpoints   map[model.AttachmentKey]model.Endpoint
	migrating   map[model.AttachmentKey]migration.Route
	preferences map[netip.Addr]model.Preference // the last argument of Preferences
	lost        map[model.AttachmentKey]bool    // endpoints that wait for Recovered
	outside     []netip.Addr                    // sorted
	nat         *[2]model.OutgoingNAT           // nil before the first snapshot
}

// newWorkloads restores the pods that a previous agent attached. restored are the pods in the journal. lost are running
// pods that the journal lacks; they keep their routes and rules until Recovered.
func newWorkloads(cfg workloadsConfig, restored []model.Endpoint, lost ...model.Endpoint) *workloads {
	w := &workloads{cfg: cfg, endpoints: map[model.AttachmentKey]model.Endpoint{}, lost: map[model.AttachmentKey]bool{}}
	w.migrating = map[model.AttachmentKey]migration.Route{}
	for _, ep := range lost {
		w.lost[ep.Key] = true
	}
	cfg.Policy.Recovering(len(lost) > 0)
	restored = slices.Concat(restored, lost)
	var routes []model.Route
	for _, ep := range restored {
		w.endpoints[ep.Key] = ep
		routes = append(routes, dataplane.WorkloadRoutes(ep)...)
	}
	cfg.Routes.Replace(model.OwnerWorkload, routes)
	cfg.Routes.InSync(model.OwnerWorkload)
	cfg.Policy.Restore(restored...)
	return w
}

// Recovered replaces the lost endpoints of newWorkloads by their complete records. It removes a lost endpoint that has none.
func (w *workloads) Recovered(eps []model.Endpoint) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for key := range w.lost {
		old := w.endpoints[key]
		var routes []model.Route
		if i := slices.IndexFunc(eps, func(ep model.Endpoint) bool { return ep.Key == key }); i >= 0 {
			w.endpoints[key], routes = eps[i], dataplane.WorkloadRoutes(eps[i])
			w.cfg.Policy.Restore(eps[i])
		} else {
			delete(w.endpoints, key)
			w.cfg.Policy.Detach(old)
		}
		stale := slices.DeleteFunc(dataplane.Prefixes(dataplane.WorkloadRoutes(old)), func(p netip.Prefix) bool {
			return slices.Contains(dataplane.Prefixes(routes), p)
		})
		w.cfg.Routes.Update(model.OwnerWorkload, model.RouteUpdate{Set: routes, Delete: stale})
	}
	clear(w.lost)
	w.cfg.Policy.Recovering(false)
	if w.nat != nil { // there is a snapshot
		w.findOutside()
		w.publishPreferences()
	}
}

// findOutside is called with mu held.
func (w *workloads) findOutside() {
	var outside []netip.Addr
	for _, ep := range w.endpoints {
		outside = append(outside, w.hostRoutes(ep)...)
	}
	slices.SortFunc(outside, netip.Addr.Compare)
	w.setOutside(slices.Compact(outside))
}

// Set applies the snapshot's blocks and outgoing NAT.
func (w *workloads) Set(snap *model.Snapshot) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.own = dataplane.OwnBlocks(snap, w.cfg.Node)
	w.advertised = slices.DeleteFunc(slices.Clone(w.own), func(p netip.Prefix) bool { return !snap.InPool(p) })
	w.cfg.Routes.Guard(dataplane.Guarded(snap, w.cfg.Node))
	lent := dataplane.Lent(snap, w.cfg.Node)
	if snap.Node(w.cfg.Node) != nil { // without the Node, the speaker keeps advertising the last podCIDRs (I4)
		w.podCIDRs = snap.WithPodCIDRs(w.cfg.Node, nil)
	}
	w.cfg.Routes.Replace(model.OwnerBlock, dataplane.BlockRoutes(slices.Concat(w.podCIDRs, w.own), lent))
	w.cfg.Routes.InSync(model.OwnerBlock)
	w.cfg.Policy.SetBlocks(w.own, lent)
	w.findOutside()
	w.publishPreferences()
	nat := [2]model.OutgoingNAT{dataplane.OutgoingNAT(snap, false), dataplane.OutgoingNAT(snap, true)}
	if w.nat == nil || !nat[0].Equal(w.nat[0]) || !nat[1].Equal(w.nat[1]) {
		w.nat = &nat
		w.cfg.NAT(nat[0], nat[1])
	}
}

// Attach programs the pod's policy and then its routes, and returns when both are in the kernel.
func (w *workloads) Attach(ctx context.Context, ep model.Endpoint) error {
	w.mu.Lock()
	delete(w.lost, ep.Key) // a repeated ADD has the complete record
	ep.Standby = w.isStandby(ep)
	w.mu.Unlock()
	for _, r := range w.cfg.Rules {
		if err := r.Wait(ctx); err != nil {
			return err
		}
	}
	// The pod gets no route before its rules are programmed (I2).
	if err := w.cfg.Policy.Attach(ctx, ep); err != nil {
		return err
	}
	w.mu.Lock()
	ep.Standby = w.isStandby(ep)
	routes := dataplane.WorkloadRoutes(ep)
	w.endpoints[ep.Key] = ep
	w.cfg.Routes.Update(model.OwnerWorkload, model.RouteUpdate{Set: routes})
	outside := slices.Clone(w.outside)
	for _, a := range w.hostRoutes(ep) {
		if i, there := slices.BinarySearchFunc(outside, a, netip.Addr.Compare); !there {
			outside = slices.Insert(outside, i, a)
		}
	}
	w.setOutside(outside)
	if ep.Owner.Kind != "" {
		w.publishPreferences()
	}
	w.mu.Unlock()
	return w.cfg.Routes.Wait(ctx, dataplane.Prefixes(routes)...)
}

// Detach removes the pod's routes and policy. It does not wait, because the link is already deleted and the address's
// next pod replaces any remaining state.
func (w *workloads) Detach(_ context.Context, ep model.Endpoint) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	known, ok := w.endpoints[ep.Key]
	if !ok { // an Attach that failed
		w.cfg.Policy.Detach(ep)
		return nil
	}
	delete(w.endpoints, ep.Key)
	delete(w.lost, ep.Key)
	w.cfg.Routes.Update(model.OwnerWorkload, model.RouteUpdate{Delete: dataplane.Prefixes(dataplane.WorkloadRoutes(known))})
	w.setOutside(slices.DeleteFunc(slices.Clone(w.outside), func(a netip.Addr) bool { return slices.Contains(known.Addresses, a) }))
	if _, ok := w.migrating[ep.Key]; ok || known.Owner.Kind != "" {
		delete(w.migrating, ep.Key)
		w.publishPreferences()
	}
	known.Standby = ep.Standby // policy keeps the connections of a machine that has another pod
	w.cfg.Policy.Detach(known)
	return nil
}

// Check returns an error unless the kernel routes the pod's addresses to its link.
func (w *workloads) Check(_ context.Context, ep model.Endpoint) error {
	for _, r := range dataplane.WorkloadRoutes(ep) {
		got, err := netlink.RouteGetWithOptions(r.Prefix.Addr().AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
		if err != nil || len(got) == 0 {
			return fmt.Errorf("route %s: not in the kernel (%w)", r.Prefix, cmp.Or(err, errNoRoute))
		}
		link, err := netlink.LinkByIndex(got[0].LinkIndex)
		if err != nil {
			return fmt.Errorf("route %s: leads to interface %d: %w", r.Prefix, got[0].LinkIndex, err)
		}
		if name := link.Attrs().Name; name != ep.HostInterface || got[0].Dst == nil || got[0].Dst.String() != r.Prefix.String() {
			return fmt.Errorf("route %s: the kernel uses the route %v through %s instead of %s", r.Prefix, got[0].Dst, name, ep.HostInterface)
		}
	}
	return nil
}

// setOutside is called with mu held.
func (w *workloads) setOutside(now []netip.Addr) {
	if !slices.Equal(now, w.outside) {
		w.outside = now
		w.cfg.Outside(now)
	}
}
