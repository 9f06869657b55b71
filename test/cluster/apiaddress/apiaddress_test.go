// Package apiaddress tests the API server's address on a cluster that kubeadm builds: `make test-api-address`.
package apiaddress

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/sandbox"
)

func TestMain(m *testing.M) {
	cluster.Reexec()
	os.Exit(m.Run())
}

var wait = sandbox.Wait{Timeout: 5 * time.Minute, Interval: time.Second}

type fixture struct{ *cluster.Cluster }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestAPIAddress uses the cluster "apiaddress" if it is up. Otherwise it first runs kubeadm's init and joins.
func TestAPIAddress(t *testing.T) {
	cfg := cluster.Config{Name: "apiaddress", Kubeadm: true, APIAddress: true, Log: slog.Default()}
	c, err := cluster.Attach(cfg)
	if errors.Is(err, cluster.ErrNotUp) {
		c, err = cluster.Up(t.Context(), cfg)
		must(t, err)
		t.Cleanup(func() { must(t, c.Down(context.Background())) })
	}
	must(t, err)
	f := fixture{c}
	// With ports in the hash, one client's connections reach all servers.
	for _, router := range []cluster.Router{f.Spine(), f.ToR(1)} {
		_, err := router.Exec(t.Context(), "sysctl", "net.ipv4.fib_multipath_hash_policy=1", "net.ipv6.fib_multipath_hash_policy=1")
		must(t, err)
	}
	f.awaitHealthy(t)
	for _, n := range f.ControlPlaneNodes() {
		t.Run("kill "+n.Name(), func(t *testing.T) { f.failServer(t, n, "KILL") })
	}
	t.Run("terminate", func(t *testing.T) { f.failServer(t, f.Node("node2"), "TERM") })
	t.Run("hang", func(t *testing.T) { f.failServer(t, f.Node("node3"), "STOP") })
	t.Run("mesh", f.failWithMesh)
	t.Run("agents restart", f.restartAgents)
	t.Run("node off with BFD", f.loseNode)
	t.Run("power cut", f.cutPower)
}

// failServer signals a node's API server. kubelet is stopped meanwhile, so that only a failover can restore requests.
func (f fixture) failServer(t *testing.T, n *cluster.Node, signal string) {
	ctx := t.Context()
	pid, err := n.Exec(ctx, "pidof", "kube-apiserver") // in the node's PID namespace
	must(t, err)
	pid = strings.TrimSpace(pid)
	must(t, n.Stop(ctx, "kubelet"))
	f.measure(t, n, func() {
		_, err := n.Exec(ctx, "kill", "-"+signal, pid)
		must(t, err)
		wait.Succeeds(t, func() error { return f.routed(ctx, n, false) })
	})
	st, err := agentStatus(ctx, n)
	must(t, err)
	if !strings.Contains(fmt.Sprint(st.Warnings), cluster.APIAddress4+" is not advertised: the health check fails") {
		t.Errorf("the warnings lack the failure: %q", st.Warnings)
	}
	_, _ = n.Exec(ctx, "kill", "-KILL", pid) // it may have exited
	must(t, n.Resume(ctx, "kubelet"))
	f.awaitHealthy(t)
}

// failWithMesh kills the only server of rack 2. Its nodes learn the other servers' routes from the mesh, and must not
// attract their ToR's packets with them.
func (f fixture) failWithMesh(t *testing.T) {
	f.kubectl(t, "annotate", "bgpconfiguration", "default", "causeway-net.github.io/pass-on-routes="+cluster.APIAddress4+"/32,"+cluster.APIAddress6+"/128")
	setMesh := func(on bool, peers int) {
		f.kubectl(t, "patch", "bgpconfiguration", "default", "--type=merge", "-p", fmt.Sprintf(`{"spec":{"nodeToNodeMeshEnabled":%t}}`, on))
		for _, n := range f.ControlPlaneNodes() {
			wait.Until(t, "the sessions of "+n.Name(), func() bool {
				st, err := agentStatus(t.Context(), n)
				return err == nil && len(st.HostAddresses[0].Peers) == peers && len(st.HostAddresses[1].Peers) == peers
			})
		}
	}
	setMesh(true, 4)
	f.failServer(t, f.Node("node3"), "KILL")
	setMesh(false, 1)
	f.kubectl(t, "annotate", "bgpconfiguration", "default", "causeway-net.github.io/pass-on-routes-")
}

func (f fixture) restartAgents(t *testing.T) {
	// A withdrawal could fall between two requests, so the test also watches the routers' kernels.
	var events [2]strings.Builder
	var stops []func()
	for i := range events {
		monitor := f.ToR(i+1).Command(t.Context(), "ip", "monitor", "route")
		monitor.Stdout = &events[i]
		monitor.WaitDelay = time.Second
		must(t, monitor.Start())
		stops = append(stops, func() { _, _ = monitor.Process.Kill(), monitor.Wait() })
	}
	failures := f.measure(t, f.Node("node4"), func() {
		f.kubectl(t, "-n", "kube-system", "rollout", "restart", "daemonset/causeway-agent")
		f.kubectl(t, "-n", "kube-system", "rollout", "status", "--timeout=5m", "daemonset/causeway-agent")
		f.awaitHealthy(t)
	})
	if failures > 0 {
		t.Errorf("%d requests failed", failures)
	}
	for i, stop := range stops {
		stop()
		if text := events[i].String(); strings.Contains(text, cluster.APIAddress4) || strings.Contains(text, cluster.APIAddress6) {
			t.Errorf("tor%d changed the route:\n%s", i+1, text)
		}
	}
}

// loseNode powers one node off. Without BFD its ToR would keep the route until a BGP timer expires.
func (f fixture) loseNode(t *testing.T) {
	ctx, n := t.Context(), f.Node("node3")
	root, err := cluster.Repository()
	must(t, err)
	f.kubectl(t, "apply", "--server-side", "-f", root+"/deploy/bfd.yaml")
	f.configureSessions(t, `{"failureDetectionMode":"BFDIfDirectlyConnected"}`, "bfd")
	wait.Succeeds(t, func() error {
		out, err := f.ToR(2).Vtysh(ctx, "show bfd peers")
		if err == nil && strings.Count(out, "Status: up") != 4 {
			err = fmt.Errorf("want four BFD sessions:\n%s", out)
		}
		return err
	})
	f.measure(t, f.Node("node4"), func() {
		// A host without power sends nothing, but this kernel would close the connections of the killed processes.
		_, err := n.Exec(ctx, "ip", "link", "set", "eth0", "down")
		must(t, err)
		must(t, n.PowerOff(ctx))
		wait.Succeeds(t, func() error { return f.routed(ctx, n, false) })
	})
	must(t, n.PowerOn(ctx))
	f.awaitHealthy(t)
}

// cutPower reboots all nodes together. The sessions have a password, which only the API server has.
func (f fixture) cutPower(t *testing.T) {
	ctx := t.Context()
	must(t, f.Apply(ctx, "apiVersion: v1\nkind: Secret\nmetadata: {name: bgp-secrets, namespace: kube-system}\nstringData: {tor: change-me}"))
	f.configureSessions(t, `{"password":{"secretKeyRef":{"name":"bgp-secrets","key":"tor"}}}`, "password change-me")
	for _, n := range f.Nodes() {
		_, err := n.Exec(ctx, "ip", "link", "set", "eth0", "down")
		must(t, err)
		must(t, n.PowerOff(ctx))
	}
	// No stale route may help the nodes.
	for _, n := range f.ControlPlaneNodes() {
		_, err := f.ToR(n.Rack()).Vtysh(ctx, "clear bgp *")
		must(t, err)
		wait.Succeeds(t, func() error { return f.routed(ctx, n, false) })
	}
	start := time.Now()
	for _, n := range f.Nodes() {
		must(t, n.PowerOn(ctx))
	}
	wait.Succeeds(t, f.newProbe(t, f.Outside(), cluster.APIAddress4, false).request)
	t.Logf("the address answers outside after %.0f s", time.Since(start).Seconds())
	f.awaitHealthy(t)
	t.Logf("all agents are ready after %.0f s", time.Since(start).Seconds())
}

// configureSessions patches the BGPPeer's spec, and sets an option of the ToRs' neighbors.
func (f fixture) configureSessions(t *testing.T, spec, option string) {
	t.Helper()
	f.kubectl(t, "patch", "bgppeer", "tor", "--type=merge", "-p", `{"spec":`+spec+`}`)
	for rack := 1; rack <= 2; rack++ {
		_, err := f.ToR(rack).Vtysh(t.Context(), "configure", fmt.Sprintf("router bgp 6500%d", rack), "neighbor NODES4 "+option, "neighbor NODES6 "+option)
		must(t, err)
	}
	f.awaitHealthy(t)
}

func (f fixture) kubectl(t *testing.T, args ...string) {
	t.Helper()
	_, err := f.Kubectl(t.Context(), args...)
	must(t, err)
}

// routed returns an error unless the ToR's routes to both addresses have, or lack, the node as a next hop.
func (f fixture) routed(ctx context.Context, n *cluster.Node, want bool) error {
	for i, family := range []string{"-4", "-6"} {
		route, err := f.ToR(n.Rack()).Exec(ctx, "ip", family, "route", "show", addresses[i])
		if err != nil {
			return err
		}
		if strings.Contains(route, "via "+n.Addrs()[i].String()+" ") != want {
			return fmt.Errorf("next hop %s: want %t in %q", n, want, route)
		}
	}
	return nil
}

// awaitHealthy waits until all agents are ready, and all API servers are routed.
func (f fixture) awaitHealthy(t *testing.T) {
	t.Helper()
	for _, n := range f.Nodes() {
		wait.Succeeds(t, func() error {
			st, err := agentStatus(t.Context(), n)
			if err == nil && (!st.Ready || !st.Speaker.Synced || strings.Contains(fmt.Sprint(st.Warnings), "host address")) {
				err = fmt.Errorf("%s is not ready: %s %q", n, st.NotReady, st.Warnings)
			}
			return err
		})
	}
	for _, n := range f.ControlPlaneNodes() {
		wait.Succeeds(t, func() error { return f.routed(t.Context(), n, true) })
	}
}

func agentStatus(ctx context.Context, n *cluster.Node) (st status.Status, err error) {
	out, err := n.Exec(ctx, "curl", "-sS", "--max-time", "30", "--unix-socket", "/run/causeway/agent.sock", "http://agent/status")
	if err == nil {
		err = json.Unmarshal([]byte(out), &st)
	}
	return st, err
}
