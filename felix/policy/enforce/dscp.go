package enforce

import (
	"net/netip"

	"github.com/causeway-net/causeway/internal/model"
)

// DSCP returns the code points of the attached pods and of this node's host endpoints, by source address. If host
// endpoints share an address, the highest value applies. known has the same meaning as for Limits.
func (e *Enforcer) DSCP() (values map[netip.Addr]uint8, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	values = map[netip.Addr]uint8{}
	add := func(addrs []netip.Addr, dscp model.DSCP) {
		for _, a := range addrs {
			values[a] = max(values[a], dscp.Value)
		}
	}
	for _, host := range e.pods.hosts {
		if host.Limits.DSCP.Set {
			add(host.Addresses, host.Limits.DSCP)
		}
	}
	for _, x := range e.pods.byID {
		for i := range x.attached {
			if x.object != nil && x.object.Limits.DSCP.Set && x.matches(&x.attached[i]) {
				add(x.attached[i].Addresses, x.object.Limits.DSCP)
			}
		}
	}
	return values, e.annotationsKnown()
}

// annotationsKnown reports whether the endpoints come from the datastore, and are complete. e.mu must be held.
func (e *Enforcer) annotationsKnown() bool {
	return e.gate.inputs.policies && !e.pods.recalled && !e.gate.inputs.recovering
}
