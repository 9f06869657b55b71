package felix

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/internal/model"
)

// FIB is the route table as the BGP control plane uses it.
type FIB struct{ d *Dataplane }

// FIB returns the BGP control plane's view of the route table.
func (d *Dataplane) FIB() FIB { return FIB{d} }

// Update applies a change of the learned routes.
func (f FIB) Update(u model.RouteUpdate) {
	f.d.sources.Update(u)
	f.d.routes.Update(model.OwnerBGP, u)
}

// Replace replaces all routes of one owner.
func (f FIB) Replace(owner model.Owner, routes []model.Route) {
	if owner == model.OwnerBGP {
		f.d.sources.Replace(routes)
	}
	f.d.routes.Replace(owner, routes)
}

// InSync marks an owner's routes as complete, so that its stale routes can be removed.
func (f FIB) InSync(owner model.Owner) { f.d.routes.InSync(owner) }

// ByGateway returns the learned routes in the kernel that have a single next hop, by gateway.
func (f FIB) ByGateway() map[netip.Addr][]netip.Prefix { return f.d.routes.ByGateway(model.OwnerBGP) }

// NextHops returns the next hops of a learned route, and for each one whether the kernel uses it.
func (f FIB) NextHops(p netip.Prefix) map[model.NextHop]bool { return f.d.routes.LearnedNextHops(p) }

// HasLearned reports whether the kernel has any learned route.
func (f FIB) HasLearned() bool {
	return routeStatus(f.d.routes.Status()).ByOwner[model.OwnerBGP.String()] > 0
}

// Avoid removes the next hops through the given neighbours from all routes.
func (f FIB) Avoid(neighbours []netip.Addr) { f.d.routes.Avoid(neighbours) }

// GuardGateways sets the default gateways, whose addresses no learned route may divert.
func (f FIB) GuardGateways(addrs []netip.Addr) { f.d.routes.GuardGateways(addrs) }

// SetServiceAddress sets whether a Service uses an address of an advertised range.
func (f FIB) SetServiceAddress(addr netip.Addr, inUse bool) {
	f.d.routes.ServeAddress(addr, inUse && f.d.cfg.ServiceProxy)
}

// Host is the node's links and pods as the BGP control plane uses them.
type Host struct{ d *Dataplane }

// Host returns the BGP control plane's view of the links and pods.
func (d *Dataplane) Host() Host { return Host{d} }

// Networks reads the networks of the node's links, by link name.
func (h Host) Networks() (map[string][]netip.Prefix, error) { return h.d.links.Networks() }

// Addresses returns the addresses of the node's links, by link name.
func (h Host) Addresses() map[string][]netip.Addr { return h.d.links.Addresses() }

// LinkTo returns the link that has the address local and the subnet of neighbour, or "".
func (h Host) LinkTo(neighbour, local netip.Addr) (string, error) {
	return h.d.links.LinkTo(neighbour, local)
}

// Workloads returns the local pods whose labels are known, and reports whether those are all pods.
func (h Host) Workloads() ([]model.Workload, bool) { return h.d.policy.Workloads() }

// SetUnnumberedLinks sets the links on which BGP discovers its peers.
func (h Host) SetUnnumberedLinks(names []string) { h.d.links.SetRouted(names) }

// SetPeeringPods sets the pods that are BGP peers (address to link), and the node's peering addresses on their links.
func (h Host) SetPeeringPods(pods map[netip.Addr]string, local []model.LinkAddr) {
	h.d.sources.SetPods(pods)
	h.d.peering.SetAddresses(local)
}

// RouteProtocol is the protocol number of Causeway's routes in the kernel.
const RouteProtocol = route.DefaultProtocol
