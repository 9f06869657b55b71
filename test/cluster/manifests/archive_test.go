package manifests_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

// TestArchive checks that the three tools of the installation page get the same objects from a release's archive.
func TestArchive(t *testing.T) {
	dir := t.TempDir()
	_, err := run(t, filepath.Join(root, "deploy/release/manifests"), "v1.2.3", dir)
	must(t, err)
	_, err = run(t, "tar", "-C", dir, "-xf", filepath.Join(dir, "causeway-deploy_1.2.3.tar.gz"))
	must(t, err)
	if links, err := run(t, "find", dir, "-type", "l"); err != nil || len(links) > 0 {
		t.Errorf("symbolic links: %s, %v", links, err)
	}
	manifest, err := os.ReadFile(filepath.Join(dir, "deploy/causeway.yaml"))
	must(t, err)
	want := objects(t, manifest)

	helm, chart := filepath.Join(root, "deploy/scripts/helm"), filepath.Join(dir, "deploy/helm/causeway")
	out, err := run(t, helm, "template", "causeway", chart, "--kube-version", "1.34.0", "--namespace", "kube-system", "--include-crds")
	must(t, err)
	same(t, "the chart", objects(t, out), want)
	out, err = run(t, helm, "show", "chart", chart)
	if err != nil || !strings.Contains(string(out), "\nversion: 1.2.3\n") {
		t.Errorf("the chart's version is not the release's: %s, %v", out, err)
	}

	out, err = run(t, apiserver.Program("kubectl"), "kustomize", filepath.Join(dir, "deploy/kustomize/base"))
	must(t, err)
	same(t, "the Kustomize base", objects(t, out), want)
}
