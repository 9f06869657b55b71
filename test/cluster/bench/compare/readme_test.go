package main

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "write the figures of README.md")

func TestReadme(t *testing.T) {
	if err := syncReadme("../../../..", *update); err != nil {
		t.Error(err)
	}
}

// TestPublish checks that new results reach README.md through the manual's page.
func TestPublish(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll(filepath.Dir(comparisonPage), 0o755); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{
		comparisonPage: "<!-- results: written by make bench-calico -->\n<!-- end of results of make bench-calico -->\n",
		"README.md":    "<!-- generated: none -->\n<!-- end of generated part -->\n",
	} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	s := example()
	s.Setup.Calico = "v3.99.0"
	s.Setup.Machine = "a CPU, 16 cores, 24 GiB"
	if publish(comparisonPage, s.table()) == nil {
		t.Error("published without all headline figures")
	}
	for _, h := range headlines[1:] {
		s.Rounds[causewayName][0].add(h.row, 7.26)
		s.Rounds[calicoName][0].add(h.row, 1867)
	}
	if err := publish(comparisonPage, s.table()); err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"3 rounds against Calico 3.99.0.", "with 16 cores.", "| 20 ms | 10 ms |", "| 7.3 MB | 1,867 MB |"} {
		if !strings.Contains(string(readme), want) {
			t.Errorf("want %q in\n%s", want, readme)
		}
	}
}
