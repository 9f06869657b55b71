package suite

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// TestOperator runs the kubectl plugin from outside the cluster, with only the permissions of deploy/operator.yaml.
func TestOperator(t *testing.T) {
	ns := namespace(t)
	web := daemonSet(t, ns, "web")
	bin := buildPlugin(t)
	kubeconfig := operatorKubeconfig(t, ns)

	causeway := func(args ...string) (string, error) { return runPlugin(t, bin, kubeconfig, args...) }
	awaitOutput := func(want string, args ...string) string {
		t.Helper()
		var out string
		eventually(t, time.Minute, func() (err error) {
			if out, err = causeway(args...); err == nil && !strings.Contains(out, want) {
				err = fmt.Errorf("output of %v lacks %s:\n%s", args, want, out)
			}
			return err
		})
		return out
	}

	var all struct{ Nodes map[string]status.Status }
	if err := json.Unmarshal([]byte(awaitOutput("{", "nodes", "--json")), &all); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.Nodes() {
		if st := all.Nodes[n.Name()]; st.Node != n.Name() || !st.Ready {
			t.Errorf("status of %s: %+v", n, st)
		}
	}
	for _, p := range web {
		awaitOutput(ns+"/"+p.Name, "addresses")
	}
	awaitOutput("Established", "peers")
	gone := c.Node("node1")
	awaitOutput("Node", "status", "--node", gone.Name())
	for _, b := range ownedBy(t, gone) {
		// The block's node must advertise it, and other nodes must have it in the kernel.
		awaitOutput("a block of this node", "routes", b)
		awaitOutput("installed, owner bgp", "routes", b)
	}
	if out, err := causeway("problems"); err != nil {
		t.Errorf("%v\n%s", err, out)
	}

	if _, err := causeway("test"); err == nil || !strings.Contains(err.Error(), "cluster administrator") {
		t.Errorf("test without the right to create a namespace: %v", err)
	}

	// Explain a connection from a pod to a pod in the other rack and to a Service, without and with a policy.
	apply(t, `apiVersion: v1
kind: Service
metadata: {name: web, namespace: %s}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
`, ns)
	pair := crossRack(t, web)[0]
	client, server := ns+"/"+pair[0].Name, ns+"/"+pair[1].Name+":8080"
	awaitOutput("passes all checked steps", "explain", client, server)
	awaitOutput("is refused: nothing listens on TCP port 8099", "explain", client, ns+"/"+pair[1].Name+":8099")
	awaitOutput(" backends", "explain", client, ns+"/web:80")
	apply(t, `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: closed, namespace: %s}
spec: {podSelector: {}, policyTypes: [Ingress]}
`, ns)
	isDenied := func() error {
		if _, err := get(t.Context(), pair[0], pair[1].Addr(false).String(), 8080, "/"); err == nil {
			return errors.New("the policy is not applied yet")
		}
		return nil
	}
	eventually(t, time.Minute, isDenied)
	awaitOutput("does not arrive", "explain", client, server)
	// The policy may have cut the last connection after its handshake, which is no denial.
	if err := isDenied(); err != nil {
		t.Fatal(err)
	}
	awaitOutput(server[:len(server)-len(":8080")], "denied", client)

	file := filepath.Join(t.TempDir(), "bundle.tar.gz")
	if out, err := causeway("bundle", "--output", file); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	list, err := exec.CommandContext(t.Context(), "tar", "-tzf", file).CombinedOutput()
	if err != nil || !strings.Contains(string(list), "nodes/"+pair[0].Node.Name()+".tar.gz") {
		t.Errorf("the bundle has %s, %v", list, err)
	}
}

// operatorKubeconfig returns a kubeconfig with only the permissions of deploy/operator.yaml.
func operatorKubeconfig(t *testing.T, ns string) string {
	t.Helper()
	rights, err := os.ReadFile("../../../deploy/operator.yaml")
	if err != nil {
		t.Fatal(err)
	}
	apply(t, "%s", rights)
	kubectl(t, "-n", ns, "create", "serviceaccount", "operator")
	user := "--serviceaccount=" + ns + ":operator"
	kubectl(t, "create", "clusterrolebinding", ns, "--clusterrole=causeway-operator-nodes", user)
	kubectl(t, "-n", "kube-system", "create", "rolebinding", ns, "--role=causeway-operator", user)
	t.Cleanup(func() {
		for _, args := range [][]string{
			{"delete", "clusterrolebinding", ns}, {"-n", "kube-system", "delete", "rolebinding", ns},
			{"delete", "clusterrole", "causeway-operator-nodes"}, {"-n", "kube-system", "delete", "role", "causeway-operator"},
		} {
			if _, err := c.Kubectl(context.WithoutCancel(t.Context()), args...); err != nil { // the test's context is canceled before cleanup
				t.Error(err)
			}
		}
	})
	return kubeconfigOf(t, strings.TrimSpace(kubectl(t, "-n", ns, "create", "token", "operator")))
}

// buildPlugin builds the kubectl plugin and returns its path.
func buildPlugin(t *testing.T) string {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "kubectl-causeway")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", bin, "github.com/causeway-net/causeway/cmd/causewayctl").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return bin
}

// runPlugin runs the kubectl plugin and returns its standard output.
func runPlugin(t *testing.T, bin, kubeconfig string, args ...string) (string, error) {
	var out, stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), bin, append(args, "--kubeconfig", kubeconfig, "--timeout", "1m")...)
	cmd.Stdout, cmd.Stderr = &out, &stderr
	if err := c.StartKubectl(cmd); err != nil {
		return "", err
	}
	if err := cmd.Wait(); err != nil {
		return out.String(), fmt.Errorf("%v: %w: %s", args, err, stderr.String())
	}
	return out.String(), nil
}

// kubeconfigOf writes a kubeconfig with the bearer token and returns its path.
func kubeconfigOf(t *testing.T, token string) string {
	t.Helper()
	cfg := c.Config()
	ca := cfg.CAData
	if len(ca) == 0 {
		var err error
		if ca, err = os.ReadFile(cfg.CAFile); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "kubeconfig")
	text := fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: it, clusters: [{name: it, cluster: {server: "%s", certificate-authority-data: %s}}],
contexts: [{name: it, context: {cluster: it, user: me}}], users: [{name: me, user: {token: "%s"}}]}`, cfg.Host, base64.StdEncoding.EncodeToString(ca), token)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
