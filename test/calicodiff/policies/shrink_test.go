package policies

import (
	"strings"
	"testing"
)

func TestShrink(t *testing.T) {
	fails := func(s *Set) bool { return strings.Contains(s.Manifests(), `"notNets"`) }
	for _, s := range recorded(t) {
		if !fails(s) {
			continue
		}
		small := Shrink(s, fails).Manifests()
		// The FelixConfiguration and the tiers stay.
		if strings.Count(small, "---") != 2+len(tierNames) || strings.Contains(small, "action") || !fails(s) {
			t.Errorf("seed %d shrinks to\n%s", s.Seed, small)
		}
		return
	}
	t.Fatal("no set has notNets")
}
