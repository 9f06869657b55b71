package controller

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/internal/serviceaddr"
)

// serviceCache holds all Services, also those of other classes. It has synced before the first allocation, so no
// allocation takes an address that only a Service's status records (I9).
type serviceCache struct{ cache.Indexer }

// claimIndex is the name of the cache's index. Its keys are one of the prefixes below, and an address or a sharing key.
const (
	claimIndex = "claims"

	claimStatus    = "status/"
	claimExternal  = "external/"
	claimRequested = "requested/"
	claimSharing   = "sharing/"
)

// claimKeys is the function of claimIndex.
func claimKeys(obj any) ([]string, error) {
	svc := obj.(*corev1.Service)
	var out []string
	for _, a := range published(svc) {
		out = append(out, claimStatus+a.String())
	}
	for _, text := range svc.Spec.ExternalIPs {
		if a, err := netip.ParseAddr(text); err == nil {
			out = append(out, claimExternal+a.Unmap().String())
		}
	}
	for _, a := range requestOf(svc).Addrs {
		out = append(out, claimRequested+a.String())
	}
	if key := serviceaddr.SharingKey(svc); key != "" {
		out = append(out, claimSharing+key)
	}
	return out, nil
}

// get returns the Service, or nil.
func (c serviceCache) get(key types.NamespacedName) *corev1.Service {
	obj, _, _ := c.GetByKey(key.String()) // an informer's store never returns an error
	svc, _ := obj.(*corev1.Service)
	return svc
}

// claiming returns the Services with a key of claimIndex, sorted by namespace and name.
func (c serviceCache) claiming(key string) []*corev1.Service {
	objects, _ := c.ByIndex(claimIndex, key) // the index exists
	var out []*corev1.Service
	for _, obj := range objects {
		out = append(out, obj.(*corev1.Service))
	}
	slices.SortFunc(out, func(x, y *corev1.Service) int { return strings.Compare(keyOf(x).String(), keyOf(y).String()) })
	return out
}

// sharers returns the Services other than svc that have a in their status.
func (c serviceCache) sharers(svc *corev1.Service, a netip.Addr) []*corev1.Service {
	return only(c.claiming(claimStatus+a.String()), func(other *corev1.Service) bool { return keyOf(other) != keyOf(svc) })
}

// uses reports whether a Service has a in its status or among its external IPs.
func (c serviceCache) uses(a netip.Addr) bool {
	return len(c.claiming(claimStatus+a.String())) > 0 || len(c.claiming(claimExternal+a.String())) > 0
}

// trimService is an informer transform that keeps only the fields that affect address assignment.
func trimService(obj any) (any, error) {
	s, ok := obj.(*corev1.Service)
	if !ok {
		return obj, nil
	}
	out := &corev1.Service{}
	out.Name, out.Namespace, out.UID, out.ResourceVersion = s.Name, s.Namespace, s.UID, s.ResourceVersion
	out.Spec.Type = s.Spec.Type
	out.Spec.ExternalIPs = s.Spec.ExternalIPs
	if s.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return out, nil
	}
	out.DeletionTimestamp = s.DeletionTimestamp
	out.Annotations = maps.Clone(s.Annotations)
	maps.DeleteFunc(out.Annotations, func(k, _ string) bool { return !slices.Contains(serviceaddr.Annotations, k) })
	out.Spec = s.Spec
	out.Status.LoadBalancer = s.Status.LoadBalancer
	return out, nil
}

func keyOf(svc *corev1.Service) types.NamespacedName {
	return types.NamespacedName{Namespace: svc.Namespace, Name: svc.Name}
}
