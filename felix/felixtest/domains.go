package felixtest

import (
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// matchesLabels reports whether a name has the labels of a pattern, in which "*" stands for one or more labels.
func matchesLabels(pattern, name []string) bool {
	switch {
	case len(pattern) == 0 || len(name) == 0:
		return len(pattern) == len(name)
	case pattern[0] == "*":
		return matchesLabels(pattern[1:], name[1:]) || matchesLabels(pattern, name[1:])
	}
	return pattern[0] == name[0] && matchesLabels(pattern[1:], name[1:])
}

func anyDomain(patterns, names []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return matchesLabels(strings.Split(pattern, "."), strings.Split(name, ".")) })
	})
}

// anySetDomain reports whether a network set that the rule selects has one of the names.
func (w *World) anySetDomain(pol *model.Policy, r *model.EntityRule, names []string) bool {
	for _, s := range w.NetworkSets {
		if anyDomain(s.Domains, names) && w.chosen(pol, r, w.setLabels(&s)) {
			return true
		}
	}
	return false
}
