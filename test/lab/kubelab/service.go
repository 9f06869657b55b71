package kubelab

import (
	"context"
	"net/netip"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Endpoint is a pod of a Service. It is ready unless a field says otherwise.
type Endpoint struct {
	Node        string
	Addresses   []netip.Addr // one of each family
	NotServing  bool         // its readiness probe fails
	Terminating bool
}

// Ready reports whether the endpoint takes new connections.
func (e Endpoint) Ready() bool { return !e.NotServing && !e.Terminating }

func familyOf(a netip.Addr) corev1.IPFamily {
	if a.Is4() {
		return corev1.IPv4Protocol
	}
	return corev1.IPv6Protocol
}

// CreateLoadBalancer creates s as a LoadBalancer Service, and assigns the addresses in the controller's place.
// There is at most one address of each family. It returns the stored Service.
func (c *Cluster) CreateLoadBalancer(ctx context.Context, s *corev1.Service, addresses ...netip.Addr) (*corev1.Service, error) {
	s = s.DeepCopy()
	s.Spec.Type = corev1.ServiceTypeLoadBalancer
	if len(addresses) > 1 {
		s.Spec.IPFamilyPolicy = new(corev1.IPFamilyPolicyRequireDualStack)
	}
	var ingress []corev1.LoadBalancerIngress
	for _, a := range addresses {
		s.Spec.IPFamilies = append(s.Spec.IPFamilies, familyOf(a))
		ingress = append(ingress, corev1.LoadBalancerIngress{IP: a.String()})
	}
	services := c.Core.Services(s.Namespace)
	s, err := services.Create(ctx, s, metav1.CreateOptions{})
	if err != nil {
		return nil, err
	}
	s.Status.LoadBalancer.Ingress = ingress
	return services.UpdateStatus(ctx, s, metav1.UpdateOptions{})
}

// SetEndpoints writes one EndpointSlice for each family of a stored Service, in kube-controller-manager's place.
// The Service's target ports must be numbers.
func (c *Cluster) SetEndpoints(ctx context.Context, s *corev1.Service, endpoints []Endpoint) error {
	slices := c.discovery.EndpointSlices(s.Namespace)
	for _, family := range s.Spec.IPFamilies {
		slice := endpointSlice(s, family, endpoints)
		_, err := slices.Update(ctx, slice, metav1.UpdateOptions{})
		if apierrors.IsNotFound(err) {
			_, err = slices.Create(ctx, slice, metav1.CreateOptions{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func endpointSlice(s *corev1.Service, family corev1.IPFamily, endpoints []Endpoint) *discoveryv1.EndpointSlice {
	slice := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressType(family)}
	slice.Name = s.Name + "-" + strings.ToLower(string(family))
	slice.Labels = map[string]string{discoveryv1.LabelServiceName: s.Name}
	for _, p := range s.Spec.Ports {
		slice.Ports = append(slice.Ports, discoveryv1.EndpointPort{Name: &p.Name, Protocol: &p.Protocol, Port: &p.TargetPort.IntVal})
	}
	for _, e := range endpoints {
		conditions := discoveryv1.EndpointConditions{Ready: new(e.Ready()), Serving: new(!e.NotServing), Terminating: &e.Terminating}
		for _, a := range e.Addresses {
			if familyOf(a) == family {
				slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{a.String()}, NodeName: &e.Node, Conditions: conditions})
			}
		}
	}
	return slice
}
