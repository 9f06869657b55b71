package main

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestMarkdown(t *testing.T) {
	c := Comparison{Name: "work", Versus: "peer", Unit: "ms"}
	c.add(1, 4)
	c.finish()
	fast := Comparison{Name: "stream", Versus: "plain", Unit: "Gbit/s"}
	fast.add(9.6, 10)
	fast.finish()
	memory := Figure{Name: "memory", Unit: "MB", Value: 61.25}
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

func TestTables(t *testing.T) {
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
	got := r.heading() + r.tables()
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

// TestFailedPart checks that a failure loses no other part's results.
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
}
