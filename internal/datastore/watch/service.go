package watch

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// These annotations on a Service or an IPPool set the BGP attributes of the routes to its addresses.
const (
	AnnotationCommunities = "causeway-net.github.io/communities"
	AnnotationLocalPref   = "causeway-net.github.io/local-preference"
)

// LabelProxyName assigns a Service to another service proxy than kube-proxy.
const LabelProxyName = "service.kubernetes.io/service-proxy-name"

// AnnotationProxyNames on the BGPConfiguration "default" lists the values of LabelProxyName whose Services are
// advertised.
const AnnotationProxyNames = "causeway-net.github.io/service-proxy-names"

// serviceRanges parses the ranges within which Service addresses are advertised.
func (c *checker) serviceRanges(b *v3.BGPConfiguration) model.ServiceRanges {
	s := &b.Spec
	out := model.ServiceRanges{
		Single: enum(c, ".spec.serviceLoadBalancerAggregation", s.ServiceLoadBalancerAggregation,
			v3.ServiceLoadBalancerAggregationEnabled, v3.ServiceLoadBalancerAggregationDisabled) == v3.ServiceLoadBalancerAggregationDisabled,
	}
	for i, x := range s.ServiceClusterIPs {
		out.ClusterIPs = append(out.ClusterIPs, c.cidr(fmt.Sprintf(".spec.serviceClusterIPs[%d].cidr", i), x.CIDR))
	}
	for i, x := range s.ServiceExternalIPs {
		out.ExternalIPs = append(out.ExternalIPs, c.cidr(fmt.Sprintf(".spec.serviceExternalIPs[%d].cidr", i), x.CIDR))
	}
	for i, x := range s.ServiceLoadBalancerIPs {
		out.LoadBalancerIPs = append(out.LoadBalancerIPs, c.cidr(fmt.Sprintf(".spec.serviceLoadBalancerIPs[%d].cidr", i), x.CIDR))
	}
	names := b.Annotations[AnnotationProxyNames]
	if names != "" && b.Name != defaultConfiguration {
		c.ignored(annotation(AnnotationProxyNames), `is read from the BGPConfiguration "default" only`)
		return out
	}
	for name := range strings.SplitSeq(names, ",") {
		name = strings.TrimSpace(name)
		if len(content.IsLabelValue(name)) > 0 {
			c.ignored(annotation(AnnotationProxyNames), "has %q; must be values of the label %s, separated by commas", name, LabelProxyName)
		} else if name != "" {
			out.ProxyNames = append(out.ProxyNames, name)
		}
	}
	return out
}

// routeAttributes parses the BGP annotations of a Service or an IPPool. An invalid value is skipped with a warning and
// does not invalidate the object.
func (c *checker) routeAttributes(o metav1.Object) model.RouteAttributes {
	var out model.RouteAttributes
	for s := range strings.SplitSeq(o.GetAnnotations()[AnnotationCommunities], ",") {
		if s = strings.TrimSpace(s); s == "" {
			continue
		}
		if err := checkCommunity(s); err != nil {
			c.ignored(annotation(AnnotationCommunities), "%v; separate several values with commas", err)
			continue
		}
		out.Communities = append(out.Communities, s)
	}
	slices.Sort(out.Communities)
	out.Communities = slices.Compact(out.Communities)
	if s := o.GetAnnotations()[AnnotationLocalPref]; s != "" {
		n, err := strconv.ParseUint(strings.TrimSpace(s), 10, 32)
		if err != nil || n == 0 {
			c.ignored(annotation(AnnotationLocalPref), "is %q; must be a number from 1 to 4294967295, where BGP's default is 100", s)
		}
		out.LocalPref = uint32(n)
	}
	return out
}

// service converts a Service to a model.Service. It returns nothing{} for a Service without a virtual IP.
func (c *checker) service(s *corev1.Service) any {
	// NamespaceLabels means Kubernetes here. A directory datastore allocates no cluster IPs, so a Service without one
	// may still have external or load balancer IPs.
	if s.Spec.Type == corev1.ServiceTypeExternalName || s.Spec.ClusterIP == corev1.ClusterIPNone || s.Spec.ClusterIP == "" && c.opt.NamespaceLabels {
		return nothing{}
	}
	out := model.Service{
		ID:              model.ServiceID{Namespace: s.Namespace, Name: s.Name},
		Local:           s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal,
		InternalLocal:   s.Spec.InternalTrafficPolicy != nil && *s.Spec.InternalTrafficPolicy == corev1.ServiceInternalTrafficPolicyLocal,
		RouteAttributes: c.routeAttributes(s),
	}
	c.serviceSteering(s, &out)
	if name, ok := s.Labels[LabelProxyName]; ok {
		out.ProxyName = &name
	}
	if p := s.Spec.HealthCheckNodePort; p > 0 && p <= 65535 {
		out.HealthPort = uint16(p)
	}
	cluster := s.Spec.ClusterIPs
	if len(cluster) == 0 && s.Spec.ClusterIP != "" { // a manifest that sets only clusterIP
		cluster = []string{s.Spec.ClusterIP}
	}
	out.ClusterIPs = c.addresses(".spec.clusterIPs", cluster)
	out.ExternalIPs = c.addresses(".spec.externalIPs", s.Spec.ExternalIPs)
	var balanced, proxied []string
	for _, in := range s.Status.LoadBalancer.Ingress {
		switch {
		case in.IP == "":
		case in.IPMode != nil && *in.IPMode == corev1.LoadBalancerIPModeProxy:
			// The load balancer rewrites the destination, so no service proxy handles this address.
			proxied = append(proxied, in.IP)
		default:
			balanced = append(balanced, in.IP)
		}
	}
	if len(s.Status.LoadBalancer.Ingress) == 0 && s.Spec.LoadBalancerIP != "" && !c.opt.NamespaceLabels { // a directory datastore has no controller that writes the status
		balanced = []string{s.Spec.LoadBalancerIP}
	}
	if s.Spec.Type == corev1.ServiceTypeLoadBalancer {
		out.LoadBalancerIPs = c.addresses(".status.loadBalancer.ingress", balanced)
		if len(proxied) > 0 {
			out.ProxiedIPs = new(c.addresses(".status.loadBalancer.ingress", proxied))
		}
	}
	if len(out.LoadBalancerIPs)+len(out.ExternalIPs) > 0 {
		out.Forwarding = c.forwarding(s)
	}
	return out
}

// addresses parses Service addresses and returns them sorted and unique. It skips invalid ones with a warning.
func (c *checker) addresses(field string, in []string) []netip.Addr {
	var out []netip.Addr
	for i, s := range in {
		a, err := netip.ParseAddr(s)
		if a = a.Unmap(); err != nil || a.Zone() != "" || !hostAddress(a) {
			c.ignored(fmt.Sprintf("%s[%d]", field, i), "is %q, which is not an address that can be advertised", s)
			continue
		}
		out = append(out, a)
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}

// endpointSlice lists the endpoints of one EndpointSlice.
type endpointSlice struct {
	service     model.ServiceID
	v6          bool
	hinted      bool       // an endpoint has topology hints
	ready       []endpoint // sorted
	terminating []endpoint // still serving; sorted
	unready     []endpoint // they can still have connections
	local       []localEndpoint
	ports       []model.NamedPortNumber
}

func (c *checker) endpointSlice(s *discoveryv1.EndpointSlice) any {
	out := endpointSlice{service: model.ServiceID{Namespace: s.Namespace, Name: s.Labels[discoveryv1.LabelServiceName]}, v6: s.AddressType == discoveryv1.AddressTypeIPv6}
	if out.service.Name == "" || s.AddressType != discoveryv1.AddressTypeIPv4 && s.AddressType != discoveryv1.AddressTypeIPv6 {
		return nothing{}
	}
	// kube-proxy ignores a slice without ports. Such a slice lists pods that lack the Service's named target port.
	if c.opt.NamespaceLabels && !slices.ContainsFunc(s.Ports, func(p discoveryv1.EndpointPort) bool { return p.Port != nil }) {
		return out
	}
	out.ports = slicePorts(s)
	for _, e := range s.Endpoints {
		out.hinted = out.hinted || e.Hints != nil && len(e.Hints.ForZones)+len(e.Hints.ForNodes) > 0
		// Unset conditions mean ready, serving and not terminating (discoveryv1.EndpointConditions).
		switch is := e.Conditions; {
		case is.Ready == nil || *is.Ready:
			out.ready = append(out.ready, newEndpoint(&e))
			out.addLocal(&e, c.opt.Node, true)
		case is.Terminating != nil && *is.Terminating && (is.Serving == nil || *is.Serving):
			out.terminating = append(out.terminating, newEndpoint(&e))
			out.addLocal(&e, c.opt.Node, false)
		default:
			out.unready = append(out.unready, newEndpoint(&e))
		}
	}
	slices.SortFunc(out.ready, compareEndpoints)
	slices.SortFunc(out.terminating, compareEndpoints)
	out.ready = slices.Clone(out.ready) // without spare capacity
	return out
}
