package main

import (
	"os"
	"path/filepath"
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
		"| all kubelets report once | 100.0 kB / 500.0 ms | 1.0 MB / 50 s | 5.0 MB / 1250 s |",
		"| rollout of all pods | 200.0 kB / 40 s | 20.0 kB / 40 s | 60.0 kB / 600 s |",
		"| 20.2 MB / 50 s | 20.0 MB / 140 s | 300.3 MB / 2 h |",
		"| all agents start, without pods | 10.0 kB / 1.0 s | 100.0 kB / 10 s | 500.0 kB / 50 s |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in:\n%s", want, text)
		}
	}
}

// TestWriteResults also checks that the manual has the marks.
func TestWriteResults(t *testing.T) {
	document, err := os.ReadFile("../../../docs/reference/benchmarks.md")
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "benchmarks.md")
	if err := os.WriteFile(path, document, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, results := range []string{"old\n", "new\n"} {
		if err := writeResults(path, results); err != nil {
			t.Fatal(err)
		}
	}
	head, _, _ := strings.Cut(string(document), beginMark)
	_, tail, _ := strings.Cut(string(document), endMark)
	if got, _ := os.ReadFile(path); string(got) != head+beginMark+"\n\nnew\n\n"+endMark+tail {
		t.Errorf("the document is:\n%s", got)
	}
}
