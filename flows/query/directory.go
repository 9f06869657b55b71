package query

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/pager"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
)

// directory lists the Services and network sets. Kinds that the user may not list are omitted.
func (s Source) directory(ctx context.Context) (flows.Directory, error) {
	dir := flows.Directory{Services: map[flows.ServicePort]flows.Service{}}
	if s.Fleet == nil {
		return dir, nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	c := s.Fleet.Clients()
	for _, list := range []*kubeapi.ListWatch{
		kubeapi.Typed(c.Core.CoreV1().Services(""), nil),
		kubeapi.NewResource[v3.NetworkSet, v3.NetworkSetList](c.V3, "networksets", "").Source(nil),
		kubeapi.NewResource[v3.GlobalNetworkSet, v3.GlobalNetworkSetList](c.V3, "globalnetworksets", "").Source(nil),
	} {
		err := pager.New(list.ListWithContext).EachListItem(ctx, metav1.ListOptions{}, func(o runtime.Object) error {
			switch o := o.(type) {
			case *corev1.Service:
				addService(dir.Services, o)
			case *v3.NetworkSet:
				dir.NetworkSets = append(dir.NetworkSets, networkSet(o, o.Spec.Nets))
			case *v3.GlobalNetworkSet:
				dir.NetworkSets = append(dir.NetworkSets, networkSet(o, o.Spec.Nets))
			}
			return nil
		})
		if err != nil && !apierrors.IsForbidden(err) && !apierrors.IsNotFound(err) {
			return dir, fmt.Errorf("list Services and network sets: %w", err)
		}
	}
	return dir, nil
}

var protocols = map[corev1.Protocol]uint8{corev1.ProtocolTCP: model.ProtocolTCP, corev1.ProtocolUDP: model.ProtocolUDP, corev1.ProtocolSCTP: model.ProtocolSCTP}

func addService(to map[flows.ServicePort]flows.Service, s *corev1.Service) {
	addresses := slices.Concat(s.Spec.ClusterIPs, s.Spec.ExternalIPs)
	for _, in := range s.Status.LoadBalancer.Ingress {
		addresses = append(addresses, in.IP)
	}
	for _, p := range s.Spec.Ports {
		service, protocol := flows.Service{Namespace: s.Namespace, Name: s.Name, PortName: p.Name}, protocols[p.Protocol]
		if p.NodePort != 0 {
			to[flows.ServicePort{Protocol: protocol, Port: uint16(p.NodePort)}] = service
		}
		for _, text := range addresses {
			if a, err := netip.ParseAddr(text); err == nil {
				to[flows.ServicePort{Addr: a, Protocol: protocol, Port: uint16(p.Port)}] = service
			}
		}
	}
}

func networkSet(o metav1.Object, nets []string) model.NetworkSet {
	set := model.NetworkSet{ID: model.NetworkSetID{Namespace: o.GetNamespace(), Name: o.GetName()}, Labels: o.GetLabels()}
	for _, text := range nets {
		if p, err := ParseNet(text); err == nil {
			set.Nets = append(set.Nets, p)
		}
	}
	return set
}

// ParseNet parses a CIDR or a single address.
func ParseNet(text string) (netip.Prefix, error) {
	if a, err := netip.ParseAddr(text); err == nil {
		return a.Prefix(a.BitLen())
	}
	return netip.ParsePrefix(text)
}
