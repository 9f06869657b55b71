// Package generated writes and checks the generated parts of Markdown pages. A part stands between these two lines:
//
//	<!-- generated: COMMAND -->
//	<!-- end of generated part -->
package generated

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

const endMarker = "<!-- end of generated part -->"

var (
	part = regexp.MustCompile(`(?ms)^<!-- generated: [^\n]* -->$.*?^` + endMarker + `$`)
	// results matches the tables of the benchmarks, which have markers of their own.
	results = regexp.MustCompile(`(?ms)^<!-- results[^\n]* -->$.*?^<!-- end of results[^\n]* -->$`)
)

// Page is a Markdown file with generated parts.
type Page struct {
	Path    string
	Command string // writes the parts; the markers name it
}

// Sync compares the page's generated parts with texts, in order, and returns an error if they differ. With update it
// replaces them instead.
func (p Page) Sync(update bool, texts ...string) error {
	old, err := os.ReadFile(p.Path)
	if err != nil {
		return err
	}
	handWritten := part.Split(string(old), -1)
	if parts := len(handWritten) - 1; parts != len(texts) {
		return fmt.Errorf("%s has %d parts between %q and %q, want %d", p.Path, parts, p.beginMarker(), endMarker, len(texts))
	}
	var want strings.Builder
	for i, text := range texts {
		want.WriteString(handWritten[i])
		// Without the empty lines, Markdown joins a table with a marker.
		fmt.Fprintf(&want, "%s\n\n%s\n\n%s", p.beginMarker(), strings.Trim(text, "\n"), endMarker)
	}
	want.WriteString(handWritten[len(texts)])
	switch {
	case want.String() == string(old):
		return nil
	case update:
		return os.WriteFile(p.Path, []byte(want.String()), 0o644)
	}
	return fmt.Errorf("%s is outdated; run: %s", p.Path, p.Command)
}

func (p Page) beginMarker() string { return "<!-- generated: " + p.Command + " -->" }

// HandWritten returns a page's text without its generated parts and benchmark results, and without their markers.
func HandWritten(text string) string {
	return results.ReplaceAllString(part.ReplaceAllString(text, ""), "")
}
