package kube

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// apiService returns the watch of the Service default/kubernetes. Its row has the cluster IPs.
func (s *Source) apiService() *dynamicFeed {
	contents := newTable(func(old []netip.Addr, obj metav1.Object) (now []netip.Addr, changed bool) {
		for _, text := range obj.(*corev1.Service).Spec.ClusterIPs {
			if a, err := netip.ParseAddr(text); err == nil {
				now = append(now, a)
			}
		}
		return now, !slices.Equal(old, now)
	})
	return &dynamicFeed{forget: func() {}, feed: &feed{
		name: "the Service of the API server", resource: "services", contents: contents, sample: &corev1.Service{}, onChange: s.changed,
		source: kubeapi.Typed(s.cfg.Clients.Core.CoreV1().Services(metav1.NamespaceDefault), byField("metadata.name", "kubernetes")),
	}}
}

// addAPIService adds the cluster IPs to in. Until they are read the gateways count as incomplete, so that a restarted
// agent keeps its rules (I3). The Source's mutex is held.
func addAPIService(in *watch.Input, f *feed) {
	for _, addrs := range f.contents.(*table[[]netip.Addr]).rows {
		in.APIService = addrs
	}
	if p, refused := f.problem(); refused {
		in.Problems = append(in.Problems, p)
	} else if f.synced.IsZero() && !f.absent() && in.GatewaysRead.Complete() {
		in.GatewaysRead.Pending = true
	}
}
