package main

import (
	"os"
	"strings"
	"testing"
)

// TestModel extrapolates a cluster in which every agent receives each heartbeat, and only one agent each pod.
func TestModel(t *testing.T) {
	at := func(n int) *figures {
		x := float64(n)
		return &figures{agents: n, heartbeat: cost{1000 * x, 50e-6 * x}, pod: cost{2000, 0.004}, selectedPod: cost{2000 + 2000*x, 0.004 + 1e-5*x}, start: cost{100 * x * x, 0.01 * x}}
	}
	text := report(options{pods: 10000}, at(100), at(1000))
	for _, want := range []string{
		"| all kubelets report once | 500.0 ms | 50 s | 1250 s |",
		"| all kubelets report once | 100.0 kB | 1.0 MB | 5.0 MB |",
		"| rollout of all pods | 40 s | 40 s | 600 s |",
		"| rollout of all pods | 200.0 kB | 20.0 kB | 60.0 kB |",
		"| 50 s | 140 s | 2 h |",
		"| 20.2 MB | 20.0 MB | 300.3 MB |",
		"| all agents start, without pods | 1.0 s | 10 s | 50 s |",
		"| all agents start, without pods | 10.0 kB | 100.0 kB | 500.0 kB |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in:\n%s", want, text)
		}
	}
}

func TestManualHasMarks(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(page), marks.Begin)
	if !strings.Contains(rest, marks.End) {
		t.Errorf("the page lacks the marks %q", marks)
	}
}
