package main

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/status"
)

func TestLinkProblems(t *testing.T) {
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "b", "old"},
		Run: func(_ context.Context, node string, _ []string) (string, error) {
			st := status.Status{Node: node, Ready: true}
			if node != "old" {
				spine := status.LinkCause{Kind: status.CauseRouter, Place: "fabric"}
				st.Links = &status.Links{Faults: []status.LinkFault{{LinkCause: spine, Loss: 0.02}}}
			}
			out, err := json.Marshal(st)
			return string(out), err
		},
	}).Start(t)
	for command, want := range map[string]string{
		"problems":        "Packet loss | a, b | a router between the racks loses 2 %",
		"problems --json": `"reportedBy"`,
	} {
		out, err := run(append(strings.Fields(command), "--kubeconfig", kubeconfig, "--timeout=5m")...)
		if err != nil || strings.Count(out, want) != 1 {
			t.Errorf("%s: %v; want %q once in:\n%s", command, err, want, out)
		}
	}
	if _, err := run("test", "--links", "--node=a", "--kubeconfig", kubeconfig); err == nil || !strings.HasPrefix(err.Error(), "--node:") {
		t.Errorf("test --links --node: %v", err)
	}
}
