package manifests_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// TestOutdatedCRDs checks that Helm, which does not upgrade CRDs, warns of those that drop DNS names.
func TestOutdatedCRDs(t *testing.T) {
	t.Setenv("KUBECONFIG", os.DevNull)
	t.Setenv("KUBECACHEDIR", t.TempDir())
	crd, err := os.ReadFile(filepath.Join(root, "deploy/crds/projectcalico.org_globalnetworkpolicies.yaml"))
	must(t, err)
	for _, field := range []string{"other", "domains"} {
		_, err := apiserver.ApplyYAML(t.Context(), config, []byte(strings.ReplaceAll(string(crd), "domains", field)))
		must(t, err)
		out, err := run(t, filepath.Join(root, "deploy/scripts/helm"), "install", "causeway", filepath.Join(root, "deploy/helm/causeway"),
			"--namespace", "kube-system", "--dry-run=server", "--skip-crds", "--take-ownership",
			"--kube-apiserver", config.Host, "--kube-token", config.BearerToken, "--kube-insecure-skip-tls-verify")
		must(t, err)
		if warned := strings.Contains(string(out), "the CRDs are outdated"); warned != (field != "domains") {
			t.Errorf("with the field %s: warning %t", field, warned)
		}
	}
}
