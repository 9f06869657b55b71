package trace

import (
	"fmt"
	"net/netip"
	"testing"
)

// TestCauses checks that a denial names the enforced policies of its tier, and the rule that matches before DNAT.
func TestCauses(t *testing.T) {
	for firstPort, want := range map[uint16]string{0: "", 22: "", 80: "GlobalNetworkPolicy web ingress 2"} {
		p := packet("10.1.0.0", 23)
		if firstPort != 0 {
			p.FirstDst, p.FirstDstPort = netip.MustParseAddr("10.96.0.1"), firstPort
		}
		s, rule := Trace(program(), p).Stages[0], ""
		if s.Untranslated != nil {
			rule = fmt.Sprint(s.Untranslated.Chain, " ", s.Untranslated.Index)
		}
		if fmt.Sprint(s.Isolating) != "[GlobalNetworkPolicy web]" || rule != want {
			t.Errorf("port %d before DNAT: isolated by %v and allowed by %q, want %q", firstPort, s.Isolating, rule, want)
		}
	}
}
