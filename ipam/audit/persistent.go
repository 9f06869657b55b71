package audit

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/ipam"
)

// Duplicate reports whether the endpoints that have one address violate I1. The two pods of a migrating virtual machine
// do not, unless both have a route.
func Duplicate(eps []model.Endpoint) bool {
	if len(eps) != 2 {
		return len(eps) > 2
	}
	a, b := eps[0], eps[1]
	oneMachine := a.Owner.Kind == model.KindVirtualMachine && ipam.WorkloadOf(a) == ipam.WorkloadOf(b)
	return !oneMachine || !a.Standby && !b.Standby
}

// checkPersistent compares the holders of a persistent address with the pods that use it. It need not have any.
func (in *Input) checkPersistent(a netip.Addr, s ipam.Slot, users []holder) (out []Finding) {
	owner, _ := s.Workload()
	var recorded []holder
	for _, attrs := range []map[string]string{s.Attrs, s.Alternate} {
		if node := attrs[ipam.AttrNode]; node != "" {
			recorded = append(recorded, holder{node: node, pod: attrs[ipam.AttrNamespace] + "/" + attrs[ipam.AttrPod]})
		}
	}
	for _, h := range users {
		if !slices.ContainsFunc(recorded, h.samePod) {
			out = append(out, Finding{Unrecorded, a, fmt.Sprintf("%s uses it, but is no holder of this address of %s", h, owner)})
		}
	}
	for _, h := range recorded {
		_, responded := in.Held[h.node]
		switch {
		case slices.ContainsFunc(users, h.samePod):
		case responded:
			out = append(out, Finding{Leaked, a, fmt.Sprintf("%s holds it for %s, but is not attached; that agent removes the holder", h, owner)})
		case !slices.Contains(in.Nodes, h.node):
			out = append(out, Finding{Leaked, a, fmt.Sprintf("%s holds it for %s, but the node is deleted; the controller removes the holder after the Pod", h, owner)})
		}
	}
	return out
}

func (h holder) samePod(o holder) bool { return h.node == o.node && h.pod == o.pod }
