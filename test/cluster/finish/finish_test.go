// Package finish_test runs `takeover finish` against a real API server, with the objects of the operator's installation
// and a simulated agent.
package finish_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/calico/takeover/convert"
	"github.com/causeway-net/causeway/takeover/detect"
	"github.com/causeway-net/causeway/takeover/removal"
	"github.com/causeway-net/causeway/takeover/rollout"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/cluster/calicocrd"
	"github.com/causeway-net/causeway/test/sandbox"
)

var config *rest.Config

// Building Helm needs the network, so it is built before Main leaves it.
func TestMain(m *testing.M) {
	if out, err := exec.Command(helmScript, "--path").CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "helm: %v\n%s", err, out)
		os.Exit(1)
	}
	apiserver.Main(m, func(c *rest.Config) { config, c.QPS = c, -1 })
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var calico = takeover.Calico{
	Installer: takeover.Operator, Version: "v3.31.2", Namespace: "calico-system", DaemonSet: "calico-node",
	Env: map[string]string{"FELIX_DEFAULTENDPOINTTOHOSTACTION": "ACCEPT"},
}

// cluster has one taken node.
type cluster struct {
	*detect.Client
	t        *testing.T
	backups  string
	calicoV1 string            // the flag --calico-v1
	written  int64             // the block's last sequence number
	output   string            // of the last command
	onPrint  func(line string) // optional
}

func (c *cluster) print(line string) {
	c.output += line
	if c.onPrint != nil {
		c.onPrint(line)
	}
}

func newCluster(t *testing.T) *cluster {
	ctx := t.Context()
	client, err := detect.NewClient(config)
	must(t, err)
	must(t, calicocrd.Install(ctx, config, 31))
	must(t, apiserver.Apply(ctx, config, "testdata/originals.yaml", "testdata/calico.yaml"))
	c := &cluster{Client: client, t: t, backups: t.TempDir(), calicoV1: rollout.CalicoV1Auto, written: 1798278282407697040}
	// These two were written through Calico's API server.
	must(t, c.patch(stored.WithResource("ippools"), "pods", `{"metadata":{"managedFields":[{}]}}`))
	must(t, c.patch(stored.WithResource(policies), "default.deny-db", `{"metadata":{"managedFields":[{}]}}`))
	guards, err := os.ReadFile("../../../takeover/rollout/guards.yaml")
	must(t, err)
	for document := range strings.SplitSeq(string(guards), "\n---\n") {
		if strings.Contains(document, "name: causeway-calico-crds") { // as `takeover start` leaves it
			_, err := apiserver.ApplyYAML(ctx, config, []byte(document))
			must(t, err)
		}
	}
	must(t, rollout.Install(ctx, config, rollout.InstallConfig{Namespace: "kube-system", Takeover: true, PodAnnotations: true}))
	core := client.Core.CoreV1()
	_, err = core.ConfigMaps("kube-system").Create(ctx, &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: takeover.ConfigMap}, Data: takeover.State{Stage: takeover.Open, Calico: calico}.Data(),
	}, metav1.CreateOptions{})
	must(t, err)
	_, err = core.Nodes().Create(ctx, &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "n1", Labels: map[string]string{takeover.Label: string(takeover.Take)}},
		Status:     corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
	}, metav1.CreateOptions{})
	must(t, err)
	pod, err := core.Pods("kube-system").Create(ctx, &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "agent", Labels: map[string]string{"app.kubernetes.io/name": "causeway", "app.kubernetes.io/component": "agent"}},
		Spec:       corev1.PodSpec{NodeName: "n1", ServiceAccountName: "causeway-agent", Containers: []corev1.Container{{Name: "agent", Image: "none"}}},
	}, metav1.CreateOptions{})
	must(t, err)
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	_, err = core.Pods("kube-system").UpdateStatus(ctx, pod, metav1.UpdateOptions{})
	must(t, err)
	return c
}

// stage returns "" without the ConfigMap.
func (c *cluster) stage(ctx context.Context) takeover.Stage {
	cm, err := c.Core.CoreV1().ConfigMaps("kube-system").Get(ctx, takeover.ConfigMap, metav1.GetOptions{})
	if err != nil {
		return ""
	}
	state, _ := takeover.ParseState(cm.Data)
	return state.Stage
}

// step acts once as the agent and as the DaemonSet controller. The agent writes its block to the API of the stage.
func (c *cluster) step(ctx context.Context) error {
	sets := c.Core.AppsV1().DaemonSets("kube-system")
	ds, err := sets.Get(ctx, "causeway-agent", metav1.GetOptions{})
	if err != nil {
		return err
	}
	ds.Status = appsv1.DaemonSetStatus{ObservedGeneration: ds.Generation, DesiredNumberScheduled: 1, UpdatedNumberScheduled: 1, NumberAvailable: 1}
	if _, err := sets.UpdateStatus(ctx, ds, metav1.UpdateOptions{}); err != nil {
		return err
	}
	status, api := takeover.NodeStatus{Phase: takeover.Taken, Request: takeover.Take, Healthy: true}, convert.Stored
	if stage := c.stage(ctx); stage == takeover.Finished || stage == "" {
		status.Step, api = takeover.StepFinished, v3.SchemeGroupVersion
	}
	if slices.Contains(ds.Spec.Template.Spec.Containers[0].Args, "--takeover") {
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, takeover.StatusAnnotation, status.Annotation())
		if _, err := c.Core.CoreV1().Nodes().Patch(ctx, "n1", types.MergePatchType, patch, metav1.PatchOptions{}); err != nil {
			return err
		}
	}
	blocks := c.Dynamic.Resource(api.WithResource("ipamblocks"))
	block, err := blocks.Get(ctx, "10-2-0-0-30", metav1.GetOptions{})
	if err != nil {
		return err
	}
	if n, _, _ := unstructured.NestedInt64(block.Object, "spec", "sequenceNumber"); n != c.written {
		return fmt.Errorf("the block in %s has the sequence number %d, but the agent wrote %d", api, n, c.written)
	}
	block.Object["spec"].(map[string]any)["sequenceNumber"] = c.written + 1
	if _, err = blocks.Update(ctx, block, metav1.UpdateOptions{}); err == nil {
		c.written++
	} else if strings.Contains(err.Error(), "being finished") {
		return nil
	}
	return err
}

// interrupter cancels a command when it prints a text.
type interrupter struct {
	t      *testing.T
	at     string
	cancel func()
	print  func(string)
}

func (i interrupter) Write(p []byte) (int, error) {
	i.t.Log(strings.TrimSuffix(string(p), "\n"))
	i.print(string(p))
	if i.at != "" && strings.Contains(string(p), i.at) {
		i.cancel()
	}
	return len(p), nil
}

func (c *cluster) finish(interruptAt string, dryRun, confirm bool) error {
	ctx, cancel := context.WithCancel(c.t.Context())
	defer cancel()
	c.output = ""
	r, err := rollout.New(config, rollout.Config{Out: interrupter{c.t, interruptAt, cancel, c.print}, Poll: 100 * time.Millisecond})
	must(c.t, err)
	return r.Finish(ctx, rollout.FinishConfig{
		Check:    func(context.Context, *rest.Config) (takeover.Calico, bool, error) { return calico, false, nil },
		CalicoV1: c.calicoV1, BackupDir: c.backups, DryRun: dryRun, Confirm: func() bool { return confirm },
	})
}

func (c *cluster) get(resource schema.GroupVersionResource, name string) *unstructured.Unstructured {
	c.t.Helper()
	o, err := c.Get(c.t.Context(), resource, name)
	must(c.t, err)
	return o
}

// withoutCalicoNode runs f while Calico's DaemonSet is deleted.
func (c *cluster) withoutCalicoNode(f func()) {
	ctx, sets := c.t.Context(), c.Core.AppsV1().DaemonSets(calico.Namespace)
	ds, err := sets.Get(ctx, calico.DaemonSet, metav1.GetOptions{})
	must(c.t, err)
	_, err = sets.Patch(ctx, ds.Name, types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{})
	must(c.t, errors.Join(err, sets.Delete(ctx, ds.Name, metav1.DeleteOptions{})))
	f()
	ds.ResourceVersion, ds.UID = "", ""
	_, err = sets.Create(ctx, ds, metav1.CreateOptions{})
	must(c.t, err)
}

func TestFinish(t *testing.T) {
	ctx, c := t.Context(), newCluster(t)
	if err := c.finish("", false, true); err == nil || !strings.Contains(err.Error(), "not taken and healthy: n1") {
		t.Fatalf("with a node that has not reported: %v", err)
	}
	must(t, c.step(ctx))
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			if err := c.step(ctx); err != nil && ctx.Err() == nil && !apierrors.IsConflict(err) {
				t.Error(err)
				return
			}
		}
	})

	c.addReleases()
	must(t, c.finish("", true, true))
	c.printed("read the Secrets of these namespaces only, to find Helm's releases: default\n")
	c.withoutCalicoNode(func() {
		if err := c.finish("no longer exists", true, true); !errors.Is(err, context.Canceled) {
			t.Errorf("finish has not noticed the missing DaemonSet: %v", err)
		}
		must(t, c.finish("", true, true))
	})
	if err := c.finish("", false, false); err == nil || c.stage(ctx) != takeover.Open {
		t.Fatalf("after a dry run and a run without confirmation: stage %s, %v", c.stage(ctx), err)
	}
	c.checkRefusedCopies()
	for _, step := range []string{"Saved", "waiting for the admission policy", "Stopping Calico", "Installing", "Copying", "waiting for the freeze"} {
		if err := c.finish(step, false, true); !errors.Is(err, context.Canceled) {
			t.Fatalf("interrupted at %q: %v", step, err)
		}
	}
	t.Log("An interrupted freeze ends. The next run must notice changes since its copy.")
	sandbox.Wait{Interval: 100 * time.Millisecond}.Succeeds(t, func() error {
		return c.Dynamic.Resource(convert.Stored.WithResource("globalnetworksets")).Delete(ctx, "deleted-later", metav1.DeleteOptions{})
	})
	for _, step := range []string{"Waiting for the agents", "Applying", "waiting for causeway-controller-v1"} {
		if err := c.finish(step, false, true); !errors.Is(err, context.Canceled) {
			t.Fatalf("interrupted at %q: %v", step, err)
		}
	}
	stopCopier := c.startCopier()
	if err := c.finish("Deleting Calico's CRDs", false, true); !errors.Is(err, context.Canceled) {
		t.Fatalf("interrupted before the deletion: %v", err)
	}
	must(t, c.finish("", false, true))
	c.checkConverted()
	c.checkServerSideApply()
	c.checkOriginals()
	c.checkBadOriginals()
	c.checkHelm()
	c.checkSecrets()
	stopCopier = c.checkPools(stopCopier)
	stopCopier()
	c.checkStoppedCopier()
	c.calicoV1 = rollout.CalicoV1Off
	must(t, c.finish("", false, true))
	c.checkGuards()

	own := v3.SchemeGroupVersion.WithResource
	policy := c.get(own("globalnetworkpolicies"), "deny-db")
	if policy.GetLabels()["team"] != "a" || policy.GetAnnotations()["meta.helm.sh/release-name"] != "db" {
		t.Errorf("policy: %v", policy)
	}
	for owner, o := range map[string]*unstructured.Unstructured{"Database": policy, "Network": c.get(own("ippools"), "pods")} {
		if got := o.GetOwnerReferences(); len(got) != 1 || got[0].Kind != owner {
			t.Errorf("%s has the owners %v, want only the %s", o.GetName(), got, owner)
		}
	}
	if got := detect.Field(c.get(own("felixconfigurations"), "default"), "spec", "defaultEndpointToHostAction"); got != "Accept" {
		t.Errorf("defaultEndpointToHostAction is %q", got)
	}
	if c.get(own("globalnetworksets"), "deleted-later").GetName() != "" || c.get(own("ippools"), "pods").GetName() == "" {
		t.Error("the copies differ from the originals")
	}
	left, err := removal.Find(ctx, c.Client, calico)
	if err != nil || len(left) > 0 {
		t.Errorf("left of Calico: %v, %v", left, err)
	}
	namespace, err := c.Core.CoreV1().Namespaces().Get(ctx, "calico-system", metav1.GetOptions{})
	if err != nil || len(namespace.OwnerReferences) > 0 || namespace.DeletionTimestamp != nil {
		t.Errorf("namespace: %v, %v", namespace, err)
	}
	_, err = c.Core.CoreV1().ConfigMaps("calico-system").Get(ctx, "users-own", metav1.GetOptions{})
	must(t, err)
	nodes, err := rollout.Nodes(ctx, config)
	if err != nil || nodes[0].Request != "" || nodes[0].Status.Phase != "" || c.stage(ctx) != "" {
		t.Errorf("nodes %+v, stage %q, %v", nodes, c.stage(ctx), err)
	}
	files, _ := filepath.Glob(filepath.Join(c.backups, "*.yaml"))
	first, err := os.ReadFile(files[0])
	must(t, err)
	for _, part := range []string{"name: default.deny-db", "kind: DaemonSet", "kind: Installation", "kind: IPAMBlock"} {
		if !strings.Contains(string(first), part) {
			t.Errorf("the first backup lacks %q", part)
		}
	}

	t.Log("Calico cannot be reinstalled.")
	text, err := os.ReadFile("testdata/calico.yaml")
	must(t, err)
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		if regexp.MustCompile(`\nkind: (DaemonSet|Deployment|Installation|APIService)\n`).MatchString(document) {
			if _, err := apiserver.ApplyYAML(ctx, config, []byte(document)); err == nil || !strings.Contains(err.Error(), "Causeway has replaced Calico") {
				t.Errorf("%v:\n%s", err, document)
			}
		}
	}
}
