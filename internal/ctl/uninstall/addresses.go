package uninstall

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/util/retry"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/admin"
	"github.com/causeway-net/causeway/internal/serviceaddr"
)

// allocations maps each allocated address of the IPAMBlocks to the keys of its Services.
type allocations map[netip.Addr][]string

func (a allocations) lookup(ip string) (services []string, allocated bool) {
	addr, _ := netip.ParseAddr(ip) // the zero value is not allocated
	services, allocated = a[addr]
	return services, allocated
}

func (p *Plan) allocations(ctx context.Context) (allocations, error) {
	if p.shared {
		return nil, nil
	}
	items, err := p.list(ctx, v3.SchemeGroupVersion.WithResource("ipamblocks"))
	if err != nil {
		return nil, err
	}
	out := allocations{}
	for _, o := range items {
		var block v3.IPAMBlock
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &block); err != nil {
			return nil, fmt.Errorf("IPAMBlock %s: %w", o.GetName(), err)
		}
		cidr, err := netip.ParsePrefix(block.Spec.CIDR)
		if err != nil {
			continue // Causeway allocates nothing from such a block
		}
		addr := cidr.Masked().Addr()
		for _, i := range block.Spec.Allocations {
			if i != nil && *i >= 0 && *i < len(block.Spec.Attributes) {
				out[addr] = servicesOf(block.Spec.Attributes[*i])
			}
			addr = addr.Next()
		}
	}
	return out, nil
}

// servicesOf returns the keys of the Services that have an allocation.
func servicesOf(a v3.AllocationAttribute) []string {
	if a.HandleID == nil || !strings.HasPrefix(*a.HandleID, "lb-") {
		return nil
	}
	out := []string{a.ActiveOwnerAttrs["namespace"] + "/" + a.ActiveOwnerAttrs["service"]}
	for attr := range a.ActiveOwnerAttrs {
		if service, ok := strings.CutPrefix(attr, serviceaddr.AttrUser); ok {
			out = append(out, service)
		}
	}
	return out
}

// foreignIngress returns the entries of a Service's status that Causeway did not assign.
func (a allocations) foreignIngress(svc *corev1.Service) []corev1.LoadBalancerIngress {
	return slices.DeleteFunc(slices.Clone(svc.Status.LoadBalancer.Ingress), func(in corev1.LoadBalancerIngress) bool {
		services, _ := a.lookup(in.IP)
		return slices.Contains(services, key(svc))
	})
}

// addressedServices returns the Services with an address that Causeway assigned.
func (p *Plan) addressedServices(ctx context.Context) ([]corev1.Service, allocations, error) {
	allocated, err := p.allocations(ctx)
	if err != nil {
		return nil, nil, err
	}
	list, err := p.core.CoreV1().Services("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, nil, err
	}
	return slices.DeleteFunc(list.Items, func(svc corev1.Service) bool {
		return len(allocated.foreignIngress(&svc)) == len(svc.Status.LoadBalancer.Ingress)
	}), allocated, nil
}

// clearServices returns the Services to <pending>, so that another implementation can assign an address.
func (p *Plan) clearServices(ctx context.Context) error {
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		services, allocated, err := p.addressedServices(ctx)
		if err != nil {
			return err
		}
		for _, svc := range services {
			svc.Status.LoadBalancer.Ingress = allocated.foreignIngress(&svc)
			if _, err := p.core.CoreV1().Services(svc.Namespace).UpdateStatus(ctx, &svc, metav1.UpdateOptions{}); admin.IgnoreNotFound(err) != nil {
				return err
			}
			p.logf("Cleared the address of Service %s", key(&svc))
		}
		return nil
	})
}
