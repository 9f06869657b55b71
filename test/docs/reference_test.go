package docs_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// section returns the text between a heading and the next one, or "" if the page has no such heading.
func section(page, heading string) string {
	_, after, _ := strings.Cut(page, "\n"+heading+"\n")
	text, _, _ := strings.Cut(after, "\n#")
	return text
}

var (
	citedTest = regexp.MustCompile("`([a-z0-9/-]+)\\.(Test[A-Za-z0-9_]+)`")
	link      = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading   = regexp.MustCompile(`(?m)^#+ (.*)$`)
	noAnchor  = regexp.MustCompile(`[^\p{L}\p{N} _-]`)
)

// TestCitedTests checks that architecture.md names a test for each invariant, and that each named test exists.
func TestCitedTests(t *testing.T) {
	text, err := os.ReadFile("internals/architecture.md")
	if err != nil {
		t.Fatal(err)
	}
	for i := range 8 {
		row := regexp.MustCompile(fmt.Sprintf(`(?m)^\| I%d \|.*$`, i+1)).FindString(string(text))
		if !citedTest.MatchString(row) {
			t.Errorf("architecture.md names no test for I%d", i+1)
		}
	}
	for _, m := range citedTest.FindAllStringSubmatch(string(text), -1) {
		files, err := filepath.Glob(filepath.Join("..", m[1], "*_test.go"))
		if err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(files, func(path string) bool {
			text, _ := os.ReadFile(path)
			return strings.Contains(string(text), "\nfunc "+m[2]+"(")
		}) {
			t.Errorf("architecture.md names %s of %s, which does not exist", m[2], m[1])
		}
	}
}

// anchors returns the anchors that GitHub generates for a page's headings.
func anchors(page string) map[string]bool {
	out := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(page, -1) {
		out[strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return out
}

// sourceFiles returns the paths of the repository's files that end in suffix.
func sourceFiles(t *testing.T, suffix string) (paths []string) {
	t.Helper()
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != ".." && (path == "../bin" || path == "../dist" || strings.HasPrefix(d.Name(), ".")):
			return filepath.SkipDir
		case strings.HasSuffix(path, suffix):
			paths = append(paths, path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// TestLinks checks that each relative link in the repository's Markdown files points to an existing file and heading.
func TestLinks(t *testing.T) {
	for _, page := range sourceFiles(t, ".md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range link.FindAllStringSubmatch(string(text), -1) {
			if strings.Contains(m[1], "://") {
				continue
			}
			path, anchor, _ := strings.Cut(m[1], "#")
			to := page
			if path != "" {
				to = filepath.Join(filepath.Dir(page), path)
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s links to %s, which does not exist", page, m[1])
				continue
			}
			if anchor == "" {
				continue
			}
			target, err := os.ReadFile(to)
			if err != nil {
				t.Error(err)
			} else if !anchors(string(target))[anchor] {
				t.Errorf("%s links to %s: there is no such heading", page, m[1])
			}
		}
	}
}
