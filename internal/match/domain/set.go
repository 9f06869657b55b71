package domain

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// Set is an immutable set of names and wildcards. The nil Set is empty.
type Set struct {
	id        string
	patterns  []string            // sorted
	wildcards map[string][]string // from the text after "*." to the texts before it
}

// NewSet returns the set of patterns that Parse has returned. It returns nil for none.
func NewSet(patterns ...string) *Set {
	if len(patterns) == 0 {
		return nil
	}
	s := &Set{patterns: slices.Compact(slices.Sorted(slices.Values(patterns))), wildcards: map[string][]string{}}
	s.id = fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(s.patterns, " "))))
	for _, p := range s.patterns {
		if before, after, ok := strings.Cut(p, "*."); ok {
			s.wildcards[after] = append(s.wildcards[after], before)
		}
	}
	return s
}

// ID is equal for sets with the same patterns, also after a restart.
func (s *Set) ID() string {
	if s == nil {
		return ""
	}
	return s.id
}

// Patterns returns the sorted patterns. The caller must not change them.
func (s *Set) Patterns() []string {
	if s == nil {
		return nil
	}
	return s.patterns
}

// String returns the first patterns and the number of the others.
func (s *Set) String() string {
	const shown = 3
	all := s.Patterns()
	if len(all) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(all[:shown], ", "), len(all)-shown)
	}
	return strings.Join(all, ", ")
}

// Match returns the first of the names that a pattern matches, or "".
func (s *Set) Match(names Names) string {
	if s == nil {
		return ""
	}
	for name := range names.All() {
		if s.matches(name) {
			return name
		}
	}
	return ""
}

func (s *Set) matches(name string) bool {
	if _, ok := slices.BinarySearch(s.patterns, name); ok {
		return true
	}
	for i := range len(name) {
		if name[i] != '.' {
			continue
		}
		for _, before := range s.wildcards[name[i+1:]] {
			if len(before) < i && strings.HasPrefix(name, before) {
				return true
			}
		}
	}
	return false
}
