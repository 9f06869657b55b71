package selector

import (
	"slices"
	"strings"
)

// Kubectl returns the selector in the notation of kubectl --selector, such as "app=web,tier in (a,b)". It returns ""
// for all(). ok is false if the selector uses an operator that Kubernetes label selectors do not have.
func (s *Selector) Kubectl() (text string, ok bool) {
	terms := []node{s.root}
	switch n := s.root.(type) {
	case all:
		return "", true
	case and:
		terms = n.of
	}
	parts := make([]string, len(terms))
	for i, n := range terms {
		if parts[i] = kubectlTerm(n); parts[i] == "" {
			return "", false
		}
	}
	return strings.Join(parts, ","), true
}

// kubectlTerm returns one requirement in kubectl's notation, or "" if there is no equivalent.
func kubectlTerm(n node) string {
	switch n := n.(type) {
	case has:
		return n.key
	case invert:
		if h, ok := n.of.(has); ok {
			return "!" + h.key
		}
	case equals:
		if n.not {
			return n.key + "!=" + n.value
		}
		return n.key + "=" + n.value
	case in:
		op := " in ("
		if n.not {
			op = " notin ("
		}
		return n.key + op + strings.Join(n.set, ",") + ")"
	}
	return ""
}

// DecidingKeys returns the sorted label keys that determine the result of MatchesLabels. If the selector does not match,
// these are the labels that are missing, have the wrong value or must be absent.
func (s *Selector) DecidingKeys(l Labels) []string {
	keys := decidingKeys(nil, l, s.root.matches(l), s.root)
	slices.Sort(keys)
	return slices.Compact(keys)
}

// decidingKeys appends the keys of the operands that evaluate to result.
func decidingKeys(to []string, l Labels, result bool, operands ...node) []string {
	for _, n := range operands {
		if n.matches(l) != result {
			continue
		}
		switch n := n.(type) {
		case invert:
			to = decidingKeys(to, l, !result, n.of)
		case and:
			to = decidingKeys(to, l, result, n.of...)
		case or:
			to = decidingKeys(to, l, result, n.of...)
		default:
			to = n.keys(to)
		}
	}
	return to
}
