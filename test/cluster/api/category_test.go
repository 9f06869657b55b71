package api_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/tools/compat"
)

// checkCategory checks that `kubectl get causeway` lists testdata/manifests.yaml with a table for each kind.
func checkCategory(t *testing.T) {
	t.Helper()
	out, err := kubectl(t, "get", "causeway", "-A")
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, k := range compat.Kinds {
		if !strings.Contains(out, " "+strings.ToLower(k.Name)+".projectcalico.org/") && !strings.Contains(out, "\n"+strings.ToLower(k.Name)+".projectcalico.org/") {
			t.Errorf("no %s", k.Name)
		}
	}
	if regexp.MustCompile(`NAME +AGE\n`).MatchString(out) {
		t.Error("a kind has only name and age")
	}
	for _, row := range []string{
		`bgpconfiguration.projectcalico.org/default +\d+ +(true|false) `,
		`globalnetworkpolicy.projectcalico.org/before-dnat .* has\(host-endpoint\)`,
		`networkset.projectcalico.org/\S+ +[\d.]+/\d+ `,
		`bgpfilter.projectcalico.org/\S+ +(Accept|Reject) `,
	} {
		if !regexp.MustCompile(row).MatchString(out) {
			t.Errorf("no row matches %s", row)
		}
	}
	if t.Failed() {
		t.Log("\n" + out)
	}
}

// checkList checks that kubectl accepts a List with a block that has free addresses, as `kubectl get causeway -o yaml` prints it.
func checkList(t *testing.T) {
	t.Helper()
	const list = `{apiVersion: v1, kind: List, items: [{apiVersion: projectcalico.org/v3, kind: IPAMBlock, metadata: {name: 10-9-0-0-32},
  spec: {cidr: 10.9.0.0/32, strictAffinity: false, allocations: [null], unallocated: [0], attributes: []}}]}`
	file := filepath.Join(t.TempDir(), "list.yaml")
	if err := os.WriteFile(file, []byte("---\n"+list), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := kubectl(t, "create", "--dry-run=server", "-f", file); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
