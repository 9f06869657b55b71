package controlplane

import (
	"context"
	"maps"
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// SetMigrating sets the host routes of migrating virtual machines. The caller must not change the map afterwards.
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
