package policies

import (
	"maps"
	"slices"
)

// removal is one part of a set that can be left out: an object, a field or an element of a list.
type removal struct {
	object int
	path   []any // of keys and indexes; empty for the whole object
}

// removals lists the parts of a set, each before its own parts. Of the layout's objects only the labels can go.
func (s *Set) removals() []removal {
	var out []removal
	var walk func(object int, path []any, value any)
	visit := func(object int, path []any, step, value any) {
		path = append(slices.Clone(path), step)
		out = append(out, removal{object, path})
		walk(object, path, value)
	}
	walk = func(object int, path []any, value any) {
		switch v := value.(type) {
		case map[string]any:
			for _, key := range slices.Sorted(maps.Keys(v)) {
				visit(object, path, key, v[key])
			}
		case []any:
			for i := range v {
				visit(object, path, i, v[i])
			}
		}
	}
	for i, o := range s.Objects {
		if labels, ok := o["metadata"].(fields)["labels"]; ok {
			visit(i, []any{"metadata"}, "labels", labels)
		}
		if Fixed(o) {
			continue
		}
		if o["kind"] != "Tier" { // a policy cannot be without its tier
			out = append(out, removal{object: i})
		}
		walk(i, []any{"spec"}, o["spec"])
	}
	return out
}

// without returns a copy of the set that lacks a part. Unchanged objects are shared.
func (s *Set) without(r removal) *Set { return s.with(r, nil) }

// with is like without, but puts a value other than nil in the place of a field.
func (s *Set) with(r removal, value any) *Set {
	out := &Set{Seed: s.Seed, Objects: slices.Clone(s.Objects)}
	if len(r.path) == 0 {
		out.Objects = slices.Delete(out.Objects, r.object, r.object+1)
	} else {
		out.Objects[r.object] = replace(s.Objects[r.object], r.path, value).(fields)
	}
	return out
}

func replace(in any, path []any, value any) any {
	last := len(path) == 1
	if key, ok := path[0].(string); ok {
		m := maps.Clone(in.(fields))
		switch {
		case !last:
			m[key] = replace(m[key], path[1:], value)
		case value != nil:
			m[key] = value
		default:
			delete(m, key)
		}
		return m
	}
	i, elements := path[0].(int), slices.Clone(in.([]any))
	if last {
		return slices.Delete(elements, i, i+1)
	}
	elements[i] = replace(elements[i], path[1:], value)
	return elements
}

// Shrink removes objects, and then their parts, as long as the set still fails.
func Shrink(s *Set, fails func(*Set) bool) *Set {
	for _, wholeObjects := range []bool{true, false} {
		for i := 0; i < len(s.removals()); i++ {
			r := s.removals()[i]
			// Felix needs its failsafe ports to reach the API server, and exits if the pools' tunnels change.
			kind := s.Objects[r.object]["kind"]
			if wholeObjects && len(r.path) > 0 || kind == "FelixConfiguration" || kind == "IPPool" {
				continue
			}
			if smaller := s.without(r); fails(smaller) {
				s = smaller
				i-- // the next part now has this index
			}
		}
	}
	return s
}
