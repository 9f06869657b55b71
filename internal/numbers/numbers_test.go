package numbers

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// foreign has the numbers of other software on Kubernetes nodes.
var foreign = []Entry{
	{Kind: Mark, First: 0x4000, Use: "kube-proxy's masquerading"},
	{Kind: Mark, First: 0x8000, Use: "the kubelet's drop mark"},
	{Kind: Mark, First: 0x2000, Use: "the plugin portmap"},
	{Kind: Table, First: 252, Last: 255, Use: "the kernel"},
	{Kind: TCP, First: 10248, Last: 10259, Use: "Kubernetes"},
}

func overlaps(entries []Entry) (out []string) {
	for i, a := range entries {
		for _, b := range entries[:i] {
			if a.Overlaps(b) {
				out = append(out, fmt.Sprintf("%s: %q overlaps %q", a.Kind, a.Use, b.Use))
			}
		}
	}
	return out
}

func TestNoOverlap(t *testing.T) {
	for _, text := range overlaps(append(foreign, Registry...)) {
		t.Error(text)
	}
	for _, taken := range []Entry{{Kind: Mark, First: 1 << 24}, {Kind: Table, First: 7711}, {Kind: Priority, First: 101, Last: 110}, {Kind: UDP, First: 51821}} {
		if got := overlaps(append([]Entry{taken}, Registry...)); len(got) != 1 {
			t.Errorf("%+v: %q, want one overlap", taken, got)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestEachConstantIsRegistered(t *testing.T) {
	constants := regexp.MustCompile(`(?m)^(?:\t|const )(\w+) += `).FindAllStringSubmatch(read(t, "numbers.go"), -1)
	if len(constants) < len(Registry) {
		t.Errorf("%d constants for %d entries", len(constants), len(Registry))
	}
	_, registry, _ := strings.Cut(read(t, "numbers.go"), "var Registry")
	for _, c := range constants {
		if !strings.Contains(registry, " "+c[1]+",") {
			t.Errorf("%s has no entry in Registry", c[1])
		}
	}
}
