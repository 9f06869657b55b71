package main

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
)

// TestFlowCommandsKeepOlderArguments checks which agent each command line reaches, and with which arguments.
func TestFlowCommandsKeepOlderArguments(t *testing.T) {
	c := &fleettest.Cluster{Nodes: []string{"n1"}, Run: func(_ context.Context, _ string, args []string) (string, error) {
		return "", errors.New("ran " + strings.Join(args, " "))
	}}
	cluster := " --timeout=1m --node=n1 --kubeconfig=" + c.Start(t)
	for args, want := range map[string]string{
		"flows --namespace shop" + cluster:             "ran flow-segments",
		"flows --agent-namespace other" + cluster:      "list the agents' pods",
		"status --namespace other" + cluster:           "list the agents' pods",
		"flows -n shop --socket /nonexistent":          "no agent answers at /nonexistent",
		"policy suggest -n shop --socket /nonexistent": "no agent answers at /nonexistent",
		"policy shop/web" + cluster:                    "ran policy shop/web",
		"policy" + cluster + " -- unused":              "ran policy -- unused",
	} {
		var stderr strings.Builder
		cmd := command(true)
		cmd.SetArgs(strings.Fields(args))
		cmd.SetErr(&stderr)
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(stderr.String()+err.Error(), want) {
			t.Errorf("%s: %v, %s; want %s", args, err, &stderr, want)
		}
	}
}
