package publish

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const manual = "../../../docs/reference"

func read(t *testing.T, dir, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// copyPages returns a directory with the manual's pages of results.
func copyPages(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{benchmarksPage, comparisonPage} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(read(t, manual, name)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestWrite(t *testing.T) {
	marks := Parts("a")
	head := "before\n" + marks.End + "\n" + marks.Begin + "\n"
	tail := marks.End + "\nafter\n"
	dir := t.TempDir()
	path := filepath.Join(dir, "page.md")
	if err := os.WriteFile(path, []byte(head+"old\n"+tail), 0o600); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := Write(path, marks, "new\n"); err != nil {
			t.Fatal(err)
		}
	}
	for _, absent := range []Marks{Parts("b"), {Begin: "after", End: "before"}} {
		if err := Write(path, absent, "other\n"); err == nil {
			t.Errorf("the marks %q were accepted", absent)
		}
	}
	if got := read(t, dir, "page.md"); got != head+"\nnew\n\n"+tail {
		t.Errorf("the page is %q", got)
	}
}

// TestManualHasCurrentSummary also fails if a run has renamed or omitted a row that the summary needs.
func TestManualHasCurrentSummary(t *testing.T) {
	dir := copyPages(t)
	if err := writeSummary(dir); err != nil {
		t.Fatal(err)
	}
	page := read(t, dir, benchmarksPage)
	_, table, _, err := summaryMarks.cut(page)
	if err != nil {
		t.Fatal(err)
	}
	if page != read(t, manual, benchmarksPage) {
		t.Errorf("the summary of %s differs from the tables; want:%s", benchmarksPage, table)
	}
	if strings.Contains(table, missing) {
		t.Errorf("the tables lack a figure of the summary:%s", table)
	}
}

func TestSummaryFollowsRun(t *testing.T) {
	for _, c := range []struct {
		name, page string
		marks      Marks
		results    string
		want       []string
	}{
		{
			name: "the other page, with a part missing", page: comparisonPage, marks: Target("bench-calico"),
			results: "A run on commit v1.0.0-2-gabc1234, against Calico.\n\n| memory of a node, MB | 1.00 | 2.00 |\n",
			want: []string{
				"| **1.00 MB** | 2.00 MB with Calico | v1.0.0-2-gabc1234 |\n",
				"with BFD](comparison.md) | **not measured** |  |  |\n",
			},
		},
		{
			name: "one name in two groups, and the kernel's WireGuard", page: benchmarksPage, marks: Parts("encap,wireguard"),
			results: "Measured on commit abc1234: a machine.\n\n" +
				"| *" + againstHandMade + "* |\n| direct, 1 stream | 1 u | 2 |\n| WireGuard, 1 stream | 3 u | 4 |\n" +
				"| *" + againstHosts + "* |\n| direct, 1 stream | 1 u | 5 |\n",
			want: []string{
				"| **1 u** | 5 from host to host | abc1234 |\n",
				"| **3 u with WireGuard** | 4 in the same tunnel",
				"VXLAN tunnel](#throughput) | **not measured** |",
			},
		},
		{
			name: "a value with its ratio", page: benchmarksPage, marks: Parts("policy,refused"),
			results: "| *against no policy* |\n| pods with 1,000 policies, new connections | 7 /s, **0.50** (0.40–0.60) | 8 /s |\n",
			want:    []string{"| **7 /s** | 0.50 times the rate without policy | unknown |\n"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := copyPages(t)
			if err := Write(filepath.Join(dir, c.page), c.marks, c.results); err != nil {
				t.Fatal(err)
			}
			_, table, _, _ := summaryMarks.cut(read(t, dir, benchmarksPage))
			for _, want := range c.want {
				if !strings.Contains(table, want) {
					t.Errorf("no %q in:%s", want, table)
				}
			}
		})
	}
}
