package watch

import (
	"fmt"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

var _ PolicySink = (*policy.Engine)(nil)

// world is a PolicySink that knows what it was told.
type world map[model.Object]model.PolicyInput

func (w world) Set(t model.PolicyInput) error { w[t.Key()] = t; return nil }
func (w world) Remove(key model.Object)       { delete(w, key) }

func (w world) host() model.HostPolicy {
	h, _ := w[model.HostPolicy{}.Key()].(model.HostPolicy)
	return h
}

func (w world) endpoint(id model.PolicyEndpointID) model.PolicyEndpoint {
	ep, _ := w[id.Object()].(model.PolicyEndpoint)
	return ep
}

func (w world) service(id model.ServiceID) []model.ServiceEndpoint {
	s, _ := w[id.Object()].(model.ServiceEndpoints)
	return s.Endpoints
}

// nodes are those that policies can select, by name.
func (w world) nodes() map[string]model.PolicyNode {
	out := map[string]model.PolicyNode{}
	for _, t := range w {
		if n, ok := t.(model.PolicyNode); ok {
			out[n.Name] = n
		}
	}
	return out
}

// pods lists endpoints shortly: "Pod ns/name cali1 [addresses] map[labels]".
func (w world) pods() []string {
	var out []string
	for _, t := range w {
		e, ok := t.(model.PolicyEndpoint)
		if !ok {
			continue
		}
		s := fmt.Sprintf("%s %s %v", e.ID, e.Interface, e.Addresses)
		if len(e.Labels) > 0 {
			s += fmt.Sprint(" ", e.Labels)
		}
		out = append(out, s)
	}
	slices.Sort(out)
	return out
}
