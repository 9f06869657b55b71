package kube

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	egressapi "github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/egressresolver"
	"github.com/causeway-net/causeway/internal/model"
)

// EgressGateways and EgressGatewayPolicies are watched only while egress addresses are enabled. The pods of other nodes
// are watched only while this node holds an address. Policy's watch of those pods is separate, because it keeps no pods
// that a new holder could read.

// egressWait limits how long the first snapshot waits for the gateways and policies.
const egressWait = time.Second

// egressFeeds connects the watches to the resolver.
type egressFeeds struct {
	wake       chan struct{} // the resolver may have an update; capacity 1
	publishing sync.Mutex    // held while an update is published; taken before the Source's mutex

	// The Source's mutex guards these.
	resolver                 *egressresolver.Resolver
	gateways, policies, pods *dynamicFeed // nil while not needed
	service                  *dynamicFeed // of the API server; it runs with gateways
	started                  time.Time    // of gateways and policies
	// catchingUp is set from an interruption of gateways or policies until the resolver has the missed changes.
	catchingUp bool
	unbuilt    bool // they changed after the last snapshot's input was collected
}

// behind reports whether the watch of gateways or policies may have missed events. The Source's mutex is held.
func (e *egressFeeds) behind(now time.Time) bool {
	return e.gateways != nil && (e.gateways.missedEvents(now) || e.policies.missedEvents(now))
}

// addEgress passes the local pods and the namespaces to the resolver. It must be called after addPolicy.
func (s *Source) addEgress() {
	e := &egressFeeds{wake: make(chan struct{}, 1), resolver: egressresolver.New(s.cfg.Node, false)}
	s.egress = e
	podMoved, namespaceMoved := s.pods.moved, s.namespaces.moved
	s.pods.moved = func(key string, old, now *pod) {
		podMoved(key, old, now)
		if now != nil && now.egress != nil {
			e.resolver.SetPod(now.egress, time.Now())
		} else if old != nil && old.egress != nil {
			e.resolver.RemovePod(old.egress.PodName, true)
		}
	}
	s.namespaces.moved = func(name string, old, now *namespace) {
		if namespaceMoved(name, old, now); now != nil {
			e.resolver.SetNamespace(name, now.labels, now.egress)
		} else {
			e.resolver.RemoveNamespace(name)
		}
	}
	s.publisher.Egress = func(c egressresolver.Config) {
		s.mu.Lock()
		e.resolver.SetConfig(c)
		s.mu.Unlock()
		s.FlushEgress()
	}
}

// feeds returns the running watches. The Source's mutex is held.
func (e *egressFeeds) feeds() (out []*feed) {
	for _, d := range []*dynamicFeed{e.gateways, e.policies, e.service, e.pods} {
		if d != nil {
			out = append(out, d.feed)
		}
	}
	return out
}

// syncEgress passes the state of the watches to the resolver, and schedules an update. s.mu is held.
func (s *Source) syncEgress(behind bool) {
	e := s.egress
	e.resolver.SetSynced(egressresolver.Synced{
		Namespaces: !s.nsFeed.synced.IsZero(), LocalPods: !s.podFeed.synced.IsZero(), RemotePods: e.pods.read(),
		Behind: behind, GatewaysBehind: e.catchingUp || e.behind(time.Now()),
	})
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// FlushEgress publishes the pending egress update. It must not be called without Config.Egress.
func (s *Source) FlushEgress() {
	e := s.egress
	e.publishing.Lock()
	defer e.publishing.Unlock()
	s.mu.Lock()
	u := e.resolver.Take()
	s.mu.Unlock()
	if u != nil {
		s.cfg.Egress(u)
	}
}

// AnnouncedEgress adds the addresses of another node's new pod to the clients, before the pod's status has them. It must
// not be called without Config.Egress, nor from Config.AnnotatedPod.
func (s *Source) AnnouncedEgress(node string, p announce.Pod) {
	s.mu.Lock()
	holder := s.egress.pods != nil
	if holder {
		s.egress.resolver.Announced(node, model.PodName{Namespace: p.Namespace, Name: p.Name}, model.ShortUID(p.UID), p.Addresses, time.Now())
	}
	s.mu.Unlock()
	if holder {
		s.FlushEgress()
	}
}

// keepFeed starts or stops an egress watch. s.mu is held.
func (s *Source) keepFeed(ctx context.Context, running *sync.WaitGroup, slot **dynamicFeed, needed bool, create func() *dynamicFeed) {
	switch d := *slot; {
	case needed && d == nil:
		d = create()
		ctx, cancel := context.WithCancel(ctx)
		d.s, d.lastWait, d.tried, d.stop = s, lastWait, make(chan struct{}), cancel
		*slot = d
		running.Go(func() { d.run(ctx) })
		s.log.Info("started a watch for egress addresses", "watch", d.name)
	case !needed && d != nil:
		d.stop()
		d.end()
		d.forget()
		*slot = nil
		s.log.Info("stopped a watch for egress addresses", "watch", d.name)
	}
}

// watchEgress starts or stops the watches of the two kinds, and adds their objects to in. It reports whether a snapshot
// may be built. The first one waits briefly for both kinds, so that a restarted agent finds its addresses in it.
func (s *Source) watchEgress(ctx context.Context, running *sync.WaitGroup, in *watch.Input, synced bool) (settled bool) {
	e := s.egress
	needed := synced && watch.EgressNeeded(in.Objects, s.publisher.EgressBefore)
	s.mu.Lock()
	defer s.mu.Unlock()
	kind := func(kind, version, resource string, object func() metav1.Object) func() *dynamicFeed {
		return func() *dynamicFeed {
			group, _, _ := strings.Cut(version, "/")
			return &dynamicFeed{forget: func() {}, feed: &feed{
				name: resource + "." + group, resource: resource + "." + group, expected: true, sample: &item{}, contents: entries(kind, s.opt),
				source: itemsAt(s.cfg.Clients.V3, "/apis/"+version+"/"+resource, object),
				onChange: func() {
					e.catchingUp, e.unbuilt = e.catchingUp || e.behind(time.Now()), true
					s.changed()
				},
			}}
		}
	}
	if needed && e.gateways == nil {
		e.started = time.Now()
		s.changedAfter(egressWait)
	}
	s.keepFeed(ctx, running, &e.gateways, needed, kind(watch.KindEgressGateway, egressapi.SchemeGroupVersion.String(), egressapi.Resource,
		func() metav1.Object { return &egressapi.EgressGateway{} }))
	s.keepFeed(ctx, running, &e.policies, needed, kind(watch.KindEgressPolicy, v3.SchemeGroupVersion.String(), "egressgatewaypolicies",
		func() metav1.Object { return &v3.EgressGatewayPolicy{} }))
	s.keepFeed(ctx, running, &e.service, needed, s.apiService)
	if e.unbuilt = false; needed {
		in.GatewaysRead, in.EgressPoliciesRead = addEgressKind(in, e.gateways.feed), addEgressKind(in, e.policies.feed)
		addAPIService(in, e.service.feed)
	}
	if e.pods != nil {
		if p, ok := e.pods.problem(); ok {
			in.Problems = append(in.Problems, p)
		}
	}
	unanswered := func(d *dynamicFeed) bool { return d.synced.IsZero() && d.failing == nil }
	return !needed || !s.ready.IsZero() || time.Since(e.started) >= egressWait || !unanswered(e.gateways) && !unanswered(e.policies) && !unanswered(e.service)
}

// addEgressKind adds the objects and the problem of one watch to in. The Source's mutex is held.
func addEgressKind(in *watch.Input, f *feed) egressresolver.Read {
	for _, e := range f.contents.(*table[entry]).rows {
		e.add(in)
	}
	p, refused := f.problem()
	if refused {
		in.Problems = append(in.Problems, p)
	}
	switch {
	case !f.synced.IsZero():
		return egressresolver.Read{}
	case !refused && !f.absent():
		return egressresolver.Read{Pending: true}
	case apierrors.IsForbidden(f.failing):
		return egressresolver.Read{Refused: "the agent may not watch " + f.resource + "; apply the ClusterRole of this release"}
	}
	return egressresolver.Read{Refused: "the API server does not serve " + f.resource + "; apply the CustomResourceDefinitions of this release"}
}

// watchClients starts or stops the watch of other nodes' pods. It is called after a snapshot was built.
func (s *Source) watchClients(ctx context.Context, running *sync.WaitGroup) {
	e := s.egress
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keepFeed(ctx, running, &e.pods, e.resolver.NeedsRemotePods(), s.clientPods)
	e.catchingUp = e.catchingUp && e.unbuilt || e.behind(time.Now())
	s.tellPending()
}

// clientPods returns the watch of other nodes' pods.
func (s *Source) clientPods() *dynamicFeed {
	r := s.egress.resolver
	contents := newTable(func(old *egressresolver.Pod, obj metav1.Object) (*egressresolver.Pod, bool) {
		now := readEgressPod(obj.(*corev1.Pod))
		if now != nil {
			now.UID = model.ShortUID(now.UID)
		}
		if now.Equal(old) {
			return old, false
		}
		return now, true
	})
	contents.moved = func(_ string, old, now **egressresolver.Pod) {
		if now != nil && *now != nil {
			r.SetPod(*now, time.Now())
		} else if old != nil && *old != nil {
			r.RemovePod((*old).PodName, false)
		}
	}
	return s.remotePodFeed(&feed{name: "egress clients on other nodes", sample: &corev1.Pod{}, strip: stripClientPod, onChange: s.tellPending}, contents)
}

// readEgressPod returns nil for a pod that uses its node's network or has finished.
func readEgressPod(p *corev1.Pod) *egressresolver.Pod {
	if p.Spec.HostNetwork || p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed {
		return nil
	}
	out := &egressresolver.Pod{
		PodName: model.PodName{Namespace: p.Namespace, Name: p.Name}, UID: string(p.UID), StaticUID: p.Annotations[annotationStatic],
		Node: p.Spec.NodeName, Created: p.CreationTimestamp.Time, Terminating: p.DeletionTimestamp != nil,
		Selection: egressresolver.ReadSelection(p.Annotations),
	}
	for _, ip := range p.Status.PodIPs {
		if a, err := netip.ParseAddr(ip.IP); err == nil && !slices.Contains(out.Addresses, a.Unmap()) {
			out.Addresses = append(out.Addresses, a.Unmap())
		}
	}
	return out
}

// stripClientPod reduces a pod to the fields that readEgressPod reads.
func stripClientPod(obj any) (any, error) {
	p, ok := obj.(*corev1.Pod)
	if !ok {
		return obj, nil
	}
	out := &corev1.Pod{ObjectMeta: bare(&p.ObjectMeta)}
	if hash := p.Annotations[annotationStatic]; hash != "" {
		out.Annotations = map[string]string{annotationStatic: hash}
	}
	keepEgressAnnotations(&out.ObjectMeta, p.Annotations)
	out.DeletionTimestamp, out.Spec.NodeName, out.Spec.HostNetwork = p.DeletionTimestamp, p.Spec.NodeName, p.Spec.HostNetwork
	out.Status.Phase, out.Status.PodIPs = p.Status.Phase, p.Status.PodIPs
	return out, nil
}

// keepEgressAnnotations copies the egress annotations to a stripped object.
func keepEgressAnnotations(to *metav1.ObjectMeta, from map[string]string) {
	for key, value := range from {
		if strings.HasPrefix(key, egressresolver.AnnotationPrefix) {
			metav1.SetMetaDataAnnotation(to, key, value)
		}
	}
}
