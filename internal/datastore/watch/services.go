package watch

import (
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/internal/model"
)

// Services joins Services with their EndpointSlices incrementally. The cost of a change depends on the size of that
// Service, not of the cluster (I8). It is safe for concurrent use.
type Services struct {
	publish func(model.ServiceID, *model.Service)

	mu         sync.Mutex
	services   map[model.ServiceID]*serviceParts
	sliceOwner map[model.Object]model.ServiceID // the Service of each EndpointSlice
}

// serviceParts holds a Service and its EndpointSlices, which may arrive in any order.
type serviceParts struct {
	service   *model.Service // its endpoints may be outdated; nil if the Service object does not exist
	slices    []namedSlice   // most Services have one or two, for which a map would take 900 bytes
	published *model.Service
}

type namedSlice struct {
	name string
	endpointSlice
}

func (j *serviceParts) removeSlice(name string) {
	j.slices = slices.DeleteFunc(j.slices, func(x namedSlice) bool { return x.name == name })
}

// ready returns a new list of the ready endpoints of one address family. If there are none, it returns the terminating
// endpoints that are still serving, as kube-proxy does (pkg/proxy/topology.go).
func (j *serviceParts) ready(v6 bool) []endpoint {
	var ready, ending [][]endpoint
	for _, x := range j.slices {
		if x.v6 == v6 && len(x.ready) > 0 {
			ready = append(ready, x.ready)
		} else if x.v6 == v6 && len(x.terminating) > 0 {
			ending = append(ending, x.terminating)
		}
	}
	if len(ready) == 0 {
		ready = ending
	}
	return slices.Concat(ready...)
}

// NewServices returns an empty Services. publish is called for each new or changed Service, and with nil for a deleted
// one. It must not block or call methods of Services.
func NewServices(publish func(model.ServiceID, *model.Service)) *Services {
	return &Services{publish: publish, services: map[model.ServiceID]*serviceParts{}, sliceOwner: map[model.Object]model.ServiceID{}}
}

// ServicesNeeded reports whether the BGPConfiguration "default" has ranges of Service addresses to advertise.
func ServicesNeeded(objects []Sourced) bool {
	return slices.ContainsFunc(objects, func(o Sourced) bool {
		c, ok := o.value.(bgpConfiguration)
		return ok && c.node == "" && !c.config.Services.Empty()
	})
}

// ServiceObject reports whether Services.Set handles objects of this kind.
func ServiceObject(kind string) bool { return kind == KindService || kind == KindEndpointSlice }

// Set adds or replaces a Service or an EndpointSlice.
func (s *Services) Set(o *Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch v := o.value.(type) {
	case model.Service:
		j := s.at(v.ID)
		j.service = &v
		s.publishIfChanged(v.ID, j)
	case endpointSlice:
		if of, ok := s.sliceOwner[o.Key]; ok && of != v.service {
			s.remove(o.Key)
		}
		s.sliceOwner[o.Key] = v.service
		j := s.at(v.service)
		j.removeSlice(o.Key.Name)
		j.slices = append(j.slices, namedSlice{o.Key.Name, v})
		s.publishIfChanged(v.service, j)
	default: // the new version is irrelevant to advertisement
		s.remove(o.Key)
	}
}

// Remove deletes a Service or an EndpointSlice.
func (s *Services) Remove(key model.Object) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.remove(key)
}

func (s *Services) remove(key model.Object) {
	id, ok := s.sliceOwner[key]
	switch {
	case ok:
		delete(s.sliceOwner, key)
	case key.Kind == KindService:
		id = model.ServiceID{Namespace: key.Namespace, Name: key.Name}
	default:
		return
	}
	j := s.services[id]
	if j == nil {
		return
	}
	if ok {
		j.removeSlice(key.Name)
	} else {
		j.service = nil
	}
	s.publishIfChanged(id, j)
}

func (s *Services) at(id model.ServiceID) *serviceParts {
	j := s.services[id]
	if j == nil {
		j = &serviceParts{}
		s.services[id] = j
	}
	return j
}

// publishIfChanged publishes a Service if it differs from the version that was published last.
func (s *Services) publishIfChanged(id model.ServiceID, j *serviceParts) {
	var now *model.Service
	if j.service != nil {
		v := *j.service
		for i := range v.Ready {
			v.Ready[i], v.Endpoints[i] = countByNode(j.ready(i == 1))
		}
		v.Forwarding = j.forwarding()
		now = &v
	}
	if j.service == nil && len(j.slices) == 0 {
		delete(s.services, id)
	}
	if !reflect.DeepEqual(now, j.published) {
		j.published = now
		s.publish(id, now)
	}
	j.service = j.published // frees the second copy
}

// Clear removes all objects and publishes the deletion of each Service.
func (s *Services) Clear() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range slices.Collect(maps.Keys(s.services)) {
		if s.services[id].published != nil {
			s.publish(id, nil)
		}
	}
	clear(s.services)
	clear(s.sliceOwner)
}
