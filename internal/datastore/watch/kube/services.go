package kube

import (
	"context"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

// Services and EndpointSlices are watched only while the BGPConfiguration has Service ranges. Like policy inputs, they
// are published one by one and are not part of the snapshot (I8).

// serviceFeeds holds the watches of Services and EndpointSlices.
type serviceFeeds struct {
	joined   *watch.Services
	feeds    []*feed
	stop     context.CancelFunc
	notified bool // Config.ServicesRead was called
}

// watchServices starts or stops the watches.
func (s *Source) watchServices(ctx context.Context, running *sync.WaitGroup, needed bool) {
	if s.cfg.Service == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case needed && s.services == nil:
		ctx, cancel := context.WithCancel(ctx)
		s.services = s.newServiceFeeds(cancel)
		for _, f := range s.services.feeds {
			running.Go(func() { f.run(ctx) })
		}
		s.log.Info("watching Services, because the BGPConfiguration has Service ranges")
	case !needed && s.services != nil:
		s.services.stop()
		for _, f := range s.services.feeds {
			f.end()
		}
		s.services.joined.Clear()
		s.services = nil
		s.log.Info("stopped watching Services, because the BGPConfiguration has no Service ranges")
	}
}

func (s *Source) newServiceFeeds(stop context.CancelFunc) *serviceFeeds {
	out := &serviceFeeds{joined: watch.NewServices(s.cfg.Service), stop: stop}
	add := func(kind string, f *feed) {
		contents := entries(kind, s.opt)
		contents.moved = func(_ string, old, now *entry) {
			switch {
			case now != nil && now.inForce != nil:
				out.joined.Set(now.inForce)
			case old != nil && old.inForce != nil:
				out.joined.Remove(old.key)
			}
		}
		f.s, f.lastWait, f.tried, f.contents, f.needed, f.onChange = s, lastWait, make(chan struct{}), contents, true, out.changed(s)
		out.feeds = append(out.feeds, f)
	}
	core := s.cfg.Clients.Core
	add(watch.KindService, &feed{
		name: "services", resource: "services", source: kubeapi.Typed(core.CoreV1().Services(metav1.NamespaceAll), nil), sample: &corev1.Service{}, strip: stripService,
	})
	add(watch.KindEndpointSlice, &feed{
		name: "endpointslices", resource: "endpointslices.discovery.k8s.io", sample: &discoveryv1.EndpointSlice{}, strip: stripSlice,
		source: kubeapi.Typed(core.DiscoveryV1().EndpointSlices(metav1.NamespaceAll), nil),
	})
	return out
}

// changed returns a callback that calls Config.ServicesRead once, when both feeds have synced. The callback runs with
// s.mu held.
func (f *serviceFeeds) changed(s *Source) func() {
	return func() {
		for _, x := range f.feeds {
			if x.synced.IsZero() {
				return
			}
		}
		if !f.notified {
			f.notified = true
			s.cfg.ServicesRead()
		}
	}
}

// stripService reduces a Service to the fields that watch.Check reads.
func stripService(obj any) (any, error) {
	x, ok := obj.(*corev1.Service)
	if !ok {
		return obj, nil
	}
	out := &corev1.Service{ObjectMeta: bare(&x.ObjectMeta), Status: corev1.ServiceStatus{LoadBalancer: x.Status.LoadBalancer}}
	for _, name := range []string{
		watch.AnnotationCommunities, watch.AnnotationLocalPref, watch.AnnotationAdvertiseFrom, watch.AnnotationLinkBandwidth,
		corev1.AnnotationTopologyMode, corev1.DeprecatedAnnotationTopologyAwareHints,
	} {
		if v, ok := x.Annotations[name]; ok {
			if out.Annotations == nil {
				out.Annotations = map[string]string{}
			}
			out.Annotations[name] = v
		}
	}
	if name, ok := x.Labels[watch.LabelProxyName]; ok {
		out.Labels = map[string]string{watch.LabelProxyName: name}
	}
	out.Spec = corev1.ServiceSpec{
		Type: x.Spec.Type, ClusterIP: x.Spec.ClusterIP, ClusterIPs: x.Spec.ClusterIPs, ExternalIPs: x.Spec.ExternalIPs,
		ExternalTrafficPolicy: x.Spec.ExternalTrafficPolicy, InternalTrafficPolicy: x.Spec.InternalTrafficPolicy, HealthCheckNodePort: x.Spec.HealthCheckNodePort,
		Ports: x.Spec.Ports, LoadBalancerSourceRanges: x.Spec.LoadBalancerSourceRanges,
		SessionAffinity: x.Spec.SessionAffinity, SessionAffinityConfig: x.Spec.SessionAffinityConfig, TrafficDistribution: x.Spec.TrafficDistribution,
	}
	return out, nil
}

// stripSlice reduces an EndpointSlice to the fields that watch.Check reads.
func stripSlice(obj any) (any, error) {
	x, ok := obj.(*discoveryv1.EndpointSlice)
	if !ok {
		return obj, nil
	}
	out := &discoveryv1.EndpointSlice{ObjectMeta: bare(&x.ObjectMeta), AddressType: x.AddressType, Ports: x.Ports}
	out.Labels = map[string]string{discoveryv1.LabelServiceName: x.Labels[discoveryv1.LabelServiceName]}
	out.Endpoints = slices.Grow(out.Endpoints, len(x.Endpoints))
	for _, e := range x.Endpoints {
		out.Endpoints = append(out.Endpoints, discoveryv1.Endpoint{Addresses: e.Addresses, NodeName: e.NodeName, Conditions: e.Conditions, Hints: e.Hints})
	}
	return out, nil
}
