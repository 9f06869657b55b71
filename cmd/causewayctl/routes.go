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
)

// routesPatience is how long a list of 100,000 routes may take on a busy node.
const routesPatience = 30 * time.Second

func routesCommand(socket *string, asJSON *bool) *cobra.Command {
	var peer string
	c := &cobra.Command{
		Use: "routes [PREFIX|ADDRESS]", Short: "Routes received, advertised and in the kernel, and the rule, filter or owner that decided", Args: cobra.MaximumNArgs(1),
		Long: `Lists what BGP peers tell, what they are told and what the kernel has, each with the rule, BGPFilter or owner that
decided. A prefix selects itself and all within it, an address what covers it; the longest prefix decides.

With --peer and without a prefix, routes are left out that the peer is not told for want of a reason to: a prefix
shows these, too.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), routesPatience)
			defer cancel()
			list, err := status.FetchRoutes(ctx, *socket, routeValues(peer, args))
			if err != nil {
				return err
			}
			return show(cmd.OutOrStdout(), *asJSON, list, func(w io.Writer) { printRoutes(w, list) })
		},
	}
	c.Flags().StringVar(&peer, "peer", "", "only what this BGP peer tells, and is told")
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
	printRouteRest(w, list)
}

// printRouteRest says what the list does not have.
func printRouteRest(w io.Writer, list status.RouteList) {
	if list.More > 0 {
		fmt.Fprintf(w, "and %d more prefixes: name a PREFIX to see them\n", list.More)
	}
	if list.Incomplete != "" {
		fmt.Fprintln(w, list.Incomplete)
	}
}

// routeLines are the rows of a prefix, without it.
func routeLines(r model.RouteReasons) (out []string) {
	if r.Origin != "" {
		out = append(out, "this node\tannounced\t"+r.Origin)
	}
	for _, x := range r.Received {
		verdict := "refused"
		switch {
		case x.NotInstalled:
			verdict = "accepted, best, not in the kernel"
		case x.Best:
			verdict = "accepted, in use"
		case x.Accepted:
			verdict = "accepted, another is better"
		}
		out = append(out, fmt.Sprintf("from %s\t%s\t%s", x.Peer, verdict, x.Why))
	}
	for _, x := range r.Advertised {
		verdict := "not told"
		if x.Told {
			verdict = "told"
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
				why += "; it goes before that of " + strings.Join(k.Others, " and ")
			}
		case k.Owner == "" && len(k.Others) == 0:
			verdict, why = "installed", k.Route+": "+k.Why
		}
		out = append(out, fmt.Sprintf("kernel\t%s\t%s", verdict, why))
	}
	return out
}

// peerNames names a few peers, and counts the rest.
func peerNames(peers []netip.Addr) string {
	const most = 3
	var out []string
	for _, p := range peers[:min(len(peers), most)] {
		out = append(out, p.String())
	}
	text := strings.Join(out, ", ")
	if more := len(peers) - most; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
