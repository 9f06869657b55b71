package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestBetween(t *testing.T) {
	doc := "before\n" + beginMark + "\nold\n" + endMark + "\nafter\n"
	got, err := between(doc, beginMark, "new\n")
	if want := "before\n" + beginMark + "\n\nnew\n" + endMark + "\nafter\n"; err != nil || got != want {
		t.Fatalf("%q, %v; want %q", got, err, want)
	}
	if again, err := between(got, beginMark, "new\n"); err != nil || again != got {
		t.Errorf("a second time: %q, %v", again, err)
	}
	for _, bad := range []string{"", beginMark, endMark + beginMark} {
		if _, err := between(bad, beginMark, "x"); err == nil {
			t.Errorf("%q was taken", bad)
		}
	}
}

func TestMarkdown(t *testing.T) {
	c := Comparison{Name: "work", Versus: "peer", Unit: "ms", Goal: 0.5}
	c.add(1, 4)
	c.finish()
	fast := Comparison{Name: "stream", Versus: "plain", Unit: "Gbit/s", Least: 0.97}
	fast.add(9.6, 10)
	fast.finish()
	memory := Figure{Name: "memory", Unit: "MB", Value: 61.25, Goal: 60}
	r := Report{Comparisons: []Comparison{c, fast}, Figures: []Figure{memory}, Breakdowns: []Breakdown{{Families: "IPv4", Total: 9, Agent: []Part{{"took", 5}, {"tookToWire", 3}}}}}
	got := r.Markdown()
	for _, want := range []string{
		"| work | 1.00 ms | peer | 4.00 ms | **0.25** | 0.25–0.25 |\n",
		"| stream | 9.60 Gbit/s | plain | 10.0 Gbit/s | **0.96** | 0.96–0.96 |\n",
		"| memory | 61.2 MB |\n",
		"| – of it the agent (`took`) | 5.00 |",
		"| – – of it `tookToWire` | 3.00 |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no line %q in\n%s", want, got)
		}
	}
}

// TestPageKeepsItsForm writes a report into a copy of docs/reference/benchmarks.md. All text outside the marks must stay, and
// details must not appear.
func TestPageKeepsItsForm(t *testing.T) {
	old, err := os.ReadFile("../../docs/reference/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "benchmarks.md")
	if err := os.WriteFile(path, old, 0o644); err != nil {
		t.Fatal(err)
	}
	r := Report{
		Comparisons:   []Comparison{{Name: "100,000 routes, kept"}, {Name: "10,000 routes, omitted"}},
		Figures:       []Figure{{Name: "memory, kept"}, {Name: "of it omitted"}},
		PolicyChanges: []PolicyChange{{Change: "omitted"}, {Change: "kept", GrowthTime: 1}},
		Breakdowns:    []Breakdown{{Families: "omitted"}},
	}
	if err := r.writeDocs(path); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	head, rest, _ := strings.Cut(string(text), beginMark)
	results, tail, _ := strings.Cut(rest, endMark)
	if !strings.HasPrefix(string(old), head) || !strings.HasSuffix(string(old), tail) {
		t.Error("text outside the marks changed")
	}
	if strings.Count(results, "kept") != 3 || strings.Contains(results, "omitted") {
		t.Errorf("want the three rows named kept and no others:\n%s", results)
	}
}

func TestPage(t *testing.T) {
	pair := func(name, versus string, ours float64) Comparison {
		c := Comparison{Name: name, Versus: versus, Unit: "ms"}
		c.add(ours, 4)
		c.finish()
		return c
	}
	r := Report{
		Command: "make bench", Commit: "abc1234", Machine: Machine{CPU: "Some CPU", Kernel: "6.1"}, Failed: []string{"encap"},
		Comparisons: []Comparison{
			pair("ADD", "ptp", 1), pair("routes", "BIRD", 2), pair("DEL", "ptp", 3),
			pair("ADD, iptables-nft, median", "ptp", 1), pair("ADD, nftables, median", "ptp", 2),
		},
		Figures: []Figure{{Name: "at rest", Unit: "MB", Value: 40}, {Name: "large, nftables: memory", Unit: "MB", Value: 90}, {Name: "nftables, lost"}, {Name: "additional CPU", Unit: "%", Value: -0.12}},
	}
	got := r.page()
	for _, want := range []string{
		"commit abc1234", "Some CPU", "Linux 6.1", "Incomplete, because of an error: encap.",
		"| *against ptp* |\n| ADD | 1.00 ms | 4.00 | **0.25** (0.25–0.25) |\n| DEL | 3.00 ms | 4.00 | **0.75** (0.75–0.75) |\n| *against BIRD* |\n",
		"| measure | iptables-nft | nftables |\n",
		"| large: memory |  | 90.0 MB |\n| lost |  | 0 |\n",
		"| ADD, median | 1.00 ms, **0.25** (0.25–0.25) | 2.00 ms, **0.50** (0.50–0.50) |\n",
		"| at rest | 40.0 MB |\n| additional CPU | not measurable |\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}

// TestFailedPart checks that a failure loses no other part's results, and that a second run replaces only its own.
func TestFailedPart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "results.json")
	var b *bench
	measures := func(name string, value float64, err error) part {
		return part{name, func(context.Context) error {
			b.figure(&Figure{Name: name, Value: value})
			return err
		}}
	}
	broken := errors.New("broken")
	b = &bench{report: Report{Commit: "abc"}}
	if err := b.measure(t.Context(), []part{measures("a", 1, nil), measures("b", 2, broken), measures("c", 3, nil)}, path); !errors.Is(err, broken) {
		t.Fatalf("got %v, want the part's error", err)
	}
	if len(b.report.Figures) != 3 || !slices.Equal(b.report.Failed, []string{"b"}) {
		t.Fatalf("after the failure: %+v", b.report)
	}
	if err := (&Report{Commit: "def"}).resume(path, []string{"b"}); err == nil {
		t.Error("the results of another commit were accepted")
	}
	b = &bench{report: Report{Commit: "abc-dirty"}}
	if err := errors.Join(b.report.resume(path, []string{"b"}), b.measure(t.Context(), []part{measures("b", 4, nil)}, path)); err != nil {
		t.Fatal(err)
	}
	var values []float64
	for _, f := range b.report.Figures {
		values = append(values, f.Value)
	}
	if !slices.Equal(values, []float64{1, 3, 4}) || len(b.report.Failed) > 0 || b.report.Commit != "abc" {
		t.Errorf("after the second run: %+v", b.report)
	}
}

func TestFlowsKeepOtherResults(t *testing.T) {
	path := filepath.Join(t.TempDir(), "page.md")
	others := beginMark + "\nold\n" + endMark + "\n"
	r := Report{Figures: []Figure{{Part: "flows", Name: "lost events"}}}
	if err := errors.Join(os.WriteFile(path, []byte(others+flowsMark+endMark), 0o644), r.writeDocs(path)); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.ReadFile(path); !strings.HasPrefix(string(got), others) || !strings.Contains(string(got), "lost events") {
		t.Errorf("the page is:\n%s", got)
	}
}
