package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// SetAgentEnv changes a variable of the agents as `kubectl set env` does, and waits for the rollout.
func (c *Cluster) SetAgentEnv(ctx context.Context, change string) error {
	const namespace, agents = "--namespace=kube-system", "daemonset/causeway-agent"
	if _, err := c.Kubectl(ctx, namespace, "set", "env", agents, "--containers=agent", change); err != nil {
		return err
	}
	_, err := c.Kubectl(ctx, namespace, "rollout", "status", agents)
	return err
}

// EnableEBPF replaces the agents by ones with the eBPF path of the flow offload.
func (c *Cluster) EnableEBPF(ctx context.Context) error {
	if err := c.SetAgentEnv(ctx, "CAUSEWAY_FLOW_OFFLOAD=ebpf"); err != nil {
		return err
	}
	return poll(ctx, 200*time.Millisecond, func() error {
		_, err := c.OffloadedPackets(ctx)
		return err
	})
}

// OffloadedPackets returns the packets that the running agents have forwarded with eBPF. Each node must use that path.
func (c *Cluster) OffloadedPackets(ctx context.Context) (sum uint64, err error) {
	for _, n := range c.Nodes() {
		var st status.Status
		out, err := n.Exec(ctx, "curl", "-sS", "--max-time", "5", "--unix-socket", "/run/causeway/agent.sock", "http://agent/status")
		if err := errors.Join(err, json.Unmarshal([]byte(out), &st)); err != nil {
			return 0, err
		}
		o := st.FlowOffload
		if o == nil || o.Path != status.OffloadEBPF || o.Inactive != "" {
			return 0, fmt.Errorf("%s has the offload %+v", n, o)
		}
		sum += o.Packets
	}
	return sum, nil
}
