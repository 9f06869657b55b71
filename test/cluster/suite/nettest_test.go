package suite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/ctl/connectivity"
	"github.com/causeway-net/causeway/test/cluster"
)

// TestConnectivityTest runs `kubectl causeway test` on the healthy cluster, and then with three mistakes at once: a
// small MTU between the racks, no IPv6 peer in rack 2, and a mistyped rack label on node2.
func TestConnectivityTest(t *testing.T) {
	causeway := adminPlugin(t)
	daemonSet(t, namespace(t), "web") // for the probes of nodes
	run := func(settle string) (r connectivity.Report, err error) {
		t.Helper()
		out, err := causeway("test", "--json", "--settle", settle, "--start-timeout", "3m")
		if jsonErr := json.Unmarshal([]byte(out), &r); jsonErr != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return r, err
	}
	awaitOutput := func(command string, ok func(string) bool) {
		t.Helper()
		eventually(t, 2*time.Minute, func() error {
			if out, err := causeway(command); err != nil || !ok(out) {
				return errors.Join(err, fmt.Errorf("%s:\n%s", command, out))
			}
			return nil
		})
	}

	apply(t, `{apiVersion: v1, kind: Namespace, metadata: {name: causeway-test-killed, generateName: causeway-test-, labels: {%s: "true"}}}`, connectivity.Label)
	// For each family: 12 pairs with three kinds of checks, and the Service from 4 pods.
	if r, err := run("1m"); err != nil || !r.Passed || len(r.Checks) != 2*(12*3+4) {
		t.Fatalf("healthy cluster: %v\n%+v", err, r)
	}

	t.Cleanup(func() {
		ctx := context.WithoutCancel(t.Context())
		_, err := c.Kubectl(ctx, "label", "--overwrite", "node", "node2", "topology.kubernetes.io/zone=rack1")
		if err := errors.Join(err, setSpineMTU(ctx, "1500"), c.Apply(ctx, cluster.Peering), c.AwaitSessions(ctx)); err != nil {
			t.Error(err)
		}
	})
	if err := setSpineMTU(t.Context(), "1400"); err != nil {
		t.Fatal(err)
	}
	kubectl(t, "delete", "bgppeer.projectcalico.org", "tor2-ipv6")
	kubectl(t, "label", "--overwrite", "node", "node2", "topology.kubernetes.io/zone=rakc1")
	awaitOutput("problems", func(out string) bool {
		return strings.Contains(out, "IPv4 and IPv6 pod routes: the node mesh is off, and the node is not selected by BGPPeer tor1-ipv4") &&
			strings.Contains(out, "node's IPv6 pod routes")
	})
	r, err := run("4s")
	if err == nil || r.Passed {
		t.Errorf("the test passes: %+v", r)
	}
	for _, want := range []connectivity.Failure{
		{Verdict: connectivity.PathMTU, Nodes: []string{"node1"}, Cause: "the largest packet that passes has 1400 bytes"},
		{Verdict: connectivity.NoRoute, Nodes: []string{"node2"}, Cause: "the node has no BGP peer"},
		{Verdict: connectivity.NoRoute, Nodes: []string{"node3", "node4"}, Cause: "no BGP session of the node carries IPv6"},
	} {
		if !slices.ContainsFunc(r.Failures, func(f connectivity.Failure) bool {
			return f.Verdict == want.Verdict && slices.Equal(f.Nodes, want.Nodes) && strings.Contains(f.Cause, want.Cause)
		}) {
			t.Errorf("no failure %+v in %+v", want, r.Failures)
		}
	}

	// With static routes in the routers, the other nodes reach node2's IPv4 pods through their default routes.
	awaitOutput("nodes", func(out string) bool {
		return strings.Contains(out, "  pods unreachable from node1, node3, node4: the node has no BGP peer")
	})
	for _, block := range ownedBy(t, c.Node("node2")) {
		if !strings.Contains(block, ":") {
			addStaticRoute(t, c.ToR(1), block, c.Node("node2").Addrs()[0].String())
			addStaticRoute(t, c.Spine(), block, "172.30.255.3")
			addStaticRoute(t, c.ToR(2), block, "172.30.255.4")
		}
	}
	awaitOutput("nodes", func(out string) bool {
		return strings.Contains(out, "IPv6 pods unreachable from node1, node3, node4: the node has no BGP peer")
	})

	eventually(t, 2*time.Minute, func() error {
		if left := kubectl(t, "get", "namespaces", "-l", connectivity.Label, "-o", "name"); left != "" {
			return fmt.Errorf("not deleted: %s", left)
		}
		return nil
	})
}

// adminPlugin builds the kubectl plugin, and returns a function that runs it as the administrator.
func adminPlugin(t *testing.T) func(args ...string) (string, error) {
	t.Helper()
	bin := buildPlugin(t)
	return func(args ...string) (string, error) { return runPlugin(t, bin, c.Kubeconfig(), args...) }
}

// setSpineMTU sets the MTU on both ends of the link between the spine and tor2.
func setSpineMTU(ctx context.Context, mtu string) error {
	_, spineErr := c.Spine().Exec(ctx, "ip", "link", "set", "eth2", "mtu", mtu)
	_, torErr := c.ToR(2).Exec(ctx, "ip", "link", "set", "eth1", "mtu", mtu)
	return errors.Join(spineErr, torErr)
}

// addStaticRoute adds a route to a router until the test ends.
func addStaticRoute(t *testing.T, r cluster.Router, prefix, via string) {
	t.Helper()
	if _, err := r.Exec(t.Context(), "ip", "route", "add", prefix, "via", via, "metric", "999"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if _, err := r.Exec(context.WithoutCancel(t.Context()), "ip", "route", "del", prefix, "metric", "999"); err != nil {
			t.Error(err)
		}
	})
}
