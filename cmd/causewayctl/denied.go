package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/status"
)

func deniedCommand(socket *string, asJSON *bool) *cobra.Command {
	return &cobra.Command{
		Use: "denied [[NAMESPACE/]POD|ADDRESS]", Short: "List recently denied connections and the rule that denied each", Args: cobra.MaximumNArgs(1),
		Long: `List the connections that policy denied in the last ten minutes, newest first, with the rule that denied each.
Logging is rate-limited, so SEEN can be lower than the number of packets. "would be denied" marks a connection
that was allowed, but that a staged policy would deny if it were enforced. DNS names and their times are those at the
last packet.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), 10*time.Second)
			defer cancel()
			d, err := status.FetchDenied(ctx, *socket)
			if err != nil {
				return err
			}
			d.Flows = filterFlows(d.Flows, args)
			if err := show(cmd.OutOrStdout(), *asJSON, d, func(w io.Writer) { printDenied(w, d.Flows) }); err != nil || d.Error == "" || *asJSON {
				return err
			}
			return errors.New(d.Error)
		},
	}
}

// filterFlows keeps the flows from or to the pod or address in args. Without args it keeps all.
func filterFlows(flows []status.DeniedFlow, args []string) []status.DeniedFlow {
	if len(args) == 0 {
		return flows
	}
	is := func(addr netip.Addr, name string) bool {
		namespace, pod, _ := strings.Cut(name, "/")
		return args[0] == addr.String() || name != "" && called(args[0], namespace, pod)
	}
	return slices.DeleteFunc(flows, func(f status.DeniedFlow) bool { return !is(f.Source, f.From) && !is(f.Destination, f.To) })
}

const deniedHead = "FROM\tTO\tPORT\tSEEN\tLAST\tVERDICT\tBY"

func printDenied(w io.Writer, flows []status.DeniedFlow) {
	fmt.Fprintln(w, deniedHead)
	for _, f := range flows {
		fmt.Fprintln(w, deniedLine(f))
	}
	for _, line := range status.Remedies(flows) {
		fmt.Fprintln(w, line)
	}
}

func deniedLine(f status.DeniedFlow) string {
	end := func(addr netip.Addr, name string) string {
		if name == "" {
			return addr.String()
		}
		return name + " (" + addr.String() + ")"
	}
	port, verdict := f.Protocol, "denied"
	switch {
	case f.ICMPType != nil:
		port = fmt.Sprintf("%s type %d", port, *f.ICMPType)
	case f.Port != 0:
		port = fmt.Sprintf("%s %d", port, f.Port)
	}
	if f.Staged {
		verdict = "would be denied"
	}
	return fmt.Sprintf("%s\t%s\t%s\t%d\t%s ago\t%s\t%s", end(f.Source, f.From), end(f.Destination, f.DestinationName()), port, f.Times, time.Since(f.Last).Round(time.Second), verdict, f.Why)
}

// clusterDenied merges the denied flows of all nodes, newest first. It names remote pods from their nodes' responses.
func clusterDenied(cmd *cobra.Command, f *fleet.Fleet, _, args []string) (*clusterTable, error) {
	type flow struct {
		status.DeniedFlow
		node string
	}
	var (
		all   []flow
		names = map[netip.Addr]string{}
	)
	out, err := queryAll(cmd, f, "NODE\t"+deniedHead, []string{"--json", "denied"}, func(node string, d status.Denied, add func(int, string)) {
		maps.Copy(names, d.Pods)
		for _, x := range d.Flows {
			all = append(all, flow{x, node})
		}
		if d.Error != "" {
			add(0, node+"\t-\t-\t-\t-\t-\t-\t"+d.Error)
		}
	})
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(all, func(a, b flow) int { return b.Last.Compare(a.Last) })
	var rows []row
	var shown []status.DeniedFlow
	for _, x := range all {
		x.From, x.To = cmp.Or(x.From, names[x.Source]), cmp.Or(x.To, names[x.Destination])
		if len(filterFlows([]status.DeniedFlow{x.DeniedFlow}, args)) > 0 {
			shown = append(shown, x.DeniedFlow)
			rows = append(rows, row{text: x.node + "\t" + deniedLine(x.DeniedFlow)})
		}
	}
	out.rows, out.footer = append(rows, out.rows...), status.Remedies(shown)
	return out, nil
}
