package suite

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestNodeShards checks that the agents of a default installation do not watch all Nodes.
func TestNodeShards(t *testing.T) {
	for _, pod := range strings.Fields(kubectl(t, "-n", "kube-system", "get", "pods", "-l", "app.kubernetes.io/component=agent", "-o", "name")) {
		eventually(t, 90*time.Second, func() error {
			out := kubectl(t, "-n", "kube-system", "exec", pod, "-c", "agent", "--", "causewayctl", "status")
			if !strings.Contains(out, " from NodeShards\n") {
				return fmt.Errorf("%s:\n%s", pod, out)
			}
			return nil
		})
	}
}
