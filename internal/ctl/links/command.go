package links

import (
	"context"
	"encoding/json"
	"fmt"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
)

// Run tests the cluster f, whose queries have the given timeout. If f is nil, it tests the node of the agent at socket.
func Run(cmd *cobra.Command, f *fleet.Fleet, timeout time.Duration, socket string) (*Report, error) {
	for _, name := range []string{"node", "selector", "rack", "settle", "start-timeout"} {
		if cmd.Flags().Changed(name) {
			return nil, fmt.Errorf("--%s: does not apply to --links, which needs all agents and no pods; remove it", name)
		}
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	t := test{after: time.After, progress: func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) }}
	if f == nil {
		return t.local(ctx, socket)
	}
	return t.cluster(ctx, f, timeout)
}

const agentCommand = "link-probes"

// AgentCommand returns the hidden command that Run executes in the agents' pods. With an argument it sets the lease of
// the probes. Without one it prints their state, which is much smaller than the status.
func AgentCommand(socket *string) *cobra.Command {
	return &cobra.Command{
		Use: agentCommand + " [LEASE]", Hidden: true, Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			response, err := callAgent(cmd.Context(), *socket, args)
			if err != nil {
				return err
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(response)
		},
	}
}

func callAgent(ctx context.Context, socket string, args []string) (any, error) {
	if len(args) == 0 {
		return read(ctx, socket)
	}
	lease, err := time.ParseDuration(args[0])
	if err != nil {
		return nil, err
	}
	return struct{}{}, setLease(ctx, socket, lease)
}
