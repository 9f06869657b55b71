package main

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/status"
)

// TestFaultCodes has two current agents with the same fault, and one of release 0.6.0.
func TestFaultCodes(t *testing.T) {
	kubeconfig := (&fleettest.Cluster{
		Nodes: []string{"a", "b", "old"},
		Run: func(_ context.Context, node string, _ []string) (string, error) {
			st := status.Status{Node: node, Ready: true, Warnings: []string{"no datastore", "no Services"}}
			if node != "old" {
				st.Faults = fault.List{{
					Code: "datastore-unavailable", Effect: fault.EffectWarning, Object: "Node " + node, Message: "no datastore",
					Consequences: fault.List{{Code: "services-unread", Effect: fault.EffectWarning, Message: "no Services"}},
				}}
			}
			out, err := json.Marshal(st)
			return string(out), err
		},
	}).Start(t)
	out, err := run("problems", "--kubeconfig", kubeconfig, "--timeout=5m")
	for _, want := range []string{
		"Warning | a, b | no datastore [datastore-unavailable]\n | therefore | no Services [services-unread]\n",
		"Warning | old | no datastore\n", "Warning | old | no Services\n",
	} {
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("%v; want %q in:\n%s", err, want, out)
		}
	}
}
