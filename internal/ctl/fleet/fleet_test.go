package fleet

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/ctl/fleet/fleettest"
)

func open(t testing.TB, c *fleettest.Cluster, each time.Duration) *Fleet {
	t.Helper()
	f, err := Open(Config{Kubeconfig: c.Start(t), Namespace: "kube-system", Each: each}, "test")
	if err != nil {
		t.Fatal(err)
	}
	return f
}

type response struct{ Node, Padding string }

// TestThousandNodes checks that every node either responds or is reported with its error.
func TestThousandNodes(t *testing.T) {
	padding := strings.Repeat("x", 50_000) // size of the status of a node with 100 pods
	c := &fleettest.Cluster{
		Run: func(_ context.Context, node string, args []string) (string, error) {
			if strings.Join(args, " ") != "--json status" {
				return "", fmt.Errorf("unexpected arguments %v", args)
			}
			switch node {
			case "n0007":
				return "", errors.New("no agent answers at /run/causeway/agent.sock")
			case "n0008":
				return "Node n0008", nil // not JSON
			}
			return fmt.Sprintf(`{"node":%q,"padding":%q}`, node, padding), nil
		},
		Pod: func(node string, p *corev1.Pod) bool {
			switch node {
			case "n0001":
				return false
			case "n0002":
				p.Status.Phase = corev1.PodPending
				p.Status.ContainerStatuses = nil
			case "n0003":
				p.Status.ContainerStatuses[0].State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
			case "n0004":
				p.Status.ContainerStatuses[0].Ready = false // still responds
			case "n0005":
				p.Labels["app.kubernetes.io/name"] = "another-product"
			}
			return true
		},
	}
	for i := range 1000 {
		c.Nodes = append(c.Nodes, fmt.Sprintf("n%04d", i))
	}
	f := open(t, c, 5*time.Minute)
	start := time.Now()
	got, silent, err := QueryAll[response](t.Context(), f, "--json", "status")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("1,000 nodes took %v", time.Since(start))
	want := map[string]string{
		"n0001": "the node has no agent pod", "n0002": "the agent pod is Pending", "n0003": "the agent is not running: CrashLoopBackOff",
		"n0007": "no agent answers at /run/causeway/agent.sock", "n0008": "cannot parse the response", "n0005": "the node has no agent pod",
	}
	if len(got)+len(want) != 1000 || len(silent) != len(want) {
		t.Errorf("%d nodes answer, silent are %v", len(got), silent)
	}
	for _, s := range silent {
		if want[s.Node] == "" || !strings.HasPrefix(s.Why, want[s.Node]) {
			t.Errorf("%s: %q, want %q", s.Node, s.Why, want[s.Node])
		}
	}
	for node, x := range got {
		if x.Node != node || x.Padding != padding {
			t.Fatalf("the response for %s is from %s", node, x.Node)
		}
	}
}

// TestSilentNodes checks that hanging nodes time out and are reported.
func TestSilentNodes(t *testing.T) {
	c := &fleettest.Cluster{Run: func(ctx context.Context, node string, _ []string) (string, error) {
		if strings.HasPrefix(node, "dead") {
			<-ctx.Done()
		}
		return fmt.Sprintf(`{"node":%q}`, node), nil
	}}
	for i := range 100 {
		c.Nodes = append(c.Nodes, fmt.Sprintf("dead%d", i), fmt.Sprintf("well%d", i))
	}
	got, silent, err := QueryAll[response](t.Context(), open(t, c, time.Second), "--json", "status")
	if err != nil {
		t.Fatal(err)
	}
	dead := 0
	for _, s := range silent { // on a busy machine healthy nodes may time out too
		if !strings.HasPrefix(s.Why, "no answer within 1s; ") {
			t.Errorf("%s: %s", s.Node, s.Why)
		}
		if strings.HasPrefix(s.Node, "dead") {
			dead++
		}
	}
	if dead != 100 || len(got)+len(silent) != 200 {
		t.Errorf("%d of 100 silent nodes are named, and %d of the others answer", dead, len(got))
	}
}

func TestOneNode(t *testing.T) {
	c := &fleettest.Cluster{Nodes: []string{"a", "b"}, Run: func(_ context.Context, node string, args []string) (string, error) {
		if args[0] == "service" {
			return "", errors.New("there is no default/web")
		}
		return node + " ran " + strings.Join(args, " "), nil
	}}
	f := open(t, c, time.Minute)
	var out, stderr strings.Builder
	if err := f.Run(t.Context(), "b", []string{"peers"}, &out, &stderr); err != nil || out.String() != "b ran peers" {
		t.Errorf("Run returned %q, %v", out.String(), err)
	}
	if err := f.Run(t.Context(), "b", []string{"service", "web"}, &out, &stderr); err == nil || !strings.Contains(stderr.String(), "there is no default/web") {
		t.Errorf("a failed command returned %q, %v", stderr.String(), err)
	}
	if err := f.Run(t.Context(), "c", []string{"peers"}, &out, &stderr); !errors.Is(err, ErrNoNode) {
		t.Errorf("Run on a node that is not there: %v", err)
	}
}

// TestUnreached checks that the error blames an unreachable kubelet rather than the agent.
func TestUnreached(t *testing.T) {
	f := open(t, &fleettest.Cluster{Nodes: []string{"a"}, Unreached: []string{"a"}}, time.Minute)
	_, silent, err := QueryAll[response](t.Context(), f, "--json", "status")
	if err != nil || len(silent) != 1 || !strings.Contains(silent[0].Why, "cannot reach its kubelet") || !strings.Contains(silent[0].Why, "10250") {
		t.Errorf("%v, %v", silent, err)
	}
}

// TestForbidden checks that the error names the missing permission.
func TestForbidden(t *testing.T) {
	c := &fleettest.Cluster{Nodes: []string{"a", "b"}, Forbidden: true}
	f := open(t, c, time.Minute)
	got, silent, err := QueryAll[response](t.Context(), f, "--json", "status")
	if err != nil || len(got) != 0 || len(silent) != 2 || silent[0].Why != errForbidden.Error() {
		t.Errorf("QueryAll returned %v, %v, %v", got, silent, err)
	}
	if err := f.Run(t.Context(), "a", []string{"peers"}, &strings.Builder{}, &strings.Builder{}); !errors.Is(err, errForbidden) {
		t.Errorf("Run returned %v", err)
	}
}
