package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/bench/publish"
)

// writeIntoCopy writes a report into a copy of the manual's page, and returns the page before and after.
func writeIntoCopy(t *testing.T, r *Report) (before, after string) {
	t.Helper()
	old, err := os.ReadFile("../../docs/reference/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "copy.md")
	if err := os.WriteFile(path, old, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := r.writeDocs(path); err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(old), string(written)
}

// TestSectionKeepsRestOfPage also checks that the page names the command of each section, and shows no details.
func TestSectionKeepsRestOfPage(t *testing.T) {
	for _, s := range sections {
		part := s.parts()[0]
		before, after := writeIntoCopy(t, &Report{
			Comparisons: []Comparison{
				{Part: part, Name: "100,000 routes, kept"},
				{Part: part, Name: "10,000 routes, omitted"},
				{Part: part, Name: "omitted", Versus: equalLab},
			},
			Figures:    []Figure{{Part: part, Name: "memory, kept"}, {Part: part, Name: "of it omitted"}, {Part: "bfd", Name: "omitted"}},
			Breakdowns: []Breakdown{{Families: "omitted"}},
		})
		marks := publish.Parts(string(s))
		head, rest, _ := strings.Cut(after, marks.Begin)
		results, tail, _ := strings.Cut(rest, marks.End)
		if !strings.HasPrefix(before, head) || !strings.HasSuffix(before, tail) {
			t.Errorf("%s: text outside the marks changed", s)
		}
		if strings.Count(results, "kept") != 2 || strings.Contains(results, "omitted") {
			t.Errorf("%s: want the two rows named kept and no others:\n%s", s, results)
		}
		if !strings.Contains(before, "`"+string(s)+"`") {
			t.Errorf("the page does not name the parts %s", s)
		}
	}
}

func TestPolicyChangesOfLargeCluster(t *testing.T) {
	_, page := writeIntoCopy(t, &Report{PolicyChanges: []PolicyChange{
		{Backend: "nftables", Change: "in the small cluster"},
		{Backend: "nftables", Change: "in the large cluster", P50: 1, P99: 2, GrowthTime: 3},
	}})
	if !strings.Contains(page, "| in the large cluster | 1.00 | 2.00 | 3.00 |\n") || strings.Contains(page, "in the small cluster") {
		t.Errorf("want only the large cluster's row:\n%s", page)
	}
}

func TestFailedPartRemovesOldFigures(t *testing.T) {
	_, page := writeIntoCopy(t, &Report{Failed: []string{"memory"}})
	want := "Incomplete, because of an error: memory.\n\n" + publish.Parts("memory").End
	if !strings.Contains(page, want) {
		t.Errorf("no %q in:\n%s", want, page)
	}
}

func TestUpdateNeedsWholeSections(t *testing.T) {
	for only, want := range map[string]string{
		"attach":              "<nil>",
		"preview,links,flows": "<nil>",
		"attach,encap":        "use --only encap,wireguard",
		"bfd":                 "does not show bfd",
	} {
		if err := checkWholeSections(strings.Split(only, ",")); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("--only %s: got %v, want %q", only, err, want)
		}
	}
}
