package kube

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// dnsFeed returns the watch for a key of watch.DNSServicesNeeded.
func (s *Source) dnsFeed(id model.ServiceID) *feed {
	name, narrow := "the DNS "+id.String(), byField("metadata.name", id.Name)
	if id == watch.ClusterDNS {
		name, narrow = "the DNS Services of "+id.Namespace, nil // no selector matches a name or a label
	}
	contents := newTable(func(old watch.DNSService, obj metav1.Object) (now watch.DNSService, changed bool) {
		if service := obj.(*corev1.Service); id != watch.ClusterDNS || watch.IsClusterDNS(service) {
			now = watch.NewDNSService(service)
		}
		return now, !reflect.DeepEqual(old, now)
	})
	return &feed{
		s: s, name: name, resource: "services", contents: contents, sample: &corev1.Service{},
		source:   kubeapi.Typed(s.cfg.Clients.Core.CoreV1().Services(id.Namespace), narrow),
		onChange: s.changed, lastWait: lastWait, tried: make(chan struct{}),
	}
}

// watchDNSServices starts and stops the watches of trusted Services, and adds their contents to in. It reports whether
// policies have DNS names, and each watch has synced or failed.
func (s *Source) watchDNSServices(ctx context.Context, running *sync.WaitGroup, in *watch.Input) (settled bool) {
	if s.policy == nil {
		return false
	}
	in.HasDomains, in.DNSServices = s.policy.policies.HasDomains(), map[model.ServiceID]watch.DNSServices{}
	needed, feeds := watch.DNSServicesNeeded(in, s.opt), s.policy.dns
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, f := range feeds {
		if !slices.Contains(needed, id) {
			f.stop()
			f.end()
			delete(feeds, id)
		}
	}
	settled = in.HasDomains
	for _, id := range needed {
		f := feeds[id]
		if f == nil {
			ctx, cancel := context.WithCancel(ctx)
			f = &dynamicFeed{feed: s.dnsFeed(id), stop: cancel}
			feeds[id] = f
			running.Go(func() { f.run(ctx) })
		}
		settled = settled && (f.read() || f.failing != nil)
		p, refused := f.problem()
		if refused {
			in.Problems = append(in.Problems, p)
		}
		if f.read() || refused {
			in.DNSServices[id] = watch.DNSServices{Items: slices.Collect(maps.Values(f.contents.(*table[watch.DNSService]).rows)), Refused: refused}
		}
	}
	return settled
}

// publishedDNSServers is called after each snapshot with the result of watchDNSServices. The first policy with DNS names
// is pending until then, so that no pod starts before its answers are read. s.mu is held.
func (s *Source) publishedDNSServers(settled bool) {
	if s.policy != nil && s.policy.dnsPublished != settled {
		s.policy.dnsPublished = settled
		s.tellPending()
	}
}
