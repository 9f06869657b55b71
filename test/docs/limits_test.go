package docs_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/docs/generated"
)

const (
	maxReferenceWords = 45_000
	maxCellWords      = 40
)

// generatedPages are written as a whole by a program, so they have no markers.
var generatedPages = []string{"reference/conformance.md"}

// TestReferenceLength limits the hand-written words of the reference.
func TestReferenceLength(t *testing.T) {
	var counts strings.Builder
	total := 0
	for _, page := range glob(t, "reference/*.md") {
		if slices.Contains(generatedPages, page) {
			continue
		}
		words := len(strings.Fields(generated.HandWritten(readText(t, page))))
		fmt.Fprintf(&counts, "\n%6d %s", words, page)
		total += words
	}
	report := t.Logf
	if total > maxReferenceWords {
		report = t.Errorf
	}
	report("the reference has %d hand-written words, and may have %d:%s", total, maxReferenceWords, &counts)
}

// TestTableCells limits the words of each table cell in README.md and below docs, also in generated parts.
func TestTableCells(t *testing.T) {
	for _, page := range sourceFiles(t, ".md") {
		if page != "../README.md" && !strings.HasPrefix(page, "../docs/") {
			continue
		}
		inCode := false
		for i, line := range strings.Split(readText(t, page), "\n") {
			line = strings.TrimSpace(line)
			if strings.HasPrefix(line, "```") {
				inCode = !inCode
			}
			if inCode || !strings.HasPrefix(line, "|") {
				continue
			}
			// An escaped bar does not end a cell.
			for cell := range strings.SplitSeq(strings.ReplaceAll(line, `\|`, "/"), "|") {
				words := strings.Fields(cell)
				if len(words) > maxCellWords {
					t.Errorf("%s:%d: a cell has %d words, want at most %d: %s …",
						strings.TrimPrefix(page, "../"), i+1, len(words), maxCellWords, strings.Join(words[:6], " "))
				}
			}
		}
	}
}
