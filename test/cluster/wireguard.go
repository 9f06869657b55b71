package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// ProvideWireGuard runs wireguard-go on each node if the kernel has no WireGuard, and mounts its sockets in the agents.
// undo reverts that. The caller must call it also after an error.
func (c *Cluster) ProvideWireGuard(ctx context.Context) (undo func(context.Context) error, err error) {
	var started []*exec.Cmd
	var running sync.WaitGroup
	mounted := false
	undo = func(ctx context.Context) (err error) {
		if mounted {
			err = c.patchWireGuardVolume(ctx, `"$patch":"delete"`, `"$patch":"delete"`)
		}
		for _, cmd := range started {
			_ = cmd.Process.Kill() // it has ended if its device was deleted
		}
		running.Wait()
		return err
	}
	if _, err := c.Nodes()[0].Exec(ctx, "sh", "-c", "ip link add wg-test type wireguard && ip link delete wg-test"); err == nil {
		return undo, nil
	}
	for _, n := range c.Nodes() {
		for _, device := range []string{"wireguard.cali", "wg-v6.cali"} {
			cmd := exec.Command("wireguard-go", "-f", device)
			if err := n.Start(cmd); err != nil {
				return undo, fmt.Errorf("%s: %w; install the package wireguard-go", n, err)
			}
			started = append(started, cmd)
			running.Go(func() { _ = cmd.Wait() }) // the node cannot end before the process is reaped
			if err := poll(ctx, 20*time.Millisecond, func() error {
				_, err := os.Stat(n.Path("/run/wireguard/" + device + ".sock"))
				return err
			}); err != nil {
				return undo, err
			}
		}
	}
	mounted = true
	return undo, c.patchWireGuardVolume(ctx, `"name":"wireguard"`, `"hostPath":{"path":"/run/wireguard"}`)
}

func (c *Cluster) patchWireGuardVolume(ctx context.Context, mount, volume string) error {
	text := `{"spec":{"template":{"spec":{"containers":[{"name":"agent","volumeMounts":[{"mountPath":"/var/run/wireguard",` + mount +
		`}]}],"volumes":[{"name":"wireguard",` + volume + `}]}}}}`
	if _, err := c.Kubectl(ctx, "-n", "kube-system", "patch", "daemonset/causeway-agent", "-p", text); err != nil {
		return err
	}
	_, err := c.Kubectl(ctx, "-n", "kube-system", "rollout", "status", "daemonset/causeway-agent", "--timeout=5m")
	return err
}

// AwaitEncryption waits until the status of each agent has count rows of Encryption that contain text.
func (c *Cluster) AwaitEncryption(ctx context.Context, text string, count int) error {
	return poll(ctx, 200*time.Millisecond, func() error {
		for _, n := range c.Nodes() {
			var st status.Status
			out, err := n.Exec(ctx, "curl", "-sS", "--max-time", "5", "--unix-socket", "/run/causeway/agent.sock", "http://agent/status")
			if err := errors.Join(err, json.Unmarshal([]byte(out), &st)); err != nil {
				return err
			}
			var rows []string
			for _, r := range st.Rows() {
				if r.Name == "Encryption" {
					rows = append(rows, r.Value)
				}
			}
			if strings.Count(strings.Join(rows, "\n"), text) != count {
				return fmt.Errorf("%s: %q, warnings %q", n, rows, st.Warnings)
			}
		}
		return nil
	})
}
