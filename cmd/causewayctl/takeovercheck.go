package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/takeover/check"
)

func takeoverCheckCommand(c *cluster) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "check", Short: "List what works the same, what differs and what blocks a takeover", Args: cobra.NoArgs,
		Long: `Read Calico's installation, its objects, the nodes and the pods, and list what will work the same under Causeway, what
will differ and what blocks the takeover. The command changes nothing and needs no part of Causeway in the cluster.

The exit status is 1 if something blocks the takeover.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "text" && output != "json" {
				return fmt.Errorf("--output %q: use text or json", output)
			}
			api, ctx, cancel, err := c.readCluster(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			report, err := check.Run(ctx, api, c.Namespace)
			if err != nil {
				return err
			}
			if err := show(cmd.OutOrStdout(), *c.json || output == "json", report, report.Print); err != nil {
				return err
			}
			if report.Blocked() {
				return fmt.Errorf("%s the takeover", plural.Count(len(report.Blockers), "problem blocks", "problems block"))
			}
			return nil
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text or json")
	readTimeoutFlag(cmd)
	return cmd
}
