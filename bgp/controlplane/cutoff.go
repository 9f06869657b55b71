package controlplane

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// maxRouteWait is the number of polls for which a returning node waits for its first route.
const maxRouteWait = 3

// cutOff withholds the Service routes of a balancing node that has lost all its sessions and routes. FRR sends routes a
// second after a session's start. Until then the node could neither forward a client's packets nor reply. A graceful
// restart keeps the routes, and so withholds nothing.
type cutOff struct {
	enabled atomic.Bool // the balancer is enabled
	active  atomic.Bool

	// These fields belong to the caller of update.
	hadRoutes bool
	waited    int
}

// update takes the result of one poll, and reports whether active has changed.
func (c *cutOff) update(hasSession, hasRoutes bool) bool {
	switch {
	case !c.enabled.Load():
		c.hadRoutes = false
		return c.active.Swap(false)
	case hasRoutes:
		c.hadRoutes = true
		c.waited = 0
		return c.active.Swap(false)
	case !hasSession:
		c.waited = 0
		return c.hadRoutes && !c.active.Swap(true)
	}
	c.waited++
	if c.waited <= maxRouteWait {
		return false
	}
	c.hadRoutes = false
	return c.active.Swap(false)
}

// setCutOff follows the balancer, which an invalid BGPConfiguration does not disable (I4).
func (c *ControlPlane) setCutOff(config *model.BGPConfig) {
	switch {
	case config.Balancer.Enabled():
		c.cutOff.enabled.Store(true)
		c.cutOffTask.Start()
	case !config.Unknown:
		c.cutOff.enabled.Store(false)
	}
}

// serviceAdverts returns the Service routes that the node advertises now.
func (c *ControlPlane) serviceAdverts() []bgp.Advert {
	if c.cutOff.active.Load() {
		return nil
	}
	if c.demoted.Load() {
		return demote(c.services.Adverts(), c.snapshot().BGP.Balancer.Ranges)
	}
	return c.services.Adverts()
}

// watchCutOff polls the sessions, the routes and the balancer until ctx is cancelled. It starts when the balancer is
// first enabled.
func (c *ControlPlane) watchCutOff(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(sessionPoll):
		}
		c.pollBalancer()
		if c.cutOff.update(len(c.speaker.Established()) > 0, c.cfg.FIB.HasLearned()) {
			c.cfg.Log.Info("the wait of the Service routes for a learned route changed", "waiting", c.cutOff.active.Load())
			c.plan.servicesChanged()
		}
	}
}
