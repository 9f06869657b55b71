package felix

import (
	"context"
	"net/netip"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/balancer"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/felix/routing/tunnel"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// Set applies a snapshot of the datastore.
func (d *Dataplane) Set(snap *model.Snapshot) {
	d.applying.Lock()
	defer d.applying.Unlock()
	d.received = snap
	d.apply()
}

// reapply applies the last snapshot again after the node's addresses or subnets changed.
func (d *Dataplane) reapply() {
	d.applying.Lock()
	defer d.applying.Unlock()
	if d.received != nil {
		d.apply()
	}
}

// apply passes the snapshot to each part. TestApplyOrder checks the order. d.applying must be held.
func (d *Dataplane) apply() {
	snap := d.links.Locate(d.received, d.cfg.Node)
	snap = d.links.Reserve(snap)
	snap = d.features.Complete(snap)
	d.applied.Store(snap)
	d.links.SetMTUPattern(snap.Felix.MTULinks)
	d.routes.SetResync(snap.Felix.RoutesResync)
	d.routes.SetMetric(model.OwnerBGP, snap.BGP.RoutePriority4, snap.BGP.RoutePriority6)
	d.routes.SetSource(d.links.Sources(snap.Felix))
	// Blocks, NAT and encryption come before the consumers, so that IPAM assigns no address of a new pool without them.
	d.workloads.Set(snap)
	d.features.Set(snap)
	d.overlay.Set(snap)
	for _, consume := range d.to.Snapshots {
		consume(snap)
	}
	// BGP has now reported which Service addresses are in use. The routes of the ranges depend on that.
	d.setServiceRanges(snap)
	// The first call selects the backend, which can be slow. The backend's first rules need the NAT from above.
	d.filter.Set(snap)
}

// setServiceRanges keeps packets for unused addresses of advertised Service ranges from looping back to the router.
func (d *Dataplane) setServiceRanges(snap *model.Snapshot) {
	var routes []model.Route
	var served []netip.Prefix
	if d.cfg.ServiceProxy {
		served = dataplane.ServedAggregates(snap)
	} else {
		routes = dataplane.ServiceRoutes(dataplane.Blackholed(snap))
	}
	if snap.Felix.ServiceLoop == model.ServiceLoopDisabled {
		routes = nil
	}
	d.routes.Replace(model.OwnerService, routes)
	d.routes.InSync(model.OwnerService)
	d.routes.Serve(served)
}

// Snapshot returns the last applied snapshot. Its Revision is 0 before the first.
func (d *Dataplane) Snapshot() *model.Snapshot { return d.applied.Load() }

// SetPolicy applies an update of policies, pods and sets.
func (d *Dataplane) SetPolicy(u *watch.PolicyUpdate) {
	d.policy.Publish(u)
	d.balancer.Changed()
}

// SetEgress applies an update of the pods' egress selections, and of the clients of this node's egress addresses.
func (d *Dataplane) SetEgress(u *model.EgressUpdate) { d.egress.Update(u) }

// Balancer returns the load balancer, which needs all Services.
func (d *Dataplane) Balancer() *balancer.Balancer { return d.balancer }

// ReferencesRead reports whether the objects that the policies select were read.
func (d *Dataplane) ReferencesRead() bool { return d.policy.ReferencesRead() }

// Attach programs a pod's policy and routes, and returns when they are in the kernel.
func (d *Dataplane) Attach(ctx context.Context, ep model.Endpoint) error {
	if err := d.workloads.Attach(ctx, ep); err != nil {
		return err
	}
	d.migrations.Attach(ep)
	for _, f := range features.All[features.Awaited](d.features.List()) {
		if err := f.Wait(ctx); err != nil {
			return err
		}
	}
	if d.to.Attached != nil {
		d.to.Attached(ep)
	}
	return nil
}

// Detach removes a pod's routes and policy. It does not wait for the kernel.
func (d *Dataplane) Detach(ctx context.Context, ep model.Endpoint) error {
	if d.migrations.Detach(ep.Key) {
		ep.Standby = true
	}
	return d.workloads.Detach(ctx, ep)
}

// Check returns an error unless the kernel routes the pod's addresses to its link.
func (d *Dataplane) Check(ctx context.Context, ep model.Endpoint) error {
	return d.workloads.Check(ctx, ep)
}

// Recovered replaces the endpoints of IPAM.Lost by their complete records, and removes those without one.
func (d *Dataplane) Recovered(eps []model.Endpoint) {
	d.workloads.Recovered(eps)
	d.migrations.Attach(eps...)
}

// PodMTU returns the MTU of new pods, in bytes.
func (d *Dataplane) PodMTU() int { return dataplane.PodMTU(d.Snapshot(), d.links.MTU()) }

// Subnet returns a local address with its prefix length. It returns the zero Prefix until the links were read.
func (d *Dataplane) Subnet(addr netip.Addr) (netip.Prefix, error) { return d.links.Subnet(addr) }

// SetTunnelAddresses sets the addresses that IPAM has assigned to this node's tunnels.
func (d *Dataplane) SetTunnelAddresses(addrs [model.AddressedTunnels]netip.Addr) {
	var ends [model.Tunnels]model.TunnelEnd
	for i, addr := range addrs {
		if addr.IsValid() {
			d.policy.Taken(addr)
		}
		if addr.IsValid() && i < model.Tunnels {
			ends[i] = tunnel.End(d.cfg.Node, model.Tunnel(i), addr)
		}
	}
	d.tunnels.SetAddrs([model.Tunnels]netip.Addr(addrs[:]))
	d.overlay.SetAddrs([model.Tunnels]netip.Addr(addrs[:]))
	d.wireguard.SetAddrs([2]netip.Addr(addrs[model.TunnelWireGuard4:]))
	if d.to.Node != nil {
		d.to.Node.SetTunnels(ends)
	}
}

// setMTU is called when the uplinks' MTU changes.
func (d *Dataplane) setMTU(uplink int) {
	d.overlay.SetMTU(uplink)
	for _, f := range features.All[features.Tunneled](d.features.List()) {
		f.SetMTU(uplink)
	}
}

// RotateKeys replaces this node's private WireGuard keys.
func (d *Dataplane) RotateKeys() error { return d.wireguard.Rotate() }

// setNodeAddresses is called when autodetection finds the node's addresses, and when they change.
func (d *Dataplane) setNodeAddresses(v4, v6 netip.Prefix) {
	if d.to.Node != nil {
		d.to.Node.SetAddresses(v4, v6)
	}
	d.reapply()
}

// workloadsChanged is called when a local pod, its labels or its annotations may have changed.
func (d *Dataplane) workloadsChanged() {
	if d.to.BGP == nil { // New is restoring the pods
		return
	}
	d.to.BGP.WorkloadsChanged()
	for _, f := range features.All[features.PerPod](d.features.List()) {
		f.PodsChanged()
	}
}
