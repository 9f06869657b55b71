package finish_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

const helmScript = "../../../deploy/scripts/helm"

func (c *cluster) helm(args ...string) error {
	cmd := exec.CommandContext(c.t.Context(), helmScript, append(args,
		"--kube-apiserver", config.Host, "--kube-token", config.BearerToken, "--kube-insecure-skip-tls-verify")...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+os.DevNull, "KUBECACHEDIR="+c.t.TempDir())
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("helm %s: %w: %s", args, err, out)
	}
	return nil
}

// chart returns the directory of a chart with one policy.
func (c *cluster) chart(group schema.GroupVersion, order int) string {
	dir := c.t.TempDir()
	must(c.t, os.Mkdir(filepath.Join(dir, "templates"), 0o755))
	must(c.t, os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte("{apiVersion: v2, name: policies, version: 1.0.0}"), 0o644))
	must(c.t, os.WriteFile(filepath.Join(dir, "templates", "policy.yaml"), fmt.Appendf(nil,
		"apiVersion: %s\nkind: GlobalNetworkPolicy\nmetadata: {name: from-chart}\nspec: {order: %d, types: [Ingress]}\n", group, order), 0o644))
	return dir
}

// checkHelm installs, upgrades and uninstalls a release with an original, and moves one to projectcalico.org/v3.
func (c *cluster) checkHelm() {
	t, name := c.t, "from-chart"
	must(t, c.helm("install", "policies", c.chart(stored, 1)))
	c.awaitField(policies, name, "order", "1")
	must(t, c.helm("uninstall", "policies"))
	c.awaitField(policies, name, "order", "")

	must(t, c.helm("install", "policies", c.chart(stored, 1)))
	must(t, c.helm("upgrade", "policies", c.chart(stored, 2)))
	c.awaitField(policies, name, "order", "2")
	uid := c.get(own.WithResource(policies), name).GetUID()
	must(t, c.helm("upgrade", "policies", c.chart(own, 2)))
	c.awaitReleased(policies, name)
	if c.get(own.WithResource(policies), name).GetUID() != uid {
		t.Error("the policy was deleted while it moved to projectcalico.org/v3")
	}
	must(t, c.helm("upgrade", "policies", c.chart(own, 3)))
	c.awaitField(policies, name, "order", "3")
	must(t, c.helm("uninstall", "policies"))
	c.awaitField(policies, name, "order", "")
}

// checkServerSideApply edits a policy as the tool that applied it through Calico's API server, without forcing conflicts.
func (c *cluster) checkServerSideApply() {
	_, err := c.Dynamic.Resource(own.WithResource(policies)).Patch(c.t.Context(), "deny-db", types.ApplyPatchType,
		[]byte("{apiVersion: projectcalico.org/v3, kind: GlobalNetworkPolicy, metadata: {name: deny-db}, spec: {selector: has(db), types: [Ingress]}}"),
		metav1.PatchOptions{FieldManager: "helm"})
	must(c.t, err)
	if spec, _, _ := unstructured.NestedMap(c.get(own.WithResource(policies), "deny-db").Object, "spec"); spec["ingress"] != nil {
		c.t.Errorf("the rule that the file no longer has is still in %v", spec)
	}
}
