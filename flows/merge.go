package flows

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// Flow is the allowed or the denied traffic from one workload to a port of another, in both families and on all nodes.
// Each connection is counted once.
type Flow struct {
	// Source and Dest have the labels that all their identities share.
	Source    End        `json:"source"`
	Dest      End        `json:"dest"`
	Port      Port       `json:"port"`
	Services  []Service  `json:"services,omitempty"`
	Denied    bool       `json:"denied"`
	Decisions []Decision `json:"decisions,omitempty"` // a denied flow has only the denying ones
	Expiry    Expiry     `json:"expiredSeconds,omitempty"`
	// Stale is set if a connection began after the destination's DNS names had expired.
	Stale bool `json:"staleDomains,omitempty"`
	Counters
	Answered  bool      `json:"answered,omitempty"`
	Estimated bool      `json:"estimated,omitempty"`
	First     time.Time `json:"first"`
	Last      time.Time `json:"last"`
}

type endName struct {
	kind            Type
	namespace, name string
}

// nameOf ignores the network of a destination with DNS names, because its addresses change.
func nameOf(e End) endName {
	if len(e.Domains) > 0 {
		return endName{name: strings.Join(e.Domains, " ")}
	}
	return endName{e.Type, e.Namespace, e.Name}
}

func (n endName) compare(o endName) int {
	return cmp.Or(cmp.Compare(n.namespace, o.namespace), cmp.Compare(n.name, o.name), cmp.Compare(n.kind, o.kind))
}

// Merge combines the records of all reporters into flows, sorted by source, destination and port.
func Merge(records []Record) []Flow {
	type key struct {
		source, dest endName
		port         Port
	}
	groups := map[key][]*Record{}
	for _, answered := range []bool{true, false} { // the first records fill the sets of addresses
		for i := range records {
			if r := &records[i]; r.Answered == answered {
				k := key{nameOf(r.Source), nameOf(r.Dest), r.Port}
				groups[k] = append(groups[k], r)
			}
		}
	}
	out := make([]Flow, 0, len(groups))
	for _, k := range slices.SortedFunc(maps.Keys(groups), func(a, b key) int {
		return cmp.Or(a.source.compare(b.source), a.dest.compare(b.dest), cmp.Compare(a.port.Protocol, b.port.Protocol), cmp.Compare(a.port.Number, b.port.Number))
	}) {
		out = append(out, mergeGroup(groups[k])...)
	}
	return out
}

// sum is the total of the allowed records of one side.
type sum struct {
	Counters
	present, estimated, answered bool
}

// mergeGroup returns the allowed and the denied flow of records with the same ends and port.
func mergeGroup(records []*Record) (out []Flow) {
	allowed, denied := Flow{}, Flow{Denied: true}
	var source, dest, forwarded sum
	var translated Counters // the destination's node records these under the translating node
	deniedLater := false
	for _, r := range records {
		if r.Denied {
			denied.include(r)
			denied.Add(&r.Counters)
			denied.Estimated, deniedLater = denied.Estimated || r.Estimated, deniedLater || r.Reporter != Src
			continue
		}
		allowed.include(r)
		side := &forwarded
		switch {
		case r.Reporter == Src:
			side = &source
		case r.Reporter == Dst:
			side = &dest
		case r.SNAT:
			translated.Add(&r.Counters)
		}
		side.Add(&r.Counters)
		side.present, side.estimated, side.answered = true, side.estimated || r.Estimated, side.answered || r.Answered
	}
	dest.Add(&translated)
	best := dest
	for _, side := range []sum{source, forwarded} {
		if deniedLater { // the earlier nodes also counted the attempts that were denied
			side.present, side.Started = side.answered, min(side.Started, side.Established)
		}
		if side.better(&best) {
			best = side
		}
	}
	if best.present {
		allowed.Counters, allowed.Estimated = best.Counters, best.estimated
		out = append(out, allowed)
	}
	if deniedLater && len(denied.Services) == 0 {
		denied.Services = allowed.Services
	}
	if denied.Source.Identity != nil {
		out = append(out, denied)
	}
	return out
}

// better prefers exact counters, and then the side that has missed fewer connections.
func (s *sum) better(o *sum) bool {
	switch {
	case !s.present || !o.present:
		return s.present
	case s.estimated != o.estimated:
		return o.estimated
	}
	return s.Started > o.Started
}

// include adds a record without its counters.
func (f *Flow) include(r *Record) {
	if f.Source.Identity == nil {
		f.Port, f.First = r.Port, r.First
	}
	f.Source.include(r.Source)
	f.Dest.include(r.Dest)
	f.Answered, f.Stale = f.Answered || r.Answered, f.Stale || r.DNS.Expired
	f.Expiry.Update(r.Expiry, !r.Last.Before(f.Last))
	f.First, f.Last = earlier(f.First, r.First), later(f.Last, r.Last)
	if r.Service.Address.IsValid() && !slices.ContainsFunc(f.Services, r.Service.same) {
		f.Services = append(f.Services, r.Service)
	}
	for _, d := range r.Decisions {
		d.Staged = Outcome{} // a flow lists each enforced rule once
		if d.Denied == f.Denied && !slices.Contains(f.Decisions, d) {
			f.Decisions = append(f.Decisions, d)
		}
	}
}

// same ignores the address of a named Service, which has one for each family or node.
func (s Service) same(o Service) bool {
	return s == o || s.Name != "" && s.Name == o.Name && s.Namespace == o.Namespace && s.Address.Port() == o.Address.Port()
}

func (e *End) include(o End) {
	if e.Identity == nil {
		own := *o.Identity
		own.Labels = maps.Clone(own.Labels)
		e.Identity = &own
	}
	maps.DeleteFunc(e.Labels, func(key, value string) bool {
		other, ok := o.Labels[key]
		return !ok || other != value
	})
	for _, a := range o.Addresses {
		e.addAddress(a)
	}
	e.More = e.More || o.More
}
