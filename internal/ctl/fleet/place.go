package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// Find resolves an address, a node name, or NAMESPACE/NAME. A pod takes precedence over a Service of the same name, and
// that over the owner of a persistent address.
func (f *Fleet) Find(ctx context.Context, name string) (explain.Place, error) {
	if a, err := netip.ParseAddr(name); err == nil {
		return f.findAddress(ctx, a)
	}
	namespace, pod, ok := strings.Cut(name, "/")
	if !ok {
		return f.node(ctx, name)
	}
	if strings.Contains(pod, "/") {
		return explain.Place{}, explain.ErrNotFound
	}
	p, err := f.clients.Core.CoreV1().Pods(namespace).Get(ctx, pod, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		service, err := f.service(ctx, namespace, pod)
		if errors.Is(err, explain.ErrNotFound) {
			return f.findOwner(ctx, name)
		}
		return service, err
	}
	if err != nil {
		return explain.Place{}, withRBACHint(err)
	}
	out := explain.Place{Name: "Pod " + name, Node: p.Spec.NodeName}
	for _, ip := range p.Status.PodIPs {
		if a, err := netip.ParseAddr(ip.IP); err == nil {
			out.Addresses = append(out.Addresses, a)
		}
	}
	if len(out.Addresses) == 0 {
		return out, fmt.Errorf("the pod has no address yet: kubectl -n %s describe pod %s", namespace, pod)
	}
	return f.followOwner(ctx, p, out)
}

// NodeOf returns the node of the pod NAMESPACE/NAME.
func (f *Fleet) NodeOf(ctx context.Context, pod string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, f.cfg.Each)
	defer cancel()
	namespace, name, _ := strings.Cut(pod, "/")
	p, err := f.clients.Core.CoreV1().Pods(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return "", withRBACHint(err)
	}
	if p.Spec.NodeName == "" {
		return "", fmt.Errorf("the pod is not scheduled yet: kubectl -n %s describe pod %s", namespace, name)
	}
	return p.Spec.NodeName, nil
}

// withRBACHint adds the remedy to a Forbidden error.
func withRBACHint(err error) error {
	if apierrors.IsForbidden(err) {
		return fmt.Errorf("%w; deploy/operator.yaml grants the required permissions", err)
	}
	return err
}

func (f *Fleet) service(ctx context.Context, namespace, name string) (explain.Place, error) {
	s, err := f.clients.Core.CoreV1().Services(namespace).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return explain.Place{}, explain.ErrNotFound
	}
	if err != nil {
		return explain.Place{}, withRBACHint(err)
	}
	out := explain.Place{Name: "Service " + namespace + "/" + name}
	for _, ip := range s.Spec.ClusterIPs {
		if a, err := netip.ParseAddr(ip); err == nil {
			out.Addresses = append(out.Addresses, a)
		}
	}
	for _, p := range s.Spec.Ports {
		protocol := map[corev1.Protocol]uint8{corev1.ProtocolUDP: model.ProtocolUDP, corev1.ProtocolSCTP: model.ProtocolSCTP}[p.Protocol]
		if protocol == 0 {
			protocol = model.ProtocolTCP
		}
		out.Ports = append(out.Ports, explain.Port{Protocol: protocol, Port: uint16(p.Port)})
	}
	if len(out.Addresses) == 0 || len(out.Ports) == 0 {
		return out, fmt.Errorf("the Service has no cluster IP or no ports: specify one of its pods")
	}
	out.Endpoints, out.Unserved = f.endpoints(ctx, s)
	out.External = externalAddresses(s)
	out.Pending = s.Spec.Type == corev1.ServiceTypeLoadBalancer && len(out.External) == 0
	return out, nil
}

// externalAddresses returns the LoadBalancer addresses of a Service, followed by its external IPs.
func externalAddresses(s *corev1.Service) (out []netip.Addr) {
	var all []string
	for _, in := range s.Status.LoadBalancer.Ingress {
		all = append(all, in.IP)
	}
	for _, text := range append(all, s.Spec.ExternalIPs...) {
		if a, err := netip.ParseAddr(text); err == nil {
			out = append(out, a)
		}
	}
	return out
}

// endpoints returns the ready or serving endpoints of a Service, or a step that explains why there are none. Both are
// nil if the EndpointSlices cannot be listed.
func (f *Fleet) endpoints(ctx context.Context, s *corev1.Service) (serving []netip.Addr, none *explain.Step) {
	list, err := f.clients.Core.DiscoveryV1().EndpointSlices(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + s.Name})
	if err != nil {
		return nil, nil
	}
	unready := 0
	for i := range list.Items {
		for _, e := range list.Items[i].Endpoints {
			if e.Conditions.Ready != nil && !*e.Conditions.Ready && (e.Conditions.Serving == nil || !*e.Conditions.Serving) {
				unready++
				continue
			}
			for _, text := range e.Addresses {
				if a, err := netip.ParseAddr(text); err == nil {
					serving = append(serving, a)
				}
			}
		}
	}
	if len(serving) > 0 {
		return serving, nil
	}
	selector := labels.FormatLabels(s.Spec.Selector)
	out := explain.Step{Place: "Service", Verdict: explain.Stops}
	switch {
	case unready > 0:
		out.What = fmt.Sprintf("the connection fails because none of the %d pods of Service %s/%s is ready", unready, s.Namespace, s.Name)
		if unready == 1 {
			out.What = fmt.Sprintf("the connection fails because the only pod of Service %s/%s is not ready", s.Namespace, s.Name)
		}
		out.Remedy = fmt.Sprintf("find the cause with kubectl -n %s describe pods -l %s", s.Namespace, selector)
	case len(s.Spec.Selector) == 0:
		out.What = fmt.Sprintf("the connection fails because Service %s/%s has no endpoint", s.Namespace, s.Name)
		out.Remedy = "add a selector or an EndpointSlice to the Service"
	default:
		out.What = fmt.Sprintf("the connection fails because no running pod has the labels %s, which Service %s/%s selects", selector, s.Namespace, s.Name)
		out.Remedy = fmt.Sprintf("correct the selector or the pods' labels; see kubectl -n %s get pods --show-labels", s.Namespace)
	}
	return nil, &out
}

func (f *Fleet) node(ctx context.Context, name string) (explain.Place, error) {
	n, err := f.clients.Core.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return explain.Place{}, explain.ErrNotFound
	}
	if err != nil {
		return explain.Place{}, withRBACHint(err)
	}
	return explain.Place{Name: "Node " + name, Node: name, Addresses: addresses(n)}, nil
}

// addresses returns a node's InternalIPs.
func addresses(n *corev1.Node) (out []netip.Addr) {
	for _, x := range n.Status.Addresses {
		if a, err := netip.ParseAddr(x.Address); err == nil && x.Type == corev1.NodeInternalIP {
			out = append(out, a)
		}
	}
	return out
}

// findAddress finds the node that hosts an address. Pod addresses are looked up in the IPAMBlocks, which cover both IP
// families and do not depend on kubelet updating the pod's status.
func (f *Fleet) findAddress(ctx context.Context, a netip.Addr) (explain.Place, error) {
	out := explain.Place{Name: a.String(), Addresses: []netip.Addr{a}}
	blocks, err := f.Blocks(ctx)
	if err != nil {
		return out, withRBACHint(err)
	}
	for i := range blocks {
		if cidr, err := netip.ParsePrefix(blocks[i].Spec.CIDR); err == nil && cidr.Contains(a) {
			for _, p := range f.persistent(blocks[i : i+1]) {
				if p.Addresses[0] == a {
					return p, nil
				}
			}
			out.Node = nodeOf(&blocks[i].Spec, cidr.Addr(), a)
			return out, nil
		}
	}
	nodes, err := f.clients.Core.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return out, withRBACHint(err)
	}
	for i := range nodes.Items {
		if n := &nodes.Items[i]; slices.Contains(addresses(n), a) {
			out.Name, out.Node = "Node "+n.Name, n.Name
		}
	}
	return out, nil
}

// nodeOf returns the node to which address a is allocated, which may have borrowed it. For an unallocated address it
// returns the block's owner. It returns "" for a block of LoadBalancer addresses. first is the block's first address.
func nodeOf(b *v3.IPAMBlockSpec, first, a netip.Addr) string {
	if node := ownerOf(b, first, a)["node"]; node != "" {
		return node
	}
	if b.Affinity == nil || !strings.HasPrefix(*b.Affinity, "host:") {
		return ""
	}
	return strings.TrimPrefix(*b.Affinity, "host:")
}

// ownerOf returns the attributes of the owner of address a, or nil if it is not allocated.
func ownerOf(b *v3.IPAMBlockSpec, first, a netip.Addr) map[string]string {
	for _, n := range b.Allocations {
		if first == a && n != nil && *n >= 0 && *n < len(b.Attributes) {
			return b.Attributes[*n].ActiveOwnerAttrs
		}
		first = first.Next()
	}
	return nil
}

// Hop evaluates a packet on a node's agent.
func (f *Fleet) Hop(ctx context.Context, node string, q explain.HopRequest) (*explain.Hop, error) {
	agents, err := f.agents(ctx, node)
	if err != nil {
		return nil, err
	}
	if len(agents) == 0 {
		return nil, ErrNoNode
	}
	h := new(explain.Hop)
	return h, f.query(ctx, agents[0], []string{"hop", q.Values().Encode()}, h)
}
