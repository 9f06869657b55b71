package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestCheckListsChangedMeaning reads the list that `kubectl get -o yaml` prints, as the upgrade note describes.
func TestCheckListsChangedMeaning(t *testing.T) {
	const list = `apiVersion: v1
kind: List
items:
- apiVersion: projectcalico.org/v3
  kind: GlobalNetworkPolicy
  metadata: {name: out, resourceVersion: "7"}
  spec: {egress: [{action: Allow}, {action: Allow, destination: {notNets: ["fd00::/8"]}}]}
`
	path := filepath.Join(t.TempDir(), "policies.yaml")
	if err := os.WriteFile(path, []byte(list), 0o600); err != nil {
		t.Fatal(err)
	}
	for asJSON, heading := range map[bool]string{false: "Changed after 0.4.0", true: `"changedMeaning"`} {
		var out strings.Builder
		cmd := checkCommand(&asJSON)
		cmd.SetArgs([]string{path})
		cmd.SetOut(&out)
		if err := cmd.Execute(); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{heading, ".spec.egress[1].destination.notNets", "no longer matches IPv4"} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%q is missing in\n%s", want, &out)
			}
		}
	}
}
