package controlplane

import (
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// latePeersTimeout is the time in which peers must send their routes if they were configured after the speaker's sync.
const latePeersTimeout = 30 * time.Second

// pruneStaleRoutes lets the FIB delete the previous agent's routes, unless the configuration is incomplete.
func (c *ControlPlane) pruneStaleRoutes() {
	if c.plan.markSynced() {
		c.cfg.FIB.InSync(model.OwnerBGP)
	}
}

// resumePruning schedules the pruning that an incomplete configuration has postponed.
func (c *ControlPlane) resumePruning() {
	if c.plan.takePostponedPruning() {
		time.AfterFunc(latePeersTimeout, c.pruneStaleRoutes)
	}
}

// markSynced records that all configured peers have sent their routes. It reports whether the previous agent's other
// routes are therefore stale. They are not if the configuration is incomplete, because peers may be missing (I4).
func (p *plan) markSynced() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.synced = true
	p.postponed = p.snap != nil && p.snap.BGP.Unknown
	if p.postponed {
		p.log.Warn("the BGP configuration or one of its passwords is missing: the previous agent's learned routes stay until it is read")
	}
	return !p.postponed
}

// takePostponedPruning returns true once, when the configuration has become complete after markSynced.
func (p *plan) takePostponedPruning() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.postponed || p.snap.BGP.Unknown {
		return false
	}
	p.postponed = false
	return true
}
