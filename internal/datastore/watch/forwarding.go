package watch

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	pointer "k8s.io/utils/ptr"

	"github.com/causeway-net/causeway/internal/model"
)

// forwardedProtocols are the protocols that the balancer forwards. An unset protocol means TCP.
var forwardedProtocols = map[corev1.Protocol]uint8{"": model.ProtocolTCP, corev1.ProtocolTCP: model.ProtocolTCP, corev1.ProtocolUDP: model.ProtocolUDP}

func forwardedPort(name string, protocol corev1.Protocol, number int32) (model.NamedPortNumber, bool) {
	port := model.NamedPortNumber{Name: name, Protocol: forwardedProtocols[protocol], Number: uint16(number)}
	return port, port.Protocol != 0 && number >= 1 && number <= 65535
}

// forwarding returns a Service's Forwarding without backends. It returns nil if a source range is invalid, because
// skipping that range could admit all sources.
func (c *checker) forwarding(s *corev1.Service) *model.Forwarding {
	spec := &s.Spec
	out := &model.Forwarding{Affinity: affinityTimeout(spec), Topology: topology(s)}
	for _, p := range spec.Ports {
		out.SCTP = out.SCTP || p.Protocol == corev1.ProtocolSCTP
		if port, ok := forwardedPort(p.Name, p.Protocol, p.Port); ok {
			out.Ports = append(out.Ports, model.ServicePort{NamedPortNumber: port})
		}
	}
	for i, text := range spec.LoadBalancerSourceRanges {
		prefix, err := netip.ParsePrefix(strings.TrimSpace(text))
		if err != nil || prefix.Addr().Is4In6() {
			c.tolerated(fmt.Sprintf(".spec.loadBalancerSourceRanges[%d]", i), "is %.60q, so the Service cannot be balanced; write a CIDR such as 192.0.2.0/24", text)
			return nil
		}
		out.SourceRanges = append(out.SourceRanges, prefix.Masked())
	}
	return out
}

// topology returns the field or annotation that requests topology hints, or "".
func topology(s *corev1.Service) string {
	for _, name := range []string{corev1.AnnotationTopologyMode, corev1.DeprecatedAnnotationTopologyAwareHints} {
		if strings.EqualFold(s.Annotations[name], "auto") {
			return "the annotation " + name
		}
	}
	if s.Spec.TrafficDistribution != nil {
		return ".spec.trafficDistribution"
	}
	return ""
}

func affinityTimeout(spec *corev1.ServiceSpec) time.Duration {
	if spec.SessionAffinity != corev1.ServiceAffinityClientIP {
		return 0
	}
	seconds := corev1.DefaultClientIPServiceAffinitySeconds
	if config := spec.SessionAffinityConfig; config != nil && config.ClientIP != nil {
		seconds = pointer.Deref(config.ClientIP.TimeoutSeconds, seconds)
	}
	return time.Duration(max(seconds, 1)) * time.Second
}

func slicePorts(s *discoveryv1.EndpointSlice) (out []model.NamedPortNumber) {
	for _, p := range s.Ports {
		if port, ok := forwardedPort(pointer.Deref(p.Name, ""), pointer.Deref(p.Protocol, ""), pointer.Deref(p.Port, 0)); ok {
			out = append(out, port)
		}
	}
	return out
}

// localEndpoint is an endpoint on this node that is ready, or else terminating and still serving.
type localEndpoint struct {
	addr  netip.Addr
	ready bool
}

// addLocal records the address of an endpoint if it is on the node.
func (s *endpointSlice) addLocal(e *discoveryv1.Endpoint, node string, ready bool) {
	if e.NodeName == nil || *e.NodeName != node || len(e.Addresses) == 0 {
		return
	}
	addr, err := netip.ParseAddr(e.Addresses[0])
	if err == nil && addr.Zone() == "" && !addr.Is4In6() && addr.Is6() == s.v6 && hostAddress(addr) {
		s.local = append(s.local, localEndpoint{addr, ready})
	}
}

// forwarding returns the Service's Forwarding with the backends of each port, or nil.
func (j *serviceParts) forwarding() *model.Forwarding {
	if j.service.Forwarding == nil {
		return nil
	}
	out := *j.service.Forwarding
	out.Hints = slices.ContainsFunc(j.slices, func(s namedSlice) bool { return s.hinted })
	out.Ports = slices.Clone(out.Ports)
	for i := range out.Ports {
		port := &out.Ports[i]
		port.Backends = [2]model.Backends{j.backends(port.NamedPortNumber, false), j.backends(port.NamedPortNumber, true)}
	}
	return &out
}

func (j *serviceParts) backends(port model.NamedPortNumber, v6 bool) model.Backends {
	var ready, terminating, unready []endpoint
	local := map[bool][]netip.AddrPort{} // by readiness
	for _, s := range j.slices {
		target := slices.IndexFunc(s.ports, func(p model.NamedPortNumber) bool { return p.Name == port.Name && p.Protocol == port.Protocol })
		if target < 0 || s.v6 != v6 {
			continue
		}
		ready = append(ready, s.ready...)
		terminating = append(terminating, s.terminating...)
		unready = append(unready, s.unready...)
		for _, e := range s.local {
			local[e.ready] = append(local[e.ready], netip.AddrPortFrom(e.addr, s.ports[target].Number))
		}
	}
	anyReady := len(local[true]) > 0
	targets := local[anyReady]
	slices.SortFunc(targets, netip.AddrPort.Compare)
	return model.Backends{Nodes: backendNodes(ready, terminating, unready), Local: slices.Compact(targets)}
}

func backendNodes(ready, terminating, unready []endpoint) (out []model.BackendNode) {
	all, _ := countByNode(slices.Concat(ready, terminating, unready))
	for _, name := range all {
		out = append(out, model.BackendNode{Name: name})
	}
	node := func(name string) *model.BackendNode {
		i, _ := slices.BinarySearch(all, name)
		return &out[i]
	}
	names, counts := countByNode(ready)
	for i, name := range names {
		node(name).Ready = counts[i]
	}
	names, counts = countByNode(terminating)
	for i, name := range names {
		node(name).Terminating = counts[i]
	}
	return out
}
