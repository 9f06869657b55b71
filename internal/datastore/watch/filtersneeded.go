package watch

import "slices"

// FiltersNeeded reports whether a BGPPeer or the mesh names a BGPFilter.
func FiltersNeeded(objects []Sourced) bool {
	return slices.ContainsFunc(objects, func(o Sourced) bool {
		switch v := o.value.(type) {
		case bgpPeer:
			return len(v.Filters) > 0
		case bgpConfiguration:
			return len(v.config.MeshFilters) > 0
		}
		return false
	})
}
