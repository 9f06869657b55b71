package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/takeover/export"
)

func exportCommand(c *cluster) *cobra.Command {
	var opt export.Options
	cmd := &cobra.Command{
		Use: "export", Short: "Print Calico's objects, converted for Causeway", Args: cobra.NoArgs,
		Long: `Print the objects of a cluster's Calico as manifests for Causeway's CRDs, in an order for kubectl apply. The settings in
calico-node's environment become part of them, and a comment has the equivalent Helm values. The command changes nothing.

AS numbers and route reflector IDs of nodes are annotations that stay on the Nodes. Secrets are not exported.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			api, ctx, cancel, err := c.readCluster(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			m, err := export.Convert(ctx, api, opt)
			if err != nil {
				return err
			}
			if *c.json {
				return show(cmd.OutOrStdout(), true, m, nil)
			}
			for _, note := range m.Notes {
				fmt.Fprintln(cmd.ErrOrStderr(), "Note:", oneCell(note))
			}
			return m.Write(cmd.OutOrStdout())
		},
	}
	cmd.Flags().BoolVar(&opt.Blocks, "blocks", false, "include the IPAMBlocks; apply them only while Calico allocates no addresses")
	cmd.Flags().BoolVar(&opt.DisablePools, "disable-pools", false, "disable the pools of pods, for a migration in which Calico still uses them")
	readTimeoutFlag(cmd)
	return cmd
}

func readTimeoutFlag(cmd *cobra.Command) {
	cmd.Flags().Duration("timeout", 10*time.Minute, "time limit for reading the cluster")
}

// readCluster loads the kubeconfig, and applies the time limit, for a command with readTimeoutFlag. It sets c.Namespace.
func (c *cluster) readCluster(cmd *cobra.Command) (*rest.Config, context.Context, context.CancelFunc, error) {
	for _, name := range []string{"node", "socket"} {
		if cmd.Flags().Changed(name) {
			return nil, nil, nil, fmt.Errorf("--%s does not apply to %s, which reads the whole cluster", name, cmd.Name())
		}
	}
	timeout, err := cmd.Flags().GetDuration("timeout")
	if err != nil || timeout <= 0 {
		return nil, nil, nil, fmt.Errorf("--timeout %v: use a positive duration, such as 10m", timeout)
	}
	f, err := fleet.Open(c.Config, "causewayctl/"+release.Version(version))
	if err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := context.WithTimeoutCause(cmd.Context(), timeout, fmt.Errorf("--timeout %v expired", timeout))
	c.Namespace = f.Namespace(ctx)
	return f.RESTConfig(), ctx, cancel, nil
}
