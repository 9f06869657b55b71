package nftables

import (
	"maps"
	"slices"
	"strings"
)

// Linux searches the whole set for each range that it removes from a set of prefixes, and does not reschedule meanwhile
// (nft_pipapo_remove). Removing 18,000 of 20,000 prefixes locks up a CPU for more than a minute. A transaction that
// removes many prefixes therefore deletes the set and creates it again. It has to rewrite the chains that use the set.
const (
	maxRemovals    = 64      // removing this many prefixes costs about as much as filling the set again
	maxRemovalCost = 100_000 // removals times members; about 50 ms
)

// tooManyRemovals reports whether replacing a set is cheaper than removing its obsolete members.
func (t *table) tooManyRemovals(name string) bool {
	want, is := t.sets[name], t.actual.sets[name]
	if want == nil || is == nil || !want.ranges() || t.isRefused(object{set: name}) {
		return false
	}
	keys := maps.Keys(t.membersDue[name])
	if t.setsDue[name] {
		keys = maps.Keys(is.members)
	}
	removals := 0
	for key := range keys {
		_, there := is.members[key]
		if _, wanted := want.members[key]; there && !wanted {
			removals++
		}
	}
	return removals > maxRemovals && removals*len(is.members) > maxRemovalCost
}

// costlySets returns the sets that are replaced instead of edited, sorted.
func (t *table) costlySets() []string {
	if t.keep { // the previous agent's chains may use the sets
		return nil
	}
	due := slices.Concat(slices.Collect(maps.Keys(t.setsDue)), slices.Collect(maps.Keys(t.membersDue)))
	slices.Sort(due)
	return slices.DeleteFunc(slices.Compact(due), func(name string) bool { return !t.tooManyRemovals(name) })
}

// deleteCostlySets starts the plan with the deletion of the sets that are replaced, and returns the state after it.
// A packet that began with the old rules still finds all members of the old set. The new rules use its stand-in.
func (t *table) deleteCostlySets(p *plan, from State) State {
	sets := t.costlySets()
	if len(sets) == 0 {
		return from
	}
	from.chains, from.sets = maps.Clone(from.chains), maps.Clone(from.sets)
	for _, name := range slices.Sorted(maps.Keys(from.chains)) {
		// Flush chains that use the sets, and chains with a pending update, whose old rules are unknown.
		if c := t.chains[name]; c != nil && (c.adopt || !t.chainsDue[name] && !c.usesAny(sets)) {
			continue
		}
		p.do(object{}, "flush chain", name)
		empty := standing{base: from.chains[name].base}
		from.chains[name], p.chains[name], t.chainsDue[name] = empty, &empty, true
	}
	for _, name := range sets {
		p.do(object{}, "delete set", name)
		delete(from.sets, name)
		t.setsDue[name] = true
	}
	return from
}

func (c *chain) usesAny(sets []string) bool {
	return slices.ContainsFunc(c.rules, func(r rule) bool {
		return slices.ContainsFunc(sets, func(name string) bool { return strings.Contains(r.text, "@"+name) })
	})
}
