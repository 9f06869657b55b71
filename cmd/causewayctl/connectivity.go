package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/connectivity"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/links"
	"github.com/causeway-net/causeway/internal/ctl/probe"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/text/plural"
)

func testCommand(c *cluster) *cobra.Command {
	var cfg connectivity.Config
	var onlyLinks bool
	cmd := &cobra.Command{
		Use: "test", Short: "Send packets between pods on all nodes, and show the cause and remedy of each failure", Args: cobra.NoArgs,
		Long: `Start an unprivileged pod on each node, and send TCP and UDP in each IP family: from pod to pod, also at the full MTU,
from pod to ClusterIP Service, and from node to pod. Up to 8 nodes are tested in all pairs. In a larger cluster, each
node sends to one node of its own rack and subnet, and to two others.

The pods run the agent's image in a temporary namespace, which needs the rights of a cluster administrator. A
NetworkPolicy there allows their port. The namespace of a test that was killed is deleted by the next test. The exit
status is 1 if a check fails.

With --links, no pods are started. The agents probe each other for 35 s, and name the uplink, node, router or path that
loses packets. Without Kubernetes, run it on all nodes at once. The exit status is 1 for a loss, and otherwise 4 if a
link was not tested.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if onlyLinks {
				return testLinks(cmd, c)
			}
			access := c.Config
			access.Each += hopTimeout
			f, err := fleet.Open(access, "causewayctl/"+release.Version(version))
			if err != nil {
				return fmt.Errorf("the test needs a Kubernetes cluster: %w", err)
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
			defer stop()
			cfg.Progress = func(text string) { fmt.Fprintln(cmd.ErrOrStderr(), text) }
			report, err := connectivity.Run(ctx, f, cfg)
			if err != nil {
				return err
			}
			if err := show(cmd.OutOrStdout(), *c.json, report, report.Print); err != nil || report.Passed {
				return err
			}
			return errors.New("the test found " + plural.Count(len(report.Failures), "failure", "failures"))
		},
	}
	cmd.Flags().BoolVar(&onlyLinks, "links", false, "find the link or router that loses packets, instead of testing pods")
	cmd.Flags().StringVar(&cfg.Selector, "selector", "", "test only the nodes with these labels, as in kubectl")
	cmd.Flags().StringVar(&cfg.RackLabel, "rack", "topology.kubernetes.io/zone", "node label whose value is the rack name")
	cmd.Flags().DurationVar(&cfg.Settle, "settle", 10*time.Second, "how long a failure must last")
	cmd.Flags().DurationVar(&cfg.StartTimeout, "start-timeout", time.Minute, "how long the pods may take to start")
	return cmd
}

func testLinks(cmd *cobra.Command, c *cluster) error {
	f, err := c.open(cmd)
	if err != nil {
		return fmt.Errorf("%w; to test a local agent, use --socket", err)
	}
	report, err := links.Run(cmd, f, c.Each, *c.socket)
	if err != nil {
		return err
	}
	if err := show(cmd.OutOrStdout(), *c.json, report, report.Print); err != nil {
		return err
	}
	return report.Err()
}

// probeCommand returns the hidden commands that test and nodes run in pods.
func probeCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "probe", Hidden: true}
	cmd.AddCommand(&cobra.Command{
		Use: "serve", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
			defer stop()
			return probe.Serve(ctx, fmt.Sprintf(":%d", probe.Port))
		},
	}, &cobra.Command{
		Use: "send REQUEST", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var r probe.Request
			if err := json.Unmarshal([]byte(args[0]), &r); err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), true, probe.Send(cmd.Context(), r), nil)
		},
	})
	return cmd
}
