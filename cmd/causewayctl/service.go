package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

func serviceCommand(socket *string, asJSON *bool) *cobra.Command {
	return &cobra.Command{
		Use: "service NAMESPACE/NAME", Short: "Show which nodes advertise a Service's addresses, and why", Args: cobra.ExactArgs(1),
		Long: "Show which nodes advertise each address of a Service, which do not, and why.\n\n" +
			"For this node, yes means that a host route was sent to a BGP peer, and range that a route that covers the address\n" +
			"was. Rows of other nodes are marked as expected: they follow from the datastore. kubectl causeway service queries\n" +
			"each node. It also shows why a LoadBalancer Service is pending, and how each address in a balanced range is balanced.",
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), 10*time.Second)
			defer cancel()
			routes, err := status.FetchService(ctx, *socket, serviceID(args[0]))
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), *asJSON, routes, func(w io.Writer) { printService(w, routes) })
		},
	}
}

// serviceID parses NAMESPACE/NAME, or a NAME in the namespace default.
func serviceID(arg string) model.ServiceID {
	if namespace, name, ok := strings.Cut(arg, "/"); ok {
		return model.ServiceID{Namespace: namespace, Name: name}
	}
	return model.ServiceID{Namespace: "default", Name: arg}
}

// maxNodeNames is the maximum number of node names in one cell.
const maxNodeNames = 10

func printService(w io.Writer, routes []model.ServiceRoute) {
	fmt.Fprintln(w, "ADDRESS\tADVERTISED\tNODES\tWHY")
	for _, r := range routes {
		if r.Expected {
			r.Why += " (expected, not observed)"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", routeAddress(r), advertisedCell(r), plural.List(r.Nodes, maxNodeNames), r.Why)
	}
	if lines := balancingLines(routes); len(lines) > 0 {
		fmt.Fprintf(w, "\n%s\n", strings.Join(lines, "\n"))
	}
}

// balancingLines returns a line for each address in a balanced range, or several if the nodes differ.
func balancingLines(routes []model.ServiceRoute) (lines []string) {
	type result struct{ address, text string }
	nodes := map[result][]string{}
	for _, r := range routes {
		if r.Balancing != "" {
			key := result{routeAddress(r), r.Balancing}
			nodes[key] = append(nodes[key], r.Nodes...)
		}
	}
	for r, names := range nodes {
		lines = append(lines, fmt.Sprintf("%s\ton %s: %s", r.address, plural.List(names, maxNodeNames), oneCell(r.text)))
	}
	slices.Sort(lines)
	return lines
}

func advertisedCell(r model.ServiceRoute) string {
	switch {
	case r.Announced && r.Weight > 0:
		return fmt.Sprintf("yes, weight %d", r.Weight)
	case r.Announced:
		return "yes"
	case r.Range.IsValid():
		return "range"
	}
	return "no"
}

func routeAddress(r model.ServiceRoute) string {
	if !r.Address.IsValid() {
		return "-"
	}
	return r.Address.String()
}
