package egress

import (
	"strings"

	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
)

const watched = drift.Link | drift.Address | drift.Sysctl | drift.Route | drift.Rule | drift.Neighbour

// concerns reports whether a change needs a read of the kernel. The changes that this package makes for a pod or a
// client do not (I8).
func (s *session) concerns(c drift.Change) bool {
	switch {
	case c.Kind == drift.Route:
		return s.routing.Damages(ipv4.scope(), c)
	case c.Kind == drift.Rule:
		return s.routing.Damages(ipv4.scope(), c) && (!c.OfPod() || s.needsGuard(c.Link))
	case c.Kind == drift.Lost, strings.HasPrefix(c.Link, model.EgressDevice):
		return true
	}
	// The links' rp_filter depends on that of "all", and src_valid_mark on that of any link of the host.
	return c.ReversePathOn && c.Link != "" && !c.OfPod()
}

// needsGuard reports whether a link belongs to a pod that is steered, or whose selection is unknown.
func (e *Egress) needsGuard(link string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, p := range e.in.pods {
		if p.HostInterface == link && (!p.known || len(p.rules) > 0) {
			return true
		}
	}
	return false
}
