package v3

import (
	"regexp"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/api/v3/internal/facts"
)

// TestColumnPaths checks that each column names a field of its kind. The API server accepts any path, and prints an
// empty cell for a wrong one.
func TestColumnPaths(t *testing.T) {
	index := regexp.MustCompile(`\[.*?\]`)
	for _, k := range crds(t) {
		fields := map[string]bool{k.Kind + " .metadata.creationTimestamp": true}
		for _, l := range k.Lines() {
			field, _ := facts.Parse(l)
			fields[field] = true
		}
		useful := false
		for _, c := range k.Columns {
			if !fields[k.Kind+" "+index.ReplaceAllString(c.JSONPath, "[]")] {
				t.Errorf("%s: column %s: no field %s", k.Kind, c.Name, c.JSONPath)
			}
			useful = useful || !strings.HasPrefix(c.JSONPath, ".metadata")
		}
		if !useful {
			t.Errorf("%s has only name and age", k.Kind)
		}
	}
}
