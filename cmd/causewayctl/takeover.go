package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/takeover/check"
	"github.com/causeway-net/causeway/takeover/rollout"
)

func takeoverCommand(c *cluster) *cobra.Command {
	cmd := &cobra.Command{
		Use: "takeover", Short: "Take over a running Calico cluster node by node, without restarting pods", Args: cobra.NoArgs,
		Long: `Take over a running Calico cluster node by node, without restarting pods. The order is check, start, node, finish.
Until finish, revert returns nodes to Calico and abort removes Causeway. Every command can be repeated after an interruption.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(takeoverCheckCommand(c), takeoverStartCommand(c), takeoverNodeCommand(c), takeoverRevertCommand(c))
	cmd.AddCommand(takeoverStatusCommand(c), takeoverAbortCommand(c), takeoverFinishCommand(c))
	return cmd
}

// takeoverCluster loads the kubeconfig for a subcommand of takeover, and sets c.Namespace.
func (c *cluster) takeoverCluster(cmd *cobra.Command) (*rest.Config, error) {
	for _, name := range []string{"node", "socket"} {
		if cmd.Flags().Changed(name) {
			return nil, fmt.Errorf("--%s does not apply to takeover %s; see its --help", name, cmd.Name())
		}
	}
	f, err := fleet.Open(c.Config, "causewayctl/"+release.Version(version))
	if err != nil {
		return nil, err
	}
	c.Namespace = f.Namespace(cmd.Context())
	return f.RESTConfig(), nil
}

// rolloutCommand completes a command that changes the takeover. An interrupt cancels run, which then releases its lock.
func rolloutCommand(c *cluster, cmd *cobra.Command, timeout time.Duration, run func(context.Context, *rollout.Rollout, []string) error) *cobra.Command {
	cmd.Flags().DurationVar(&timeout, "timeout", timeout, "time limit for a step that makes no progress")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *c.json {
			return fmt.Errorf("--json does not apply to takeover %s; use takeover status --json", cmd.Name())
		}
		if timeout <= 0 {
			return fmt.Errorf("--timeout %v: use a positive duration, such as 5m", timeout)
		}
		api, err := c.takeoverCluster(cmd)
		if err != nil {
			return err
		}
		r, err := rollout.New(api, rollout.Config{Namespace: c.Namespace, Out: cmd.OutOrStdout(), Timeout: timeout})
		if err != nil {
			return err
		}
		ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		return run(ctx, r, args)
	}
	return cmd
}

func takeoverStartCommand(c *cluster) *cobra.Command {
	cfg := rollout.StartConfig{Version: release.Version(version)}
	cmd := &cobra.Command{
		Use: "start", Short: "Install Causeway in standby beside Calico", Args: cobra.NoArgs,
		Long: `Run the check, and install Causeway in standby beside Calico. The agents report whether their nodes can be taken.

calico-node gets a node affinity that keeps it off taken nodes. That restarts each calico-node pod once.

With Helm or GitOps use --skip-install, which prints the chart's values. Run start again to change the image, to restore
the node affinity, or after a change of Calico's settings or BGP passwords.`,
	}
	f := cmd.Flags()
	f.StringVar(&cfg.Image, "image", "", "Causeway's image; without it the installed one, or that of this release")
	f.StringSliceVar(&cfg.PullSecrets, "image-pull-secret", nil, "Secret in Causeway's namespace for pulling the image; can be repeated")
	f.BoolVar(&cfg.SkipInstall, "skip-install", false, "use the agents that Helm or GitOps installs with the value takeover.enabled")
	cfg.Check = takeoverChecker(c, cmd)
	return rolloutCommand(c, cmd, 5*time.Minute, func(ctx context.Context, r *rollout.Rollout, _ []string) error { return r.Start(ctx, cfg) })
}

// takeoverChecker returns a function that runs the check and prints its report.
func takeoverChecker(c *cluster, cmd *cobra.Command) func(context.Context, *rest.Config) (takeover.Calico, bool, error) {
	return func(ctx context.Context, api *rest.Config) (takeover.Calico, bool, error) {
		report, err := check.Run(ctx, api, c.Namespace)
		if err != nil {
			return takeover.Calico{}, false, err
		}
		report.Print(cmd.OutOrStdout())
		return report.Calico, report.Blocked(), nil
	}
}

func selectionFlags(cmd *cobra.Command) *rollout.Selection {
	var s rollout.Selection
	cmd.Flags().StringVarP(&s.Selector, "selector", "l", "", "label selector of the nodes")
	cmd.Flags().BoolVar(&s.All, "all", false, "all nodes")
	return &s
}

func takeoverNodeCommand(c *cluster) *cobra.Command {
	cmd := &cobra.Command{
		Use: "node NAME... | --selector SELECTOR | --all", Short: "Move nodes from Calico to Causeway, one at a time",
		Long: `Move nodes from Calico to Causeway, one at a time. The next node follows when all taken nodes have their policy and
their BGP sessions. A node that does not become healthy stops the rollout. With --selector and --all, route reflectors are last.`,
	}
	s := selectionFlags(cmd)
	return rolloutCommand(c, cmd, 3*time.Minute, func(ctx context.Context, r *rollout.Rollout, names []string) error {
		s.Names = names
		return r.Take(ctx, *s)
	})
}

func takeoverRevertCommand(c *cluster) *cobra.Command {
	cmd := &cobra.Command{
		Use: "revert NAME... | --selector SELECTOR | --all", Short: "Return nodes to Calico, one at a time",
		Long: `Return nodes to Calico, one at a time. A short-lived pod first pulls Calico's images to the node. If calico-node is not
up a minute after the agent has released the node, Causeway takes the node again and the command fails.`,
	}
	s := selectionFlags(cmd)
	skipPull := cmd.Flags().Bool("skip-image-pull", false, "do not pull Calico's images first")
	return rolloutCommand(c, cmd, 3*time.Minute, func(ctx context.Context, r *rollout.Rollout, names []string) error {
		s.Names = names
		return r.Revert(ctx, *s, !*skipPull)
	})
}

func takeoverAbortCommand(c *cluster) *cobra.Command {
	cmd := &cobra.Command{
		Use: "abort", Short: "Remove Causeway after all nodes are back with Calico", Args: cobra.NoArgs,
		Long: `Remove Causeway's objects, its annotations of Nodes and calico-node's node affinity, which restarts each calico-node pod
once. No node may be taken: run revert --all first. If Helm or GitOps installed Causeway, remove it there after the revert.`,
	}
	return rolloutCommand(c, cmd, 5*time.Minute, func(ctx context.Context, r *rollout.Rollout, _ []string) error { return r.Abort(ctx) })
}

func takeoverStatusCommand(c *cluster) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "status", Short: "Show the phase and the health of each node", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "" && output != "json" {
				return errors.New("--output: the only format is json")
			}
			api, err := c.takeoverCluster(cmd)
			if err != nil {
				return err
			}
			r, err := rollout.New(api, rollout.Config{Namespace: c.Namespace})
			if err != nil {
				return err
			}
			status, err := r.Status(cmd.Context())
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), *c.json || output == "json", status, status.Print)
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "", "json is the same as --json")
	return cmd
}
