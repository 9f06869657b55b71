// Package publish writes the results of benchmarks into the manual. It derives the summary at the top of benchmarks.md
// from the published tables, so the summary cannot disagree with them.
package publish

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// The pages with results. They are in one directory.
const (
	benchmarksPage = "benchmarks.md"
	comparisonPage = "comparison.md"
)

// Marks are the two lines of a page between which a benchmark writes.
type Marks struct{ Begin, End string }

// Target returns the marks of a make target that writes one section.
func Target(name string) Marks {
	return Marks{
		Begin: "<!-- results: written by make " + name + " -->",
		End:   "<!-- end of results of make " + name + " -->",
	}
}

// Parts returns the marks of the section with these parts of `make bench`, which are separated by commas.
func Parts(names string) Marks {
	return Marks{
		Begin: "<!-- results of " + names + ": written by make bench -->",
		End:   "<!-- end of results -->",
	}
}

// cut splits a page at the marks, and omits them.
func (m Marks) cut(page string) (head, results, tail string, err error) {
	head, rest, _ := strings.Cut(page, m.Begin)
	results, tail, found := strings.Cut(rest, m.End)
	if !found {
		return "", "", "", fmt.Errorf("want the lines %q and %q, in this order", m.Begin, m.End)
	}
	return head, results, tail, nil
}

// Write replaces the text between the marks of the page at path. It then updates the summary, if the same directory has
// a benchmarks.md with one.
func Write(path string, marks Marks, results string) error {
	if err := replace(path, marks, results); err != nil {
		return err
	}
	return writeSummary(filepath.Dir(path))
}

func replace(path string, marks Marks, results string) error {
	page, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	head, _, tail, err := marks.cut(string(page))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	text := head + marks.Begin + "\n\n" + strings.TrimSpace(results) + "\n\n" + marks.End + tail
	return os.WriteFile(path, []byte(text), 0o644)
}

func writeSummary(dir string) error {
	pages := map[string]string{}
	for _, name := range []string{benchmarksPage, comparisonPage} {
		page, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		pages[name] = string(page)
	}
	if !strings.Contains(pages[benchmarksPage], summaryMarks.Begin) {
		return nil
	}
	return replace(filepath.Join(dir, benchmarksPage), summaryMarks, summary(pages))
}
