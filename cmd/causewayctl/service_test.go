package main

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
)

func TestServiceBalancing(t *testing.T) {
	byNode := map[string]string{"a": "balanced to a (1/1)", "b": "balanced to a (1/1)", "c": "not balanced"}
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "b", "c", "older"},
		Run: func(_ context.Context, node string, _ []string) (string, error) {
			return fmt.Sprintf(`[{"address": "192.0.2.1", "nodes": [%q], "balancing": %q}]`, node, byNode[node]), nil
		},
	}).Start(t)
	out, err := run("service", "web", "--kubeconfig", kubeconfig, "--timeout", "5m")
	if err != nil || !strings.HasSuffix(out, "\n\n192.0.2.1 | on a, b: balanced to a (1/1)\n192.0.2.1 | on c: not balanced\n") {
		t.Errorf("%v\n%s", err, out)
	}
}
