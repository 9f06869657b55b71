package routes

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// expectation has exactly the routes that the neighbours must receive from Causeway.
type expectation struct {
	want view
	// added are the keys of want that Calico does not have. Their attributes are not compared.
	added map[string]bool
	// adjusted counts Calico's routes by the name of an adjustment that has changed or removed them.
	adjusted map[string]int
	equal    int // the routes that no adjustment has changed
}

// expect applies the adjustments to Calico's routes, except the one with the name omit.
func expect(f *facts, omit string) expectation {
	out := expectation{want: view{}, added: map[string]bool{}, adjusted: map[string]int{}}
	for key, calico := range f.calico {
		e := &entry{facts: f, want: f.calico.get(key)}
		e.to, e.prefix = splitKey(key)
		e.source = f.best[e.prefix]
		for _, a := range adjustments {
			if e.want == nil || a.name == omit {
				continue
			}
			before := *e.want
			a.apply(e)
			if e.want == nil || !e.want.equal(before) {
				out.adjusted[a.name]++
			}
		}
		if e.want == nil {
			continue
		}
		out.want[key] = *e.want
		if e.want.equal(calico) {
			out.equal++
		}
	}
	for _, to := range f.peerNames() {
		for prefix, l := range f.best {
			if key := to + " " + prefix.String(); f.calico.get(key) == nil && f.addedInMesh(to, l) {
				out.want[key] = attributes{}
				out.added[key] = true
			}
		}
	}
	return out
}

// differing returns the sorted keys of the routes that are missing, surplus or wrong.
func (x expectation) differing(got view) (out []string) {
	all := maps.Clone(x.want)
	maps.Copy(all, got)
	for key := range all {
		want, wanted := x.want[key]
		have, present := got[key]
		if wanted != present || !x.added[key] && !want.equal(withoutNodeMarks(key, have)) {
			out = append(out, key)
		}
	}
	slices.Sort(out)
	return out
}

// check returns errDiffers with the routes that differ, or nil.
func (x expectation) check(f *facts, got view) error {
	var text strings.Builder
	for _, key := range x.differing(got) {
		_, prefix := splitKey(key)
		fmt.Fprintf(&text, "\n%s\n    Calico:   %s\n    wanted:   %s\n    Causeway: %s\n    learned:  %s",
			key, toJSON(f.calico.get(key)), toJSON(x.want.get(key)), toJSON(got.get(key)), toJSON(f.best[prefix].route))
	}
	if text.Len() == 0 {
		return nil
	}
	return fmt.Errorf("%w:%s", errDiffers, text.String())
}

// withoutNodeMarks removes the communities that Causeway's nodes use among themselves.
func withoutNodeMarks(key string, a attributes) attributes {
	if to, _ := splitKey(key); neighbours[to].node {
		a.Communities = slices.DeleteFunc(slices.Clone(a.Communities), func(c string) bool {
			return c == "4294967295:1:0" || strings.HasPrefix(c, "4294967295:2:")
		})
	}
	return a
}

// get returns a copy of a route, or nil.
func (v view) get(key string) *attributes {
	a, ok := v[key]
	if !ok {
		return nil
	}
	return &a
}

func (a attributes) equal(b attributes) bool {
	return a.NextHop == b.NextHop && a.LocalPref == b.LocalPref && slices.Equal(a.Path, b.Path) && slices.Equal(a.Communities, b.Communities)
}

// accepted reports whether an export rule has accepted the route.
func (a *attributes) accepted() bool { return a != nil && slices.Contains(a.Communities, acceptedMark) }

func (a *attributes) add(communities ...string) {
	a.Communities = slices.Concat(a.Communities, communities)
	slices.Sort(a.Communities)
	a.Communities = slices.Compact(a.Communities)
}
