package controlplane

import (
	"context"
	"maps"
	"net/netip"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// HostRouted is bgp.HostRouted.
func HostRouted(snap *model.Snapshot, node string, addr netip.Addr, owned bool) bool {
	return bgp.HostRouted(snap, node, addr, owned)
}

// SetMigrating sets the preferences of the host routes to persistent addresses. The caller must not change the map afterwards.
func (c *ControlPlane) SetMigrating(routes map[netip.Addr]model.Preference) {
	c.plan.mu.Lock()
	defer c.plan.mu.Unlock()
	if !maps.Equal(routes, c.plan.migrating) {
		c.plan.migrating = routes
		c.plan.update()
	}
}

// HasTargetRoute reports whether this node has received the route of a migration's target.
func (c *ControlPlane) HasTargetRoute(ctx context.Context, addr netip.Addr) bool {
	found, err := c.speaker.HasTargetRoute(ctx, addr)
	return err == nil && found
}
