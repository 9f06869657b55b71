// Package uninstall_test runs internal/ctl/uninstall against a real API server. A goroutine replaces the kubelets and
// the Job controller.
package uninstall_test

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/ctl/uninstall"
	"github.com/causeway-net/causeway/test/cluster/apiserver"
)

const root = "../../.."

var config *rest.Config

func TestMain(m *testing.M) { apiserver.Main(m, func(c *rest.Config) { config, c.QPS = c, -1 }) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func kubectl(t *testing.T, args ...string) string {
	t.Helper()
	return run(t, apiserver.Program("kubectl"), append(args,
		"--server", config.Host, "--token", config.BearerToken, "--insecure-skip-tls-verify", "--cache-dir", t.TempDir(), "--kubeconfig", "/dev/null")...)
}

func helm(t *testing.T, args ...string) {
	t.Helper()
	run(t, root+"/deploy/scripts/helm", append(args,
		"--kube-apiserver", config.Host, "--kube-token", config.BearerToken, "--kube-insecure-skip-tls-verify", "--kubeconfig", "/dev/null")...)
}

func apply(t *testing.T, documents ...string) {
	t.Helper()
	_, err := apiserver.ApplyYAML(t.Context(), config, []byte(strings.Join(documents, "\n---\n")))
	must(t, err)
}

// inspect returns the plan and its text.
func inspect(t *testing.T, api *rest.Config, cfg uninstall.Config) (*uninstall.Plan, *strings.Builder) {
	t.Helper()
	out := &strings.Builder{}
	cfg.Out, cfg.Poll = out, 100*time.Millisecond
	plan, err := uninstall.Inspect(t.Context(), api, cfg)
	must(t, err)
	plan.Print(out)
	return plan, out
}

func contains(t *testing.T, text string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(text, w) {
			t.Errorf("no %q in:\n%s", w, text)
		}
	}
}

// cluster simulates the nodes. Pods named "stuck" never finish terminating, and Jobs never start on the node "hung".
type cluster struct {
	kubernetes.Interface
	cleaned sync.Map // node → corev1.PodSpec of its Job

	hookError atomic.Value // the text of the last hook's error
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{Interface: kubernetes.NewForConfigOrDie(config)}
	var wg sync.WaitGroup
	wg.Go(func() {
		for tick := time.Tick(250 * time.Millisecond); t.Context().Err() == nil; <-tick {
			c.step(t.Context())
		}
	})
	t.Cleanup(wg.Wait)
	return c
}

// step ignores errors, because the next step retries.
func (c *cluster) step(ctx context.Context) {
	if pods, err := c.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "metadata.name!=stuck,spec.nodeName!=down"}); err == nil {
		for _, p := range pods.Items {
			if p.DeletionTimestamp != nil {
				_ = c.CoreV1().Pods(p.Namespace).Delete(ctx, p.Name, *metav1.NewDeleteOptions(0))
			}
		}
	}
	if jobs, err := c.BatchV1().Jobs("").List(ctx, metav1.ListOptions{}); err == nil {
		for _, j := range jobs.Items {
			if j.Labels["app.kubernetes.io/component"] == "helm-hook" {
				if j.Status.StartTime == nil {
					c.runHook(ctx, &j)
				}
				continue
			}
			if spec := j.Spec.Template.Spec; j.Status.Succeeded == 0 && spec.NodeName != "hung" {
				c.cleaned.Store(spec.NodeName, spec)
				j.Status.Succeeded = 1
				_, _ = c.BatchV1().Jobs(j.Namespace).UpdateStatus(ctx, &j, metav1.UpdateOptions{})
			}
		}
	}
}

func (c *cluster) setNode(t *testing.T, name string, ready corev1.ConditionStatus) {
	t.Helper()
	apply(t, fmt.Sprintf(`{apiVersion: v1, kind: Node, spec: {unschedulable: true},
metadata: {name: %s, labels: {kubernetes.io/os: linux}, annotations: {projectcalico.org/IPv4Address: 192.0.2.9/24}}}`, name))
	n, err := c.CoreV1().Nodes().Get(t.Context(), name, metav1.GetOptions{})
	must(t, err)
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}
	_, err = c.CoreV1().Nodes().UpdateStatus(t.Context(), n, metav1.UpdateOptions{})
	must(t, err)
}

func (c *cluster) addPod(t *testing.T, meta metav1.ObjectMeta, node, ip string) {
	t.Helper()
	pods := c.CoreV1().Pods(meta.Namespace)
	p, err := pods.Create(t.Context(), &corev1.Pod{ObjectMeta: meta, Spec: corev1.PodSpec{
		NodeName: node, TerminationGracePeriodSeconds: new(int64), Containers: []corev1.Container{{Name: "c", Image: "c"}},
	}}, metav1.CreateOptions{})
	must(t, err)
	p.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIP: ip}
	_, err = pods.UpdateStatus(t.Context(), p, metav1.UpdateOptions{})
	must(t, err)
}

func (c *cluster) addService(t *testing.T, name, ip string) {
	t.Helper()
	services := c.CoreV1().Services("default")
	s, err := services.Create(t.Context(), &corev1.Service{ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Ports: []corev1.ServicePort{{Port: 80}}}}, metav1.CreateOptions{})
	must(t, err)
	s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip}}
	_, err = services.UpdateStatus(t.Context(), s, metav1.UpdateOptions{})
	must(t, err)
}
