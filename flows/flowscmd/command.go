// Package flowscmd is the command `causewayctl flows`: its flags, filters and output formats.
package flowscmd

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/query"
)

// largeCluster is the number of nodes above which the agents apply --namespace.
const largeCluster = 100

// Command returns the command.
func Command(open query.Open, asJSON *bool) *cobra.Command {
	var (
		p      printer
		follow bool
		since  = query.Period(time.Hour)
	)
	cmd := &cobra.Command{
		Use: "flows", Short: "List the recorded connections between workloads, with the deciding rules", Args: cobra.NoArgs,
		Long: "List the recorded connections between workloads, with the deciding rules and the gaps in the records.\n" +
			"To record flows, " + flows.EnableHint + ".\n\n" +
			"A flow must match all filters, and one value of each. A pod's name selects its whole workload.\n" +
			"--to and --port are the destination after a Service's DNAT.",
		Example: "  kubectl causeway flows -n shop --since 7d\n" +
			"  kubectl causeway flows --from 203.0.113.0/24 --to shop/web --port 8080\n" +
			"  kubectl causeway flows --verdict denied --follow",
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case !slices.Contains([]string{formatTable, formatJSON, formatLines}, p.format):
				return fmt.Errorf("--output is %q; must be table, json or jsonl", p.format)
			case *asJSON && cmd.Flags().Changed("output") && p.format != formatJSON:
				return fmt.Errorf("--json contradicts --output %s", p.format)
			case *asJSON:
				p.format = formatJSON
			}
			source, err := open(cmd)
			if err != nil {
				return err
			}
			p.out = cmd.OutOrStdout()
			r := query.Request{Since: time.Duration(since), FilterAbove: largeCluster}
			if err := p.filter.narrow(&r); err != nil {
				return err
			}
			if follow {
				if !cmd.Flags().Changed("since") {
					r.Since = 0
				}
				p.denials = denials{}
				return source.Follow(cmd.Context(), r, p.print)
			}
			report, err := source.Read(cmd.Context(), r)
			if err != nil {
				return err
			}
			return p.print(report)
		},
	}
	f := cmd.Flags()
	f.Var(&since, "since", "period before now, at most 7d; with --follow the default is none")
	f.BoolVarP(&follow, "follow", "f", false, "keep running and print new flows")
	f.StringVarP(&p.format, "output", "o", formatTable, "table, json, or jsonl: a line for each node's record, with Calico's field names")
	p.filter.flags(f)
	return cmd
}
