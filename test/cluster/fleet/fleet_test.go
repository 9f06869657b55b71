// Package fleet_test checks how causewayctl finds the agents, and what it reports without them. It runs a real API
// server, the DaemonSet controller and the roles of deploy/operator.yaml.
package fleet_test

import (
	"bytes"
	"context"
	"fmt"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/causeway-net/causeway/internal/ctl/connectivity"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
	"github.com/causeway-net/causeway/test/sandbox"
)

var config *rest.Config

func TestMain(m *testing.M) { apiserver.Main(m, func(c *rest.Config) { config = c }) }

var wait = sandbox.Wait{Timeout: time.Minute, Interval: 100 * time.Millisecond}

// surroundings has a tenant's running pod with the agents' labels. The user "minimal" can list only nodes and pods.
const surroundings = `
{apiVersion: v1, kind: Namespace, metadata: {name: net, labels: {pod-security.kubernetes.io/enforce: baseline}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: tenant}}
---
{apiVersion: v1, kind: Node, metadata: {name: n1, labels: {kubernetes.io/os: linux}}}
---
{apiVersion: v1, kind: Node, metadata: {name: unlabelled}}
---
apiVersion: v1
kind: Pod
metadata: {name: planted, namespace: tenant, labels: {app.kubernetes.io/name: causeway, app.kubernetes.io/component: agent}}
spec: {nodeName: n1, containers: [{name: agent, image: planted}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: operator}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: causeway-operator-nodes}
subjects: [{kind: User, name: operator}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: minimal}
rules: [{apiGroups: [""], resources: [nodes, pods], verbs: [list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: minimal}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: minimal}
subjects: [{kind: User, name: minimal}]
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func apply(t *testing.T, text string) {
	t.Helper()
	_, err := apiserver.ApplyYAML(t.Context(), config, []byte(text))
	must(t, err)
}

// kubeconfig returns a file for the administrator, who impersonates user unless that is empty.
func kubeconfig(t *testing.T, server, user string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kubeconfig")
	must(t, os.WriteFile(path, fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: it, contexts: [{name: it, context: {cluster: it, user: it}}],
clusters: [{name: it, cluster: {server: %q, insecure-skip-tls-verify: true}}], users: [{name: it, user: {token: %q, as: %q}}]}`, server, config.BearerToken, user), 0o600))
	return path
}

func open(t *testing.T, kubeconfig, namespace, node string) *fleet.Fleet {
	t.Helper()
	f, err := fleet.Open(fleet.Config{Kubeconfig: kubeconfig, Namespace: namespace, Node: node, Each: time.Minute}, "test")
	must(t, err)
	return f
}

// install applies the agents' DaemonSet and ClusterRoleBinding in the namespace net, and the operator's roles.
func install(t *testing.T) {
	t.Helper()
	manifest, err := os.ReadFile("../../../deploy/kustomize/base/causeway.yaml")
	must(t, err)
	for doc := range strings.SplitSeq(string(manifest), "\n---\n") {
		if strings.Contains(doc, "kind: DaemonSet\n") || strings.Contains(doc, "kind: ClusterRoleBinding\n") {
			apply(t, strings.ReplaceAll(doc, "kube-system", "net"))
		}
	}
	must(t, apiserver.Apply(t.Context(), config, "../../../deploy/operator.yaml"))
}

// runDaemonSetController runs it until the test ends.
func runDaemonSetController(t *testing.T) {
	t.Helper()
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), apiserver.Program("kube-controller-manager"),
		"--kubeconfig="+kubeconfig(t, config.Host, ""), "--controllers=daemonset", "--leader-elect=false", "--secure-port=0")
	cmd.Stderr = &log
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Log(&log)
		}
	})
}

func TestMissingAgents(t *testing.T) {
	ctx := t.Context()
	runDaemonSetController(t)
	core := kubernetes.NewForConfigOrDie(config).CoreV1()
	setStatus := func(p *corev1.Pod, st corev1.PodStatus) {
		t.Helper()
		p.Status = st
		_, err := core.Pods(p.Namespace).UpdateStatus(ctx, p, metav1.UpdateOptions{})
		must(t, err)
	}
	reports := func(user, namespace, node, want string) {
		t.Helper()
		file := kubeconfig(t, config.Host, user)
		wait.Eventually(t, func() string {
			nodes, err := open(t, file, namespace, node).Nodes(ctx)
			if err != nil || len(nodes) != 1 || !strings.Contains(nodes[0].Down, want) {
				return fmt.Sprintf("as %s: %v, %+v, want %q", user, err, nodes, want)
			}
			t.Log(nodes[0].Down)
			return ""
		})
	}
	apply(t, surroundings)
	planted, err := core.Pods("tenant").Get(ctx, "planted", metav1.GetOptions{})
	must(t, err)
	setStatus(planted, corev1.PodStatus{Phase: corev1.PodRunning})
	const unknown = "the node has no agent pod in namespace kube-system; if Causeway is installed in another one, set --agent-namespace"
	reports("", "", "n1", unknown)

	install(t)
	reports("operator", "", "n1", "the node has no agent pod: DaemonSet net/causeway-agent cannot create it: violates PodSecurity")
	reports("operator", "", "unlabelled", "selects only nodes with kubernetes.io/os=linux")
	reports("operator", "default", "n1", "Causeway is installed in net, so set --agent-namespace=net")
	reports("minimal", "", "n1", unknown)
	reports("minimal", "net", "n1", "the node has no agent pod")

	setQuota(t, "net", "{pods: 0}", "{pods: 0}")
	apply(t, "{apiVersion: v1, kind: Namespace, metadata: {name: net, labels: {pod-security.kubernetes.io/enforce: privileged}}}")
	reports("operator", "", "n1", "cannot create it: exceeded quota: quota")

	must(t, core.ResourceQuotas("net").Delete(ctx, "quota", metav1.DeleteOptions{}))
	var agent *corev1.Pod
	wait.Eventually(t, func() string {
		pods, err := core.Pods("net").List(ctx, metav1.ListOptions{})
		if err != nil || len(pods.Items) == 0 {
			return fmt.Sprint("no agent pod: ", err)
		}
		agent = &pods.Items[0]
		return ""
	})
	setStatus(agent, corev1.PodStatus{Phase: corev1.PodPending, Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "Too many pods"}}})
	reports("operator", "", "n1", "its pod cannot be scheduled: Too many pods")

	must(t, core.Pods("net").Bind(ctx, &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: agent.Name}, Target: corev1.ObjectReference{Name: "n1"}}, metav1.CreateOptions{}))
	agent.ResourceVersion = ""
	setStatus(agent, corev1.PodStatus{Phase: corev1.PodRunning})
	testObjects(t, "/api/v1/namespaces/net/pods/"+agent.Name+"/exec")
}

// setQuota creates a ResourceQuota with the status that its controller would write.
func setQuota(t *testing.T, namespace, hard, used string) {
	t.Helper()
	apply(t, fmt.Sprintf("{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota, namespace: %s}, spec: {hard: %s}}", namespace, hard))
	patch := fmt.Sprintf("{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota}, status: {hard: %s, used: %s}}", hard, used)
	_, err := kubernetes.NewForConfigOrDie(config).CoreV1().ResourceQuotas(namespace).Patch(t.Context(), "quota", types.ApplyYAMLPatchType, []byte(patch),
		metav1.PatchOptions{FieldManager: "test"}, "status")
	must(t, err)
}

// awaitQuota waits until admission rejects a pod without resources.
func awaitQuota(t *testing.T, namespace string) {
	t.Helper()
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "bare"}, Spec: corev1.PodSpec{
		SecurityContext: &corev1.PodSecurityContext{RunAsNonRoot: new(true), SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault}},
		Containers: []corev1.Container{{Name: "c", Image: "i", SecurityContext: &corev1.SecurityContext{
			AllowPrivilegeEscalation: new(false), Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
		}}},
	}}
	pods := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(namespace)
	wait.Eventually(t, func() string {
		if _, err := pods.Create(t.Context(), pod, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}}); !strings.Contains(fmt.Sprint(err), "must specify") {
			return fmt.Sprint("the quota is not enforced: ", err)
		}
		return ""
	})
}

// withFakeAgent returns the URL of a proxy for the API server, in which a ready agent responds at execPath.
func withFakeAgent(t *testing.T, execPath string) string {
	t.Helper()
	agents := fleettest.Cluster{Nodes: []string{"n1"}, Run: func(context.Context, string, []string) (string, error) { return `{"ready":true}`, nil }}
	fake, err := clientcmd.BuildConfigFromFlags("", agents.Start(t))
	must(t, err)
	transport, err := rest.TransportFor(config)
	must(t, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Transport: transport, Rewrite: func(r *httputil.ProxyRequest) {
		host := config.Host
		if r.In.URL.Path == execPath {
			host, r.Out.URL.Path = fake.Host, "/api/v1/namespaces/kube-system/pods/agent-n1/exec"
		}
		to, _ := url.Parse(host)
		r.SetURL(to)
	}})
	t.Cleanup(proxy.Close)
	return proxy.URL
}

// testObjects runs `causewayctl test` until it has created its objects. A quota on resources admits one of its two pods.
func testObjects(t *testing.T, execPath string) {
	admin := kubernetes.NewForConfigOrDie(config)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var namespace string
	progress := func(text string) {
		switch words := strings.Fields(text); words[0] {
		case "Starting":
			namespace = words[len(words)-1]
			setQuota(t, namespace, "{pods: 1, requests.cpu: 1, requests.memory: 1Gi, limits.cpu: 4, limits.memory: 4Gi}",
				"{pods: 0, requests.cpu: 0, requests.memory: 0, limits.cpu: 0, limits.memory: 0}")
			awaitQuota(t, namespace)
		case "Deleting":
			if _, err := admin.NetworkingV1().NetworkPolicies(namespace).Get(ctx, connectivity.NetworkPolicy().Name, metav1.GetOptions{}); err != nil {
				t.Error(err)
			}
			if pods, err := admin.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{}); err != nil || len(pods.Items) != 1 {
				t.Errorf("want one pod: %v, %v", pods, err)
			}
			cancel() // no controller finishes the deletion
		}
	}
	f := open(t, kubeconfig(t, withFakeAgent(t, execPath), ""), "", "n1")
	report, err := connectivity.Run(ctx, f, connectivity.Config{StartTimeout: time.Millisecond, Progress: progress})
	var out strings.Builder
	if report.Print(&out); !strings.Contains(out.String(), "exceeded quota: quota, requested: pods=1") {
		t.Errorf("%v\n%s", err, &out)
	}
}
