package live

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/test/calicodiff/policies"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

const (
	calicoAPI = "projectcalico.org/v3"
	storedAPI = "crd.projectcalico.org/v1"
)

// calico is a cluster of Calico with one Felix.
type calico struct {
	t       *testing.T
	release string // the checkout of Calico
	env     []string
	client  *dynamic.DynamicClient
	lab     policies.Lab
	felix   *felix
	objects map[string]*unstructured.Unstructured // in the API server, as they were written
}

func newCalico(t *testing.T, release string, config *rest.Config) *calico {
	c := &calico{t: t, release: release, lab: policies.NewLab(t), objects: map[string]*unstructured.Unstructured{}}
	c.lab.KeepLoopback = true
	c.client = dynamic.NewForConfigOrDie(config)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`{kind: Config, current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}],
 clusters: [{name: c, cluster: {server: %q, insecure-skip-tls-verify: true}}], users: [{name: u, user: {token: %q}}]}`, config.Host, config.BearerToken)
	c.must(os.WriteFile(kubeconfig, []byte("---\n"+text), 0o600))
	c.env = []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "KUBECONFIG=" + kubeconfig,
		"DATASTORE_TYPE=kubernetes", "CALICO_API_GROUP=" + storedAPI, "K8S_CLIENT_QPS=1000",
	}
	kubectl := apiserver.Program("kubectl")
	c.must(c.run("", kubectl, "create", "-f", filepath.Join(release, "libcalico-go/config/crd")))
	c.must(c.run("", kubectl, "wait", "--for", "condition=Established", "--timeout", "10m", "crd", "--all"))
	c.must(c.run(installation, kubectl, "create", "-f", "-"))
	c.felix = newFelix(c)
	return c
}

// installation has the objects that calico-node creates at its first start, and those of felix.sync.
const installation = `---
{apiVersion: crd.projectcalico.org/v1, kind: ClusterInformation, metadata: {name: default}, spec: {datastoreReady: true}}
---
{apiVersion: crd.projectcalico.org/v1, kind: Tier, metadata: {name: kube-admin}, spec: {order: 1000, defaultAction: Pass}}
---
{apiVersion: crd.projectcalico.org/v1, kind: Tier, metadata: {name: default}, spec: {order: 1000000, defaultAction: Deny}}
---
{apiVersion: crd.projectcalico.org/v1, kind: Tier, metadata: {name: kube-baseline}, spec: {order: 10000000, defaultAction: Pass}}
---
{apiVersion: crd.projectcalico.org/v1, kind: GlobalNetworkSet, metadata: {name: sync, labels: {sync: sync}}, spec: {}}
---
{apiVersion: crd.projectcalico.org/v1, kind: GlobalNetworkPolicy, metadata: {name: sync}, spec: {selector: has(sync),
 performanceHints: [AssumeNeededOnEveryNode], ingress: [{action: Deny, source: {selector: has(sync)}}]}}
`

func (c *calico) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *calico) run(input, program string, args ...string) error {
	cmd := exec.CommandContext(c.t.Context(), program, args...)
	cmd.Env = c.env
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}

// record applies the set, sends its probes and stores the verdicts in it. It returns an error if Calico or Kubernetes
// refuses an object.
func (c *calico) record(s *policies.Set) error {
	probes := policies.Probes(s.Seed)
	c.felix.pause()
	err := c.apply(s)
	c.felix.resume()
	if err != nil {
		return err
	}
	// Each kind has its own watch, so an object can reach Felix after the marker. Two equal results exclude that.
	var last policies.Verdicts
	c.felix.sync()
	for range 10 {
		c.felix.sync()
		now := c.lab.Send(c.t, probes)
		if now == last {
			s.Record(probes, now)
			return nil
		}
		last = now
	}
	c.t.Fatalf("seed %d: Calico's verdicts keep changing", s.Seed)
	return nil
}

func keyOf(o *unstructured.Unstructured) string {
	return strings.Join([]string{o.GetAPIVersion(), o.GetKind(), o.GetNamespace(), o.GetName()}, " ")
}

// apply makes the cluster's objects those of the set. calicoctl writes Calico's kinds, so that its defaults and its
// validation apply.
func (c *calico) apply(s *policies.Set) error {
	var changed []*unstructured.Unstructured
	unchanged := map[string]bool{}
	for _, content := range s.Objects {
		o := &unstructured.Unstructured{Object: content}
		if reflect.DeepEqual(o, c.objects[keyOf(o)]) {
			unchanged[keyOf(o)] = true
		} else {
			changed = append(changed, o)
		}
	}
	for key, o := range c.objects {
		if !unchanged[key] && !policies.Fixed(o.Object) {
			if restartsFelix(o) {
				c.felix.stop()
			}
			c.remove(o)
		}
	}
	var own []*unstructured.Unstructured
	for _, o := range changed {
		if o.GetAPIVersion() == calicoAPI {
			own = append(own, o.DeepCopy())
		} else if err := c.writeKubernetes(o); err != nil {
			return err
		}
		c.objects[keyOf(o)] = o.DeepCopy()
	}
	if slices.ContainsFunc(own, restartsFelix) {
		c.felix.stop()
	}
	return c.writeCalico(own)
}

// restartsFelix reports whether Felix can exit when the object changes. A pool can change the encapsulation.
func restartsFelix(o *unstructured.Unstructured) bool {
	return o.GetKind() == "FelixConfiguration" || o.GetKind() == "IPPool"
}

func (c *calico) writeCalico(objects []*unstructured.Unstructured) error {
	if len(objects) == 0 {
		return nil
	}
	text, err := json.Marshal(objects)
	c.must(err)
	err = c.run(string(text), filepath.Join(c.release, "bin/calicoctl"), "create", "--allow-version-mismatch", "-f", "-")
	if err != nil {
		for _, o := range objects {
			c.remove(o)
		}
	}
	return err
}

func (c *calico) writeKubernetes(o *unstructured.Unstructured) error {
	ctx, resource := c.t.Context(), c.resource(o)
	if c.objects[keyOf(o)] != nil {
		patch, err := json.Marshal([]map[string]any{
			{"op": "add", "path": "/metadata/labels", "value": o.GetLabels()},
			{"op": "add", "path": "/metadata/annotations", "value": o.GetAnnotations()},
		})
		c.must(err)
		_, err = resource.Patch(ctx, o.GetName(), types.JSONPatchType, patch, metav1.PatchOptions{})
		return err
	}
	_, err := resource.Create(ctx, o, metav1.CreateOptions{FieldValidation: metav1.FieldValidationStrict})
	if err == nil && o.GetKind() == "Pod" {
		_, err = resource.UpdateStatus(ctx, o, metav1.UpdateOptions{})
	}
	return err
}

func (c *calico) remove(o *unstructured.Unstructured) {
	err := c.resource(o).Delete(c.t.Context(), o.GetName(), metav1.DeleteOptions{})
	if !apierrors.IsNotFound(err) {
		c.must(err)
	}
	delete(c.objects, keyOf(o))
}

func (c *calico) resource(o *unstructured.Unstructured) dynamic.ResourceInterface {
	api, err := schema.ParseGroupVersion(strings.Replace(o.GetAPIVersion(), calicoAPI, storedAPI, 1))
	c.must(err)
	plural := strings.Replace(strings.ToLower(o.GetKind())+"s", "policys", "policies", 1)
	return c.client.Resource(api.WithResource(plural)).Namespace(o.GetNamespace())
}
