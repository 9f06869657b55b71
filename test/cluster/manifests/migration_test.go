package manifests_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestMigrationAvoidsTyphasPorts renders the chart with the values of docs/guides/migration.md. Typha uses the host's network,
// can run on any node, and panics if its port is taken.
func TestMigrationAvoidsTyphasPorts(t *testing.T) {
	page, err := os.ReadFile(root + "/docs/guides/migration.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "## From Calico")
	values := regexp.MustCompile("`--set ([^`]+)`").FindStringSubmatch(section)
	if values == nil {
		t.Fatal("the section has no Helm values")
	}
	out, err := template(t, "--set", values[1])
	must(t, err)
	if flags := regexp.MustCompile(`--[a-z-]+-address=\S*:(5473|9098)\b`).FindAll(out, -1); flags != nil {
		t.Errorf("Typha has the ports of %q", flags)
	}
}
