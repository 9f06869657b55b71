package balancer

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// serviceIndex has the Services with a LoadBalancer address or an external IP.
type serviceIndex struct {
	byID   map[model.ServiceID]*model.Service
	byAddr map[netip.Addr][]*model.Service // the lists are replaced, and not changed
	// changed has the addresses since the last call of take. It is nil before the first.
	changed map[netip.Addr][]*model.Service
}

func newServiceIndex() serviceIndex {
	return serviceIndex{byID: map[model.ServiceID]*model.Service{}, byAddr: map[netip.Addr][]*model.Service{}}
}

func outsideAddresses(s *model.Service) []netip.Addr {
	if s == nil {
		return nil
	}
	return slices.Concat(s.LoadBalancerIPs, s.ExternalIPs)
}

// set adds or replaces a Service, or deletes it if s is nil. It returns the affected addresses.
func (x *serviceIndex) set(id model.ServiceID, s *model.Service) []netip.Addr {
	current := outsideAddresses(s)
	affected := slices.Concat(outsideAddresses(x.byID[id]), current)
	delete(x.byID, id)
	if len(current) > 0 {
		x.byID[id] = s
	}
	for _, addr := range affected {
		services := slices.DeleteFunc(slices.Clone(x.byAddr[addr]), func(other *model.Service) bool { return other.ID == id })
		if slices.Contains(current, addr) {
			services = append(services, s)
		}
		x.byAddr[addr] = services
		if len(services) == 0 {
			delete(x.byAddr, addr)
		}
		if x.changed != nil {
			x.changed[addr] = services
		}
	}
	return affected
}

// take returns the Services of the changed addresses. With all it adds the other addresses.
func (x *serviceIndex) take(all bool) map[netip.Addr][]*model.Service {
	out := map[netip.Addr][]*model.Service{}
	maps.Copy(out, x.changed)
	if all {
		maps.Copy(out, x.byAddr)
	}
	x.changed = map[netip.Addr][]*model.Service{}
	return out
}
