package page

import (
	"strings"
	"testing"
)

func TestMatches(t *testing.T) {
	for _, c := range []struct {
		page, output string
		want         bool
	}{
		{"node4  Established  7s", "node2 Established 1m3s", true},
		{"node4  Established  7s", "node2 Active 1m3s", false},
		{"…\nb …", "a\nb c\n", true},
		{"b", "a\nb\n", false},
		{"200", "404", false},
		{"10.245.…", "10.244.0.1", false},
		{"203.0.113.1:20417", "172.30.1.11:20417", false},
		{"Flows: 0 newly denied", "Flows: 2 newly denied", false},
	} {
		if got := (Step{Output: strings.Split(c.page, "\n")}).Matches(c.output); got != c.want {
			t.Errorf("%q against %q: got %t", c.page, c.output, got)
		}
	}
}
