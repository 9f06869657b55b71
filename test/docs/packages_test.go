package docs_test

import (
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

var (
	packageRow  = regexp.MustCompile("(?m)^\\| `([^|]*)` \\|")
	productCode = regexp.MustCompile(`^\.\./((?:bgp|cni-plugin|felix|internal|ipam|takeover)(?:/.*)?)/[^/]*$`)
)

// TestPackages checks that each directory in internals/packages.md exists, and that the page lists each package of the
// product. Packages of test helpers, whose names end in "test", need no row.
func TestPackages(t *testing.T) {
	text, err := os.ReadFile("internals/packages.md")
	if err != nil {
		t.Fatal(err)
	}
	listed := map[string]bool{}
	for _, m := range packageRow.FindAllStringSubmatch(string(text), -1) {
		names := strings.Split(m[1], "`, `")
		for _, name := range names {
			if !strings.Contains(name, "/") {
				name = path.Join(path.Dir(names[0]), name)
			}
			listed[name] = true
			if _, err := os.Stat(path.Join("..", strings.TrimSuffix(name, "/*"))); err != nil {
				t.Errorf("internals/packages.md has %s, which does not exist", name)
			}
		}
	}
	for _, file := range sourceFiles(t, ".go") {
		m := productCode.FindStringSubmatch(file)
		if m == nil || listed[m[1]] || strings.HasSuffix(m[1], "test") || strings.Contains(file, "/testdata/") || strings.HasSuffix(file, "_test.go") {
			continue
		}
		t.Errorf("%s is missing in internals/packages.md", m[1])
		listed[m[1]] = true // one error for each package
	}
}
