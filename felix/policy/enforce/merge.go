package enforce

import (
	"cmp"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
)

// merge returns one delta with the net effect of consecutive deltas.
func (g *gate) merge(deltas []*policy.Delta) *policy.Delta {
	out := &policy.Delta{}
	sets := setEdits{}
	chains, endpoints := map[policy.ChainID]*policy.Chain{}, map[string]*policy.Endpoint{} // nil: removed
	for _, d := range deltas {
		out.Host = cmp.Or(d.Host, out.Host)
		sets.apply(d)
		for i := range d.Chains {
			chains[d.Chains[i].ID] = &d.Chains[i]
		}
		for _, id := range d.GoneChains {
			chains[id] = nil
		}
		for i := range d.Endpoints {
			endpoints[d.Endpoints[i].Interface] = &d.Endpoints[i]
		}
		for _, name := range d.GoneEndpoints {
			endpoints[name] = nil
		}
	}
	sets.addTo(out)
	for _, id := range slices.SortedFunc(maps.Keys(chains), policy.ChainID.Compare) {
		if c := chains[id]; c != nil {
			out.Chains = append(out.Chains, *c)
		} else if g.chains[id] {
			out.GoneChains = append(out.GoneChains, id)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(endpoints)) {
		if ep := endpoints[name]; ep != nil {
			out.Endpoints = append(out.Endpoints, *ep)
		} else if g.endpoints[name] {
			out.GoneEndpoints = append(out.GoneEndpoints, name)
		}
	}
	return out
}

// setEdit is the net change of one set.
type setEdit struct {
	set     policy.Set // without members
	existed bool       // the backend has the set
	created bool       // members lists every member
	removed bool
	members map[policy.Member]bool // true: added; false: removed
}

type setEdits map[policy.SetID]*setEdit

// of returns the edit of a set. existed is used for a set's first edit only.
func (s setEdits) of(id policy.SetID, existed bool) *setEdit {
	if s[id] == nil {
		s[id] = &setEdit{existed: existed, members: map[policy.Member]bool{}}
	}
	return s[id]
}

func (s setEdits) apply(d *policy.Delta) {
	for _, set := range d.NewSets {
		e := s.of(set.ID, false)
		clear(e.members)
		e.change(set.Members, true)
		set.Members = nil
		e.set, e.created, e.removed = set, true, false
	}
	for _, c := range d.ChangedSets {
		e := s.of(c.ID, true)
		e.set.ID, e.set.Kind, e.set.Family = c.ID, c.Kind, c.Family
		e.change(c.Remove, false)
		e.change(c.Add, true)
	}
	for _, id := range d.GoneSets {
		s.of(id, true).removed = true
	}
}

// change adds or removes members. Opposite changes of one member cancel.
func (e *setEdit) change(members []policy.Member, add bool) {
	for _, m := range members {
		if _, opposite := e.members[m]; opposite {
			delete(e.members, m)
		} else {
			e.members[m] = add
		}
	}
}

// addTo writes the edits into a delta. A set that was removed and created again is listed as new: backends replace
// its members.
func (s setEdits) addTo(d *policy.Delta) {
	for _, id := range slices.Sorted(maps.Keys(s)) {
		e := s[id]
		c := policy.SetChange{ID: id, Kind: e.set.Kind, Family: e.set.Family}
		for _, m := range slices.SortedFunc(maps.Keys(e.members), policy.Member.Compare) {
			if e.members[m] {
				c.Add = append(c.Add, m)
			} else {
				c.Remove = append(c.Remove, m)
			}
		}
		switch {
		case e.removed && e.existed:
			d.GoneSets = append(d.GoneSets, id)
		case e.removed:
		case e.created:
			e.set.Members = c.Add
			d.NewSets = append(d.NewSets, e.set)
		case len(e.members) > 0:
			d.ChangedSets = append(d.ChangedSets, c)
		}
	}
}
