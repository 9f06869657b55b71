package nftables

import (
	"maps"
	"slices"
	"strings"
)

// On Linux 6.1 the rules of a transaction take effect before its new members of sets of prefixes do (nft_pipapo_commit
// runs last). A rule would find a new set empty for a moment, and so drop allowed packets or pass denied ones. Such a set
// is therefore filled by an earlier transaction than the one that refers to it.

// standInSuffix ends the name of the copy that rules use while a set is replaced.
const standInSuffix = "-copy"

// prefill plans the creation of the new sets of prefixes, and reports whether there are any. No rule uses them yet.
func (t *table) prefill(p *plan) bool {
	var names []string
	for name := range t.setsDue {
		if s := t.sets[name]; s != nil && s.ranges() && len(s.members) > 0 && t.actual.sets[name] == nil && !t.isRefused(object{set: name}) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return false
	}
	if !t.actual.there {
		p.addTable()
	}
	if t.actual.sets[numberSet] == nil {
		t.addSet(p, t.sets[numberSet])
	}
	slices.Sort(names)
	for _, name := range names {
		s := t.sets[name]
		keys := slices.DeleteFunc(slices.Sorted(maps.Keys(s.members)), func(key string) bool { return t.isRefused(object{set: name, key: key}) })
		t.addSet(p, s)
		t.change(p, s, keys, true)
		for _, key := range keys {
			p.members = append(p.members, Member{Set: name, Key: key, Ranges: true})
		}
	}
	t.stamp(p, t.actual)
	p.partial = true
	return true
}

// addStandIns lets the rules use copies of the sets that the next plan replaces.
func (t *table) addStandIns() {
	if len(t.standIns) > 0 {
		return
	}
	for _, name := range t.costlySets() {
		if s := *t.sets[name]; len(s.members) > 0 {
			s.name += standInSuffix
			t.setSet(&s)
			t.standIns = append(t.standIns, name)
		}
	}
}

// removeStandIns returns the rules to the original sets.
func (t *table) removeStandIns() {
	if len(t.standIns) == 0 {
		return
	}
	for name, c := range t.chains {
		if c.usesAny(t.standIns) {
			t.chainsDue[name] = true
		}
	}
	for _, name := range t.standIns {
		t.removeSet(name + standInSuffix)
	}
	t.standIns = nil
}

func (t *table) withStandIns(rules []rule) []rule {
	if len(t.standIns) == 0 {
		return rules
	}
	rules = slices.Clone(rules)
	for i := range rules {
		for _, name := range t.standIns {
			rules[i].text = strings.ReplaceAll(rules[i].text, "@"+name, "@"+name+standInSuffix)
		}
	}
	return rules
}
