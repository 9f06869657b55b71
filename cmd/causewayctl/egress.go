package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/egress"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

func egressCommand(c *cluster) *cobra.Command {
	return &cobra.Command{
		Use: "egress", Short: "List egress addresses with their active and standby nodes, and their clients", Args: cobra.NoArgs,
		Long: `List egress addresses with their active and standby nodes, and their clients. The active node is the one that the
nodes' probes reach. Blocked pods and gateways that are not ready follow, with the reasons. One node shows only the
addresses that it holds or uses, and only its own pods. --json lists all clients.`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := c.egressReport(cmd)
			if err != nil {
				return err
			}
			if err = show(cmd.OutOrStdout(), *c.json, r, r.Print); err == nil && len(r.Silent) > 0 {
				err = fmt.Errorf("%s did not answer", plural.Count(len(r.Silent), "node", "nodes"))
			}
			return err
		},
	}
}

func (c *cluster) egressReport(cmd *cobra.Command) (*egress.Report, error) {
	if !c.isSelected(cmd.Flags()) {
		ctx, cancel := context.WithTimeout(cmd.Context(), commandTimeout(cmd.Name()))
		defer cancel()
		st, err := status.Fetch(ctx, *c.socket)
		return egress.OfNode(st), err
	}
	f, err := fleet.Open(c.Config, "causewayctl/"+release.Version(version))
	if err != nil {
		return nil, fmt.Errorf("%w; to query a local agent, use --socket", err)
	}
	return egress.OfCluster(cmd.Context(), f, c.Node == "")
}
