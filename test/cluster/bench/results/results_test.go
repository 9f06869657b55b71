package results

import (
	"math"
	"os"
	"path/filepath"
	"testing"
)

func TestPercentile(t *testing.T) {
	for p, want := range map[float64]float64{0: 1, 25: 2, 90: 4.6, 100: 5} {
		if got := Percentile([]float64{5, 3, 1, 4, 2}, p); math.Abs(got-want) > 1e-9 {
			t.Errorf("percentile %v is %v, want %v", p, got, want)
		}
	}
}

func TestWrite(t *testing.T) {
	const head, tail = "before\n<!-- results: written by make x -->\n", "<!-- end of results of make x -->\nafter\n"
	path := filepath.Join(t.TempDir(), "page.md")
	if err := os.WriteFile(path, []byte(head+"old\n"+tail), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, "x", "new\n"); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, "y", "other\n"); err == nil {
		t.Error("a document without the target's markers was accepted")
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != head+"\nnew\n\n"+tail {
		t.Errorf("got %q, %v", got, err)
	}
}
