package main

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/cluster/bench/requests"
)

// TestRatio: the driver's cost is taken off both sides, each pair's own.
func TestRatio(t *testing.T) {
	pairs := []Pair{
		{Causeway: []float64{3, 4, 5}, Peer: []float64{8, 10, 12}, Floor: []float64{2, 2, 2}},
		{Causeway: []float64{13, 14, 15}, Peer: []float64{18, 20, 22}, Floor: []float64{12, 12, 12}},
	}
	r := ratioOf(pairs, 50)
	if r.Causeway != 2 || r.Peer != 8 || r.Value != 0.25 {
		t.Errorf("got %+v, want 2 ms against 8 ms", r)
	}
	if r.Low > r.Value || r.High < r.Value || r != ratioOf(pairs, 50) {
		t.Errorf("interval %v to %v around %v, want it to hold the ratio, and the same again", r.Low, r.High, r.Value)
	}
}

// TestMarkdown checks the rows.
func TestMarkdown(t *testing.T) {
	slow := Pair{Causeway: []float64{9}, Peer: []float64{10}, Floor: []float64{0}}
	r := Report{Command: "make bench-cluster", Latencies: []Latency{{Burst: true, Known: true, Pairs: []Pair{slow}}},
		Costs: []Cost{{Name: "in bursts", Addresses: 10, Requests: requests.Cost{Writes: 1}}}}
	text := r.Markdown()
	for _, want := range []string{
		"| 8 at once | 50 | 9.00 | 10.0 | **0.90** | 0.90–0.90 |\n",
		"| in bursts | 10 | 0.100 | 0.000 | 0 |\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("lacks %q:\n%s", want, text)
		}
	}
}
