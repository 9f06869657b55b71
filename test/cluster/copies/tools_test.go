package copies_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/takeover/calicov1"
)

const (
	policies = "networkpolicies"
	denyAll  = "selector: all(), types: [Ingress]"
	allowAll = denyAll + ", ingress: [{action: Allow}]"
)

// manifest returns a file. metadata begins with the name.
func manifest(group schema.GroupVersion, kind, metadata, spec string) string {
	return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec: {%s}\n", group, kind, metadata, spec)
}

func policy(group schema.GroupVersion, metadata, spec string) string {
	return manifest(group, v3.KindNetworkPolicy, metadata, spec)
}

// tool is a program with an apply method.
type tool struct {
	name       string
	helm       int // the major version; 0 for kubectl
	serverSide bool
}

var (
	helm3      = tool{name: "helm3", helm: 3}
	helm4      = tool{name: "helm4-client-side", helm: 4}
	helm4Apply = tool{name: "helm4-server-side", helm: 4, serverSide: true}
	tools      = []tool{{name: "kubectl-client-side"}, {name: "kubectl-server-side", serverSide: true}, helm3, helm4, helm4Apply}
)

// helmRelease is a release in a cluster's namespace.
type helmRelease struct {
	*cluster
	tool
	program string
	release string
	version int // of the last chart
}

// newRelease lets the copier read the Secrets of the namespace. It skips the test if that version of Helm is missing.
func newRelease(c *cluster, tool tool) *helmRelease {
	for _, program := range []string{os.Getenv("CAUSEWAY_HELM3"), defaultHelm} {
		if program == "" {
			continue
		}
		version, err := exec.Command(program, "version", "--short").Output()
		must(c.t, err)
		if strings.HasPrefix(string(version), fmt.Sprintf("v%d.", tool.helm)) {
			c.grantSecrets(c.namespace)
			return &helmRelease{cluster: c, tool: tool, program: program, release: "app"}
		}
	}
	c.t.Skipf("Helm %d is missing: put Helm 4 in PATH, and set CAUSEWAY_HELM3 to the path of Helm 3", tool.helm)
	return nil
}

func (r *helmRelease) command(args ...string) error {
	if r.helm == 4 && args[0] != "uninstall" {
		args = append(args, fmt.Sprintf("--server-side=%t", r.serverSide))
	}
	_, err := r.run("", r.program, args...)
	return err
}

// upgrade installs the next version of a chart with one template.
func (r *helmRelease) upgrade(template string, flags ...string) error {
	dir := r.t.TempDir()
	r.version++
	must(r.t, os.Mkdir(filepath.Join(dir, "templates"), 0o755))
	must(r.t, os.WriteFile(filepath.Join(dir, "Chart.yaml"), fmt.Appendf(nil, "{apiVersion: v2, name: app, version: 1.%d.0}", r.version), 0o644))
	must(r.t, os.WriteFile(filepath.Join(dir, "templates", "all.yaml"), []byte(template), 0o644))
	return r.command(append([]string{"upgrade", "--install", r.release, dir}, flags...)...)
}

// chartLabel is the label that `helm create` puts on each object.
const chartLabel = "helm.sh/chart: 'app-{{ .Chart.Version }}'"

// saved returns an object without the fields that the API server sets.
func saved(o *unstructured.Unstructured) *unstructured.Unstructured {
	o = o.DeepCopy()
	delete(o.Object, "status")
	for _, field := range []string{"uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	return o
}

func encode(t *testing.T, o *unstructured.Unstructured) string {
	text, err := json.Marshal(o.Object)
	must(t, err)
	return string(text)
}

// backupOf returns a copy as the backup of `causewayctl uninstall` has it.
func backupOf(t *testing.T, o *unstructured.Unstructured) string {
	o = saved(o)
	must(t, unstructured.SetNestedField(o.Object, "true", "metadata", "annotations", takeover.CopyBackupAnnotation))
	return encode(t, o)
}

// lose stops the copier, and deletes a copy and its original. It returns both.
func (c *cluster) lose(resource, name string) (original, copied *unstructured.Unstructured) {
	c.stop()
	original, copied = c.get(stored, resource, name), c.get(own, resource, name)
	c.remove(stored, resource, name)
	must(c.t, c.asCopier().Dynamic.Resource(own.WithResource(resource)).Namespace(c.namespace).Delete(c.t.Context(), name, metav1.DeleteOptions{}))
	return original, copied
}

// restore creates a saved object as Velero does: with a new UID and without status. A patch then restores its managers.
func (c *cluster) restore(resource string, o *unstructured.Unstructured) error {
	api := c.api(o.GroupVersionKind().GroupVersion(), resource)
	if _, err := api.Create(c.t.Context(), saved(o), metav1.CreateOptions{FieldManager: "restore"}); err != nil {
		return err
	}
	managers := &unstructured.Unstructured{}
	managers.SetManagedFields(o.GetManagedFields())
	_, err := api.Patch(c.t.Context(), o.GetName(), types.MergePatchType, []byte(encode(c.t, managers)), metav1.PatchOptions{FieldManager: "restore"})
	return err
}

// awaitLink waits until a copy belongs to the present original.
func (c *cluster) awaitLink(resource, name string) *unstructured.Unstructured {
	c.t.Helper()
	uid := c.get(stored, resource, name).GetUID()
	wait.Until(c.t, name+" is a copy of its original", func() bool { return calicov1.RecordOf(c.get(own, resource, name)).UID == uid })
	return c.await(resource, name, copied)
}
