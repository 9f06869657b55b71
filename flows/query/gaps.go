package query

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// maxGapLines limits the lines for one kind of gap.
const maxGapLines = 4

// PrintGaps prints a few lines for each kind of gap, and nothing without gaps.
func PrintGaps(w io.Writer, gaps []flows.Gap) {
	for _, line := range gapLines(gaps) {
		fmt.Fprintln(w, "Gap:", line)
	}
}

func gapLines(gaps []flows.Gap) (lines []string) {
	nodes, texts := map[string][]string{}, map[flows.GapKind][]string{}
	for _, g := range gaps {
		text := g.Text()
		if nodes[text] == nil {
			texts[g.Kind] = append(texts[g.Kind], text)
		}
		nodes[text] = append(nodes[text], g.Node)
	}
	add := func(nodes []string, text string) {
		slices.Sort(nodes)
		lines = append(lines, Printable(plural.List(slices.Compact(nodes), 4)+": "+text))
	}
	for _, kind := range slices.Sorted(maps.Keys(texts)) {
		var rest []string
		for i, text := range texts[kind] {
			if i < maxGapLines-1 || len(texts[kind]) == maxGapLines {
				add(nodes[text], text)
			} else {
				rest = append(rest, nodes[text]...)
			}
		}
		if len(rest) > 0 {
			add(rest, fmt.Sprintf("%s (%d more gaps; --json lists all)", flows.Gap{Kind: kind}.Text(), len(rest)))
		}
	}
	return lines
}

// Printable replaces the characters that could control a terminal or break a table.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}
