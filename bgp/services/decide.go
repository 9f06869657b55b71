package services

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// The rules are Calico's (confd/pkg/backends/calico/routes.go), but each address is evaluated separately. An endpoint
// counts only for addresses of its own family, and a range only for the addresses inside it.

// Decision describes whether a node advertises a host route for one address of a Service, and why.
type Decision struct {
	Addr      netip.Addr
	Announced bool
	ByRange   bool // there is no host route because a covering range is advertised
	// Range is the widest listed range that contains Addr. It is zero if the address is never advertised.
	Range netip.Prefix
	// Local is set if the service proxy drops packets for Addr on nodes without an endpoint.
	Local bool
	Why   string
}

// Decide returns a Decision for each address of a Service. It assumes that the node is not excluded by its label.
func Decide(r *model.ServiceRanges, s *model.Service, node string) []Decision {
	external, internal := "", ""
	if s.Local {
		external = "externalTrafficPolicy"
	}
	if s.InternalLocal { // kube-proxy applies it to a cluster IP whatever the packet's source
		internal = "internalTrafficPolicy"
	}
	var out []Decision
	for _, k := range []addressKind{
		{s.ClusterIPs, r.ClusterIPs, "serviceClusterIPs", internal, false},
		{s.ExternalIPs, r.ExternalIPs, "serviceExternalIPs", external, false},
		{s.LoadBalancerIPs, r.LoadBalancerIPs, "serviceLoadBalancerIPs", external, r.Single},
	} {
		for _, a := range k.addrs {
			if s.ProxyName != nil && !slices.Contains(r.ProxyNames, *s.ProxyName) {
				out = append(out, Decision{Addr: a, Why: fmt.Sprintf(otherProxy, *s.ProxyName)})
				continue
			}
			d := k.decide(s, a, node)
			if k.localPolicy == "" && !k.single && len(s.Ready[family(a)]) == 0 {
				d.Why += noEndpoints
			}
			out = append(out, d)
		}
	}
	return out
}

const noEndpoints = "; connections fail because no node has a ready endpoint"

const otherProxy = "kube-proxy ignores the Service because of its label service.kubernetes.io/service-proxy-name=%s; " +
	"if that proxy runs on the nodes, add it to the annotation causeway-net.github.io/service-proxy-names of the BGPConfiguration"

// addressKind is the cluster IPs, the external IPs or the load balancer IPs of a Service.
type addressKind struct {
	addrs       []netip.Addr
	ranges      []netip.Prefix
	field       string // the BGPConfiguration field that lists the ranges
	localPolicy string // field of the Service that restricts the addresses to nodes with an endpoint, or empty
	single      bool   // advertise host routes instead of the ranges
}

func (k *addressKind) decide(s *model.Service, a netip.Addr, node string) Decision {
	d := Decision{Addr: a, Local: k.localPolicy != ""}
	for _, p := range k.ranges {
		if p.Contains(a) && (!d.Range.IsValid() || p.Bits() < d.Range.Bits()) {
			d.Range = p
		}
	}
	switch ready := s.ReadyOn(node, a.Is6()); {
	case !d.Range.IsValid():
		d.Why = "no range of " + k.field + " contains the address"
	case d.Local && ready:
		d.Announced, d.Why = true, k.localPolicy+" is Local, and the node has a ready endpoint"
	case d.Local:
		d.Why = k.localPolicy + " is Local, and the node has no ready endpoint"
	case s.Local && ready: // Calico advertises this cluster IP too, although every node serves it
		d.Announced, d.Why = true, "externalTrafficPolicy is Local, and the node has a ready endpoint"
	case k.single && len(s.Ready[family(a)]) == 0:
		d.Why = "no node has a ready endpoint"
	case k.single:
		d.Announced, d.Why = true, "a node has a ready endpoint"
	case d.Range.IsSingleIP():
		d.Announced, d.Why = true, k.field+" lists the address"
	default:
		d.ByRange, d.Why = true, "it is advertised as part of the range "+d.Range.String()
	}
	return d
}

func family(a netip.Addr) int { return model.FamilyIndex(a.Is6()) }
