package flowscmd

import (
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// unknownNamespaces returns a hint for each namespace of the filter that no record has.
func (f *filter) unknownNamespaces(records []flows.Record) (hints []string) {
	if len(f.namespaces) == 0 {
		return nil
	}
	known := map[string]bool{}
	for i := range records {
		known[records[i].Source.Namespace] = true
		known[records[i].Dest.Namespace] = true
	}
	delete(known, "")
	all := slices.Sorted(maps.Keys(known))
	for _, name := range f.namespaces {
		if known[name] {
			continue
		}
		hint := "No record has the namespace " + name
		similar := slices.DeleteFunc(slices.Clone(all), func(other string) bool { return !strings.Contains(other, name) })
		if len(similar) > 0 {
			hint += "; did you mean " + plural.List(similar, 5) + "?"
		} else if len(all) > 0 {
			hint += "; the records have " + plural.List(all, 5)
		}
		hints = append(hints, hint)
	}
	return hints
}
