package suite

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/cluster"
)

// TestUninstall removes Causeway in both ways, and installs it again after each.
func TestUninstall(t *testing.T) {
	// On a busy machine the installation takes longer than the default restart time, and the ToRs then remove the routes.
	setRestartTime(t, "20m", 1200)
	t.Run("reinstall", testReinstall)
	setRestartTime(t, "2m", 120)
	t.Run("command", testUninstallCommand)
}

// shortRestartTime makes the ToRs keep the routes of a lost node for 30 s instead of two minutes, until the test ends.
// All nodes must be back by then.
func shortRestartTime(t *testing.T) {
	t.Helper()
	t.Cleanup(func() { setRestartTime(t, "2m", 120) })
	setRestartTime(t, "30s", 30)
}

// setRestartTime sets maxRestartTime of the ToRs' BGPPeers, and waits until the ToRs have received it.
func setRestartTime(t *testing.T, text string, seconds int) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // also called in a cleanup
	_, err := c.Kubectl(ctx, "patch", "bgppeers", "tor1-ipv4", "tor1-ipv6", "tor2-ipv4", "tor2-ipv6", "--type=merge", "-p", `{"spec": {"maxRestartTime": "`+text+`"}}`)
	must(t, err)
	for _, n := range c.Nodes() {
		for _, addr := range n.Addrs() {
			eventually(t, 2*time.Minute, func() error {
				out, err := c.ToR(n.Rack()).Vtysh(ctx, "show bgp neighbors "+addr.String())
				for _, want := range []string{"BGP state = Established", fmt.Sprintf("Remote Restart timer is %d seconds", seconds), "End-of-RIB received: IPv"} {
					if err == nil && !strings.Contains(out, want) {
						err = fmt.Errorf("the session of %s lacks %q:\n%s", addr, want, out)
					}
				}
				return err
			})
		}
	}
}

// testReinstall removes Causeway as it was installed, all but the CRDs and what users keep
// in them, and installs it again. The removal leaves no object behind, running pods reach
// each other all the time, and pods of later talk to them.
func testReinstall(t *testing.T) {
	ns := namespace(t)
	before := daemonSet(t, ns, "before")
	stop := streams(t, crossRack(t, before)...)
	uninstall(t)
	if left := kubectl(t, "get", "daemonsets,deployments,poddisruptionbudgets,serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings,"+
		"flowschemas,prioritylevelconfigurations,validatingadmissionpolicies,validatingadmissionpolicybindings", "-A", "-l", "app.kubernetes.io/name=causeway", "-o", "name"); left != "" {
		t.Errorf("left behind:\n%s", left)
	}
	ping(t, ends(before), ends(before))
	if err := install(t.Context()); err != nil {
		t.Fatal(err)
	}
	stop()
	after := daemonSet(t, ns, "after")
	ping(t, ends(before), ends(after))
	ping(t, outside(), ends(append(after, before...)))
}

func uninstall(t *testing.T) {
	t.Helper()
	if viaHelm() {
		args := []string{"uninstall", "causeway", "--namespace", "kube-system", "--wait", "--timeout", "60s"}
		if _, err := c.Helm(t.Context(), args...); err == nil {
			t.Fatal("helm uninstall succeeded while pods use Causeway")
		}
		if log := kubectl(t, "-n", "kube-system", "logs", "job/use-kubectl-causeway-uninstall"); !strings.Contains(log, "kubectl causeway uninstall") {
			t.Errorf("the hook does not name the remedy:\n%s", log)
		}
		kubectl(t, "-n", "kube-system", "delete", "job/use-kubectl-causeway-uninstall")
		if _, err := c.Helm(t.Context(), append(args, "--no-hooks")...); err != nil {
			t.Fatal(err)
		}
		return
	}
	root, err := cluster.Repository()
	if err != nil {
		t.Fatal(err)
	}
	manifest := filepath.Join(root, "deploy", "causeway.yaml")
	out := kubectl(t, "delete", "-f", manifest, "-l", "app.kubernetes.io/name=causeway", "--timeout=60s")
	if strings.Contains(out, "customresourcedefinition") {
		t.Fatalf("removing what is labelled Causeway's removes CRDs, and with them everybody's pools and blocks:\n%s", out)
	}
}
