package suite

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// testUninstallCommand runs `kubectl causeway uninstall` with running pods and a LoadBalancer Service that has an
// address. It then installs Causeway again and restores the backup.
func testUninstallCommand(t *testing.T) {
	ns := namespace(t)
	recordFlows(t)
	daemonSet(t, ns, "web")
	apply(t, `
apiVersion: projectcalico.org/v3
kind: IPPool
metadata: {name: uninstall}
spec: {cidr: 172.29.1.0/28, blockSize: 28, allowedUses: [LoadBalancer]}
---
apiVersion: v1
kind: Service
metadata: {name: front, namespace: %[1]s}
spec: {type: LoadBalancer, ipFamilyPolicy: SingleStack, ipFamilies: [IPv4], selector: {app: web}, ports: [{port: 8080}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: tolerant, namespace: %[1]s}
spec:
  selector: {matchLabels: {app: tolerant}}
  template:%[2]s
      tolerations: [{operator: Exists}]
`, ns, strings.Replace(webPod("tolerant"), "terminationGracePeriodSeconds: 0", "terminationGracePeriodSeconds: 2", 1))
	pods(t, ns, "app=tolerant", len(c.Nodes()))
	address := func() string {
		return kubectl(t, "-n", ns, "get", "service", "front", "-o", "jsonpath={.status.loadBalancer.ingress[*].ip}")
	}
	awaitAddress := func() {
		eventually(t, time.Minute, func() error {
			if address() == "" {
				return errors.New("the Service has no address")
			}
			return nil
		})
	}
	awaitAddress()

	dir := t.TempDir()
	bin := filepath.Join(dir, "kubectl-causeway")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", bin, "github.com/causeway-net/causeway/cmd/causewayctl").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	run := func(input string, status int, want string, args ...string) string {
		t.Helper()
		var out strings.Builder
		cmd := exec.CommandContext(t.Context(), bin, append([]string{"uninstall", "--kubeconfig", c.Kubeconfig(), "--timeout=4m"}, args...)...)
		cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = dir, strings.NewReader(input), &out, &out
		if err := c.StartKubectl(cmd); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != status || !strings.Contains(out.String(), want) {
			t.Fatalf("uninstall %v: %v; want exit status %d and %q in:\n%s", args, err, status, want, &out)
		}
		return out.String()
	}
	run("", 0, "clear the address of 1 Service: "+ns+"/front", "--dry-run", "--delete-pods", "--yes")
	run("", 1, "add --delete-pods", "--yes")
	run("", 1, "not confirmed", "--delete-pods")
	run("", 1, "--node does not apply", "--delete-pods", "--yes", "--node", c.Nodes()[0].Name())
	t.Log(run("yes\n", 0, "Causeway is uninstalled", "--delete-pods"))
	run("", 0, "Causeway is not installed", "--yes")

	// Routes that were not withdrawn would stay as stale for the restart time of two minutes.
	eventually(t, 20*time.Second, func() error {
		out, err := c.ToR(1).Vtysh(t.Context(), "show bgp ipv4 unicast")
		if err == nil && strings.Contains(out, "10.244.") {
			err = errors.New("the router still has routes to pods:\n" + out)
		}
		return err
	})
	if got := address(); got != "" {
		t.Errorf("the Service still has the address %s", got)
	}
	ours := regexp.MustCompile(`(?im).*(causeway|projectcalico).*`)
	if left := ours.FindAllString(kubectl(t, "get", "-A", "-o", "name", "all,crds,configmaps,secrets,leases,poddisruptionbudgets,serviceaccounts,"+
		"flowschemas,prioritylevelconfigurations,roles,rolebindings,clusterroles,clusterrolebindings,validatingadmissionpolicies,validatingadmissionpolicybindings"), -1); left != nil {
		t.Errorf("left in the API: %v", left)
	}
	if left := ours.FindAllString(kubectl(t, "get", "nodes", "-o", "jsonpath={.items[*].metadata.annotations}{.items[*].spec}{.items[*].status.conditions}"), -1); left != nil {
		t.Errorf("left in the Nodes: %v", left)
	}
	for _, n := range c.Nodes() {
		for _, path := range []string{"/etc/cni/net.d/10-causeway.conflist", "/opt/cni/bin/causeway-cni", "/opt/cni/bin/causeway-chain", "/run/causeway/agent.sock", flowsDir} {
			if _, err := os.Lstat(n.Path(path)); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s: %s: %v, want it removed", n, path, err)
			}
		}
		out, err := n.Exec(t.Context(), "sh", "-c", "ip link && ip route && nft list ruleset")
		if left := regexp.MustCompile(`.*(cali|causeway|blackhole).*`).FindAllString(out, 5); err != nil || left != nil {
			t.Errorf("%s: left in the kernel: %q, %v", n, left, err)
		}
	}
	awaitAccounting(t, "0")
	// The pods that replaced the deleted ones must terminate without a network.
	kubectl(t, "-n", ns, "delete", "daemonset", "tolerant", "--cascade=foreground", "--timeout=90s")

	if err := install(t.Context()); err != nil {
		t.Fatal(err)
	}
	backups, err := filepath.Glob(filepath.Join(dir, "causeway-backup-*[0-9].yaml"))
	if err != nil || len(backups) != 1 {
		t.Fatalf("backups: %v, %v; want one", backups, err)
	}
	kubectl(t, "apply", "-f", backups[0])
	awaitAddress()
	ping(t, outside(), ends(pods(t, ns, "app=web", len(c.Nodes()))))
	kubectl(t, "-n", ns, "delete", "service", "front")
	kubectl(t, "delete", "ippool.projectcalico.org", "uninstall", "--timeout=60s")
}
