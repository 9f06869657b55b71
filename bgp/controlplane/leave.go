package controlplane

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Routers returns the established sessions with peers that are neither nodes nor pods, sorted by address.
func (c *ControlPlane) Routers() []model.Router { return c.speaker.Routers() }

// LeaveRouters moves the traffic of both directions from these sessions to the others. Their routes remain a fallback.
// Each call replaces the list. It may precede the first snapshot.
func (c *ControlPlane) LeaveRouters(addrs []netip.Addr) { c.plan.setLeft(addrs) }

func (p *plan) setLeft(addrs []netip.Addr) {
	addrs = slices.SortedFunc(slices.Values(addrs), netip.Addr.Compare)
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.Equal(p.left, addrs) {
		return
	}
	p.left = addrs
	p.update()
}
