package suite

import (
	"strings"
	"testing"
)

// TestGoBGP runs the gobgp CLI in an agent's container, without a target.
func TestGoBGP(t *testing.T) {
	for command, want := range map[string]string{"neighbor": "Establ", "global rib": "Next Hop", "--version": "gobgp version"} {
		out := kubectl(t, append([]string{"-n", "kube-system", "exec", "daemonset/causeway-agent", "-c", "agent", "--", "gobgp"}, strings.Fields(command)...)...)
		if !strings.Contains(out, want) {
			t.Errorf("gobgp %s: no %q in:\n%s", command, want, out)
		}
	}
}
