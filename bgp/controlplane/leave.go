package controlplane

import (
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// detourDelay is the time between the two steps of leaving a router, and of returning to it.
const detourDelay = 2 * time.Second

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
	if !p.applied { // the previous agent has left these routers
		p.wasLeft = addrs
		return
	}
	p.update()
	time.AfterFunc(detourDelay, func() { p.settleLeft(addrs) })
}

// settleLeft takes the second step, unless the list has changed again.
func (p *plan) settleLeft(addrs []netip.Addr) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if slices.Equal(p.left, addrs) {
		p.wasLeft = addrs
		p.update()
	}
}
