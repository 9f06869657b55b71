package main

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// routesTimeout allows for listing 100,000 routes on a busy node.
const routesTimeout = 30 * time.Second

func routesCommand(socket *string, asJSON *bool) *cobra.Command {
	var peer string
	c := &cobra.Command{
		Use: "routes [PREFIX|ADDRESS]", Short: "List received, advertised and installed routes, with the reason for each", Args: cobra.MaximumNArgs(1),
		Long: `List the routes received from BGP peers, advertised to them and installed in the kernel, each with the deciding rule,
BGPFilter or owner. PREFIX selects that prefix and all more specific ones. ADDRESS selects the routes that cover it,
of which the longest prefix is used for forwarding.

--peer without a prefix lists the routes received from that peer, advertised to it, or rejected for it by a
BGPFilter. Specify a prefix to see why another route is not advertised.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), routesTimeout)
			defer cancel()
			list, err := status.FetchRoutes(ctx, *socket, routeValues(peer, args))
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), *asJSON, list, func(w io.Writer) { printRoutes(w, list) })
		},
	}
	c.Flags().StringVar(&peer, "peer", "", "show only routes received from or advertised to this BGP peer")
	return c
}

func routeValues(peer string, args []string) url.Values {
	v := url.Values{}
	if peer != "" {
		v.Set("peer", peer)
	}
	if len(args) == 1 {
		v.Set("prefix", args[0])
	}
	return v
}

func printRoutes(w io.Writer, list status.RouteList) {
	fmt.Fprintln(w, "PREFIX\tWHERE\tVERDICT\tWHY")
	for _, r := range list.Routes {
		for _, l := range routeLines(r) {
			fmt.Fprintf(w, "%s\t%s\n", r.Prefix, l)
		}
	}
	printRouteNotes(w, list)
}

// printRouteNotes prints what is missing from the list.
func printRouteNotes(w io.Writer, list status.RouteList) {
	if list.More > 0 {
		fmt.Fprintf(w, "and %s: specify a PREFIX to see the rest\n", plural.Count(list.More, "more prefix", "more prefixes"))
	}
	if list.Incomplete != "" {
		fmt.Fprintln(w, list.Incomplete)
	}
}

// routeLines returns the table rows for one prefix, without the PREFIX column.
func routeLines(r model.RouteReasons) (out []string) {
	if r.Origin != "" {
		out = append(out, "this node\toriginated\t"+r.Origin)
	}
	if r.Weight > 0 {
		out = append(out, fmt.Sprintf("this node\tweight %d\tlink bandwidth of 1 Mbit/s for each endpoint on the node", r.Weight))
	}
	if r.Unselected != "" {
		out = append(out, "all nodes\tnot selected\t"+r.Unselected)
	}
	for _, x := range r.Received {
		verdict := "rejected"
		switch {
		case x.NotInstalled:
			verdict = "accepted, best, not in the kernel"
		case x.Best:
			verdict = "accepted, in use"
		case x.Accepted:
			verdict = "accepted, not the best path"
		}
		out = append(out, fmt.Sprintf("from %s\t%s\t%s", x.Peer, verdict, x.Why))
	}
	for _, x := range r.Advertised {
		verdict := "not advertised"
		if x.Advertised {
			verdict = "advertised"
		}
		out = append(out, fmt.Sprintf("to %s\t%s\t%s", peerNames(x.Peers), verdict, x.Why))
	}
	if k := r.Kernel; k != nil {
		verdict, why := "not installed", k.Why
		switch {
		case k.Installed:
			verdict = "installed, owner " + k.Owner
			why = k.Route
			if len(k.Others) > 0 {
				why += "; preferred over the route of " + strings.Join(k.Others, " and ")
			}
		case k.Owner == "" && len(k.Others) == 0:
			verdict, why = "installed", k.Route+": "+k.Why
		}
		out = append(out, fmt.Sprintf("kernel\t%s\t%s", verdict, why))
	}
	return out
}

// peerNames lists the first three peers and counts the rest.
func peerNames(peers []netip.Addr) string {
	var out []string
	for _, p := range peers {
		out = append(out, p.String())
	}
	return plural.List(out, 3)
}
