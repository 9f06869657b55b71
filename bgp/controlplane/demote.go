package controlplane

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// pollBalancer demotes the balanced routes while the node's balancer has failed, because the node then drops their
// connections. A withdrawal would cause an outage if the balancers of all nodes have failed.
func (c *ControlPlane) pollBalancer() {
	failed := c.cfg.Balancer != nil && c.cfg.Balancer.Failed()
	if c.demoted.Swap(failed) != failed {
		c.cfg.Log.Info("the preference of the balanced routes changed", "demoted", failed)
		c.plan.servicesChanged()
	}
}

// demote adds GRACEFUL_SHUTDOWN to the routes within the balanced ranges. It skips wider routes, which also have
// Services whose connections cannot move, and the host routes of the policy Local, which kube-proxy serves.
func demote(adverts []bgp.Advert, balanced []netip.Prefix) []bgp.Advert {
	shutdown := model.RouteAttributes{Communities: []string{bgp.GracefulShutdown}}
	out := slices.Clone(adverts)
	for i, a := range out {
		covers := func(p netip.Prefix) bool { return p.Bits() <= a.Prefix.Bits() && p.Overlaps(a.Prefix) }
		local := a.LocalOnly && a.Prefix.IsSingleIP()
		if !local && slices.ContainsFunc(balanced, covers) {
			out[i].Communities = shutdown.Merge(model.RouteAttributes{Communities: a.Communities}).Communities
		}
	}
	return out
}
