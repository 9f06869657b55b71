package route

import (
	"maps"
	"slices"
)

// MultipathLinks returns the links among which a route of the main table balances, sorted. It omits a link on which one
// route has several next hops. The cost depends on the number of distinct sets of next hops, not on that of routes.
func (t *Table) MultipathLinks() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	maxHops := map[string]int{} // of one route, by link
	for _, g := range t.core.groups {
		if len(g.hops) < 2 || len(g.routes) == 0 {
			continue
		}
		hops := map[int32]int{}
		for _, h := range g.hops {
			hops[h.dev]++
			if l := t.core.links[h.dev]; l != nil {
				maxHops[l.name] = max(maxHops[l.name], hops[h.dev])
			}
		}
	}
	maps.DeleteFunc(maxHops, func(_ string, n int) bool { return n > 1 })
	return slices.Sorted(maps.Keys(maxHops))
}
