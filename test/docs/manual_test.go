package docs_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/file"
	"github.com/causeway-net/causeway/tools/compat"
)

const (
	maxGuideWords  = 1200
	maxManualWords = 24_000
)

var (
	exampleBlock = regexp.MustCompile("(?ms)^```yaml\n# (deploy/(?:examples|containerlab)/\\S+)\n(.*?)^```")
	pagePath     = regexp.MustCompile(`\bdocs/[a-z0-9/-]+\.md`)
)

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func glob(t *testing.T, patterns ...string) (paths []string) {
	t.Helper()
	for _, pattern := range patterns {
		matches, err := filepath.Glob(pattern)
		if err != nil || len(matches) == 0 {
			t.Fatalf("%s matches no file: %v", pattern, err)
		}
		paths = append(paths, matches...)
	}
	return paths
}

func TestLength(t *testing.T) {
	total := 0
	for _, page := range glob(t, "../README.md", "*.md", "get-started/*.md", "concepts/*.md", "guides/*.md", "troubleshooting/*.md") {
		words := len(strings.Fields(readText(t, page)))
		if words > maxGuideWords {
			t.Errorf("%s has %d words; move details to the reference", page, words)
		}
		total += words
	}
	if total > maxManualWords {
		t.Errorf("the pages outside reference and internals have %d words, want at most %d", total, maxManualWords)
	}
}

// TestIndexes checks that an index links to each page.
func TestIndexes(t *testing.T) {
	for index, pages := range map[string][]string{
		"README.md":                 glob(t, "get-started/*.md", "concepts/*.md", "guides/*.md", "internals/*.md", "troubleshooting/faq.md"),
		"reference/README.md":       glob(t, "reference/[a-z]*.md"),
		"troubleshooting/README.md": glob(t, "troubleshooting/[a-eg-z]*.md"),
	} {
		text := readText(t, index)
		for _, page := range pages {
			target := strings.TrimPrefix(page, filepath.Dir(index)+"/")
			if !strings.Contains(text, "]("+target) {
				t.Errorf("%s has no link to %s", index, page)
			}
		}
	}
}

// TestExamples checks that each example of a page equals its file, and that agents accept the files.
func TestExamples(t *testing.T) {
	var manual strings.Builder
	for _, page := range glob(t, "*/*.md") {
		text := readText(t, page)
		manual.WriteString(text)
		for _, m := range exampleBlock.FindAllStringSubmatch(text, -1) {
			if readText(t, "../"+m[1]) != m[2] {
				t.Errorf("%s differs from its copy in %s", m[1], page)
			}
		}
	}
	for _, path := range glob(t, "../deploy/examples/*/*") {
		if !strings.Contains(manual.String(), strings.TrimPrefix(path, "../")) {
			t.Errorf("no page uses %s", path)
		}
	}
	for _, path := range append(glob(t, "../deploy/examples/*/*.*"), glob(t, "../deploy/examples/*/*/*")...) {
		if !strings.Contains(readText(t, path), "apiVersion: projectcalico.org/v3") {
			continue
		}
		result, err := file.Check([]string{path}, watch.Options{Policy: true, NamespaceLabels: true})
		if err != nil {
			t.Errorf("%s: %v", path, err)
			continue
		}
		for _, p := range result.Problems {
			// A directory ignores the fields that need the controller.
			if !p.Ignored {
				t.Errorf("%s: %s", path, p)
			}
		}
	}
}

// TestPathsInPrograms checks the pages that messages, comments and manifests name.
func TestPathsInPrograms(t *testing.T) {
	for _, path := range append(sourceFiles(t, ".go"), sourceFiles(t, ".yaml")...) {
		if strings.Contains(path, "/testdata/") || path == "../deploy/release/release_test.go" {
			continue
		}
		for _, page := range pagePath.FindAllString(readText(t, path), -1) {
			if _, err := os.Stat("../" + page); err != nil {
				t.Errorf("%s names %s, which does not exist", path, page)
			}
		}
	}
}

// TestFelixCount checks the stated number of working fields. A field with parts counts once.
func TestFelixCount(t *testing.T) {
	all, working := map[string]bool{}, map[string]bool{}
	for _, row := range readTables(t)[v3.KindFelixConfiguration] {
		name, _, _ := strings.Cut(strings.TrimPrefix(row.Name, ".spec."), ".")
		name = strings.TrimSuffix(name, "[]")
		all[name] = true
		if row.Status == compat.Works {
			working[name] = true
		}
	}
	count := regexp.MustCompile(fmt.Sprintf(`\b%d of (its )?%d fields`, len(working), len(all)))
	for _, page := range []string{"../README.md", "reference/compatibility.md"} {
		if !count.MatchString(readText(t, page)) {
			t.Errorf("%s must state that %d of %d fields work", page, len(working), len(all))
		}
	}
}
