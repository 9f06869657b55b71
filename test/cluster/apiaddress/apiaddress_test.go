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
	for _, family := range []string{"4", "6"} {
		f.kubectl(t, "patch", "bgppeer", "tor2-ipv"+family, "--type=merge", "-p", `{"spec":{"failureDetectionMode":"BFDIfDirectlyConnected"}}`)
		_, err := f.ToR(2).Vtysh(ctx, "configure", "router bgp 65002", "neighbor NODES"+family+" bfd")
		must(t, err)
	}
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

// cutPower reboots all nodes together. The IPv4 sessions have a password, which only the API server has.
func (f fixture) cutPower(t *testing.T) {
	ctx := t.Context()
	must(t, f.Apply(ctx, "apiVersion: v1\nkind: Secret\nmetadata: {name: bgp-secrets, namespace: kube-system}\nstringData: {tor: change-me}"))
	for rack := 1; rack <= 2; rack++ {
		f.kubectl(t, "patch", "bgppeer", fmt.Sprintf("tor%d-ipv4", rack), "--type=merge", "-p", `{"spec":{"password":{"secretKeyRef":{"name":"bgp-secrets","key":"tor"}}}}`)
		_, err := f.ToR(rack).Vtysh(ctx, "configure", fmt.Sprintf("router bgp 6500%d", rack), "neighbor NODES4 password change-me")
		must(t, err)
		f.awaitHealthy(t)
	}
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
