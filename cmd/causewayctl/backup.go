package main

import (
	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/uninstall"
)

func backupCommand(c *cluster) *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "Print the pools, peers, policies and other objects that users configure", Args: cobra.NoArgs,
		Long: `Print the objects that users configure, as manifests for the same or a new cluster. The command changes nothing. To restore:

  kubectl apply --server-side --force-conflicts -f FILE

It omits Secrets, Kubernetes' own NetworkPolicies, and the objects that Causeway writes, such as IPAMBlocks.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			api, ctx, cancel, err := c.readCluster(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			backup, err := uninstall.ReadBackup(ctx, api)
			if err != nil {
				return err
			}
			if *c.json {
				return show(cmd.OutOrStdout(), true, backup, nil)
			}
			return backup.Write(cmd.OutOrStdout())
		},
	}
	readTimeoutFlag(cmd)
	return cmd
}
