// Command causewayctl shows what the agent of this node, or those of a whole cluster, see and do, and drains the node.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/go-logr/logr"
	"github.com/spf13/cobra"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/flows/flowscmd"
	"github.com/causeway-net/causeway/flows/policycmd"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/ctl/dns"
	"github.com/causeway-net/causeway/internal/ctl/drain"
	"github.com/causeway-net/causeway/internal/ctl/helmhook"
	"github.com/causeway-net/causeway/internal/ctl/links"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/ipam/ipamcmd"
)

var version string // set by the linker

func main() {
	klog.SetLogger(logr.Discard()) // client-go's; what matters comes back as an error
	plugin := strings.HasPrefix(filepath.Base(os.Args[0]), "kubectl-causeway")
	if err := command(plugin).ExecuteContext(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "causewayctl:", err)
		var coded interface{ ExitCode() int }
		if errors.As(err, &coded) {
			os.Exit(coded.ExitCode())
		}
		os.Exit(1)
	}
}

// command is causewayctl with all that it can do; plugin: its user calls it kubectl causeway.
func command(plugin bool) *cobra.Command {
	var socket string
	var asJSON bool
	root := &cobra.Command{
		Use: "causewayctl", Short: "Inspect and troubleshoot Causeway on one node or across a cluster",
		Version: release.Version(version), SilenceUsage: true, SilenceErrors: true,
	}
	if plugin {
		root.Annotations = map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl causeway"}
	}
	root.PersistentFlags().StringVar(&socket, "socket", "/run/causeway/agent.sock", "path of the local agent's socket")
	root.PersistentFlags().BoolVar(&asJSON, "json", false, "print the full response as JSON")
	for _, v := range views {
		c := &cobra.Command{
			Use: v.name, Short: v.short, Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				if following(cmd) {
					return follow(cmd, socket, asJSON)
				}
				ctx, cancel := context.WithTimeout(cmd.Context(), 10*time.Second)
				defer cancel()
				st, err := status.Fetch(ctx, socket)
				if err != nil {
					return err
				}
				return show(cmd.OutOrStdout(), asJSON, st, func(w io.Writer) { v.print(w, st) })
			},
		}
		if v.name == "status" {
			followFlags(c)
		}
		root.AddCommand(c)
	}
	policy, endpoint, trace := policyCommands(&socket, &asJSON)
	root.AddCommand(policy, endpoint, trace)
	root.AddCommand(serviceCommand(&socket, &asJSON), deniedCommand(&socket, &asJSON), routesCommand(&socket, &asJSON))
	root.AddCommand(drain.Command(&socket, &asJSON), rotateKeyCommand(&socket, &asJSON), nodesCommand())
	fleet := &cluster{socket: &socket, json: &asJSON, plugin: plugin}
	fleet.Persistent = ipamcmd.Places
	fleet.flags(root.PersistentFlags())
	fleet.wrap(root.Commands()...)
	root.AddCommand(testCommand(fleet), probeCommand(), links.AgentCommand(&socket), exportCommand(fleet))
	root.AddCommand(ipamCommand(fleet), explainCommand(fleet), hopCommand(&socket), bundleCommand(fleet), fabricCommand(fleet))
	flows := flowscmd.Command(fleet.flowSource, &asJSON)
	flows.AddCommand(policycmd.ExportCommand(fleet.flowSource))
	policy.AddCommand(policycmd.Commands(fleet.flowSource, &asJSON)...)
	root.AddCommand(egressCommand(fleet), flows, query.RawCommand(&socket), dns.Command(fleet.open, &socket, &asJSON))
	root.AddCommand(&cobra.Command{
		Use: "version", Short: "Print the version of this program; nodes shows those of the agents", Args: cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintln(cmd.OutOrStdout(), root.DisplayName(), "version", root.Version)
		},
	})
	root.AddCommand(checkCommand(&asJSON)) // which asks nobody
	root.AddCommand(backupCommand(fleet), uninstallCommand(fleet), takeoverCommand(fleet))
	root.AddCommand(helmhook.Command(func() (*rest.Config, error) { return kubeapi.Load(fleet.Kubeconfig, "causewayctl/"+root.Version) }))
	return root
}

// show prints what as JSON, or as a table that print writes.
func show(to io.Writer, asJSON bool, what any, print func(io.Writer)) error {
	if asJSON {
		enc := json.NewEncoder(to)
		enc.SetIndent("", "  ")
		return enc.Encode(what)
	}
	w := tabwriter.NewWriter(to, 0, 8, 2, ' ', 0)
	print(w)
	return w.Flush()
}

// views are the subcommands: each prints one part of the status.
var views = []struct {
	name, short string
	print       func(io.Writer, status.Status)
}{
	{"status", "Show a summary of the node, with its errors and warnings", printStatus},
	{"peers", "List BGP sessions; ACCEPTED counts the routes without a loop, before the import filters", printPeers},
	{"addresses", "List address blocks and pod addresses", printAddresses},
	{"problems", "List packet loss, warnings, and objects and fields that are rejected or ignored", func(w io.Writer, st status.Status) {
		for _, f := range st.AllFaults() {
			fmt.Fprintln(w, faultRows(f, ""))
		}
	}},
}

func printStatus(w io.Writer, st status.Status) {
	for _, r := range st.Rows() {
		fmt.Fprintf(w, "%s\t%s\n", r.Name, r.Value)
	}
	printTunnels(w, st.Encapsulation)
	printPolicyState(w, st.Policy)
	for _, l := range []struct {
		what  string
		lines []string
	}{{"Route conflict", st.Routes.Conflicts}, {"Route not installed", st.Routes.LeftOut}, {"Next hop unresolved", st.Routes.Unresolved}, {"Route error", st.Routes.Errors}} {
		for _, s := range l.lines {
			fmt.Fprintf(w, "%s\t%s\n", l.what, singularRoute(s))
		}
	}
	for _, p := range st.Peers {
		if p.HeldBack != nil {
			fmt.Fprintf(w, "Peer held back\t%s until %s: %s\n", p.Address, p.HeldBack.Until.Format(time.RFC3339), p.HeldBack.Reason)
		}
	}
	printProblems(w, st)
}

var oneRoutes = regexp.MustCompile(`(^| )1 routes( are)?\b`)

// singularRoute corrects "1 routes" in the texts that are part of the agents' JSON.
func singularRoute(text string) string {
	return oneRoutes.ReplaceAllStringFunc(text, strings.NewReplacer("routes", "route", "are", "is").Replace)
}

// printTunnels prints a line for each encapsulation device and what is wrong with it.
func printTunnels(w io.Writer, e status.Encapsulation) {
	for _, t := range e.Tunnels {
		state := "down"
		switch {
		case t.Held:
			state = "cannot be created; its traffic keeps the previous routes"
		case t.Up && !t.Wanted:
			state = "up, no longer needed"
		case t.Up:
			state = "up"
		}
		fmt.Fprintf(w, "Tunnel\t%s %s", t.Device, state)
		if t.Address.IsValid() {
			fmt.Fprintf(w, ", %s", t.Address)
		}
		if t.MTU != 0 {
			fmt.Fprintf(w, ", MTU %d", t.MTU)
		}
		if t.PeersWanted != 0 {
			fmt.Fprintf(w, ", %d of %s", t.Peers, plural.Count(t.PeersWanted, "node", "nodes"))
		}
		fmt.Fprintln(w)
		if t.ChecksumOffload != "" {
			fmt.Fprintf(w, "\tchecksum offload %s\n", strings.TrimSuffix(t.ChecksumOffload+": "+t.ChecksumOffloadReason, ": "))
		}
		for _, s := range t.Errors {
			fmt.Fprintf(w, "\t%s\n", s)
		}
	}
	if len(e.Strangers) > 0 {
		fmt.Fprintf(w, "\t%s dropped because the source is not a node's address: %v\n", plural.Count(e.Dropped, "encapsulated packet was", "encapsulated packets were"), e.Strangers)
	}
	if e.Waiting != "" {
		fmt.Fprintf(w, "\tthe change is waiting for: %s\n", e.Waiting)
	}
}

const peersHead = "PEER\tASN\tFROM\tSTATE\tSINCE\tRECEIVED\tACCEPTED\tADVERTISED\tNOTE\tBFD"

func printPeers(w io.Writer, st status.Status) {
	fmt.Fprintln(w, peersHead)
	for _, p := range st.Peers {
		fmt.Fprintln(w, peerLine(st, p))
	}
	for _, p := range absentPeers(st) {
		fmt.Fprintln(w, p)
	}
}

// absentPeers has a line for each BGPPeer of which the problems say why no session comes of it.
func absentPeers(st status.Status) (lines []string) {
	for _, p := range st.Problems {
		there := slices.ContainsFunc(st.Peers, func(x status.Peer) bool { return x.Resource == p.Object.Name })
		if p.Object.Kind == v3.KindBGPPeer && !p.Ignored && !there {
			lines = append(lines, fmt.Sprintf("-\t-\t%s\tNone\t-\t-\t-\t-\t%s: %s\t-", p.Object.Name, p.Field, p.Message))
		}
	}
	return lines
}

func peerLine(st status.Status, p status.Peer) string {
	since, note := "-", p.Error
	if st.Drain != nil && p.State == "Established" {
		note = "drained: routes advertised with lower preference"
	}
	if !p.Since.IsZero() {
		since = time.Since(p.Since).Round(time.Second).String()
	}
	if p.HeldBack != nil {
		note = "held back until " + p.HeldBack.Until.Format(time.RFC3339) + ": " + p.HeldBack.Reason
	}
	if !p.CountedAt.IsZero() {
		old := fmt.Sprintf("the counts are %s old, because the speaker has not responded", time.Since(p.CountedAt).Round(time.Second))
		note = strings.TrimPrefix(note+"; "+old, "; ")
	}
	return fmt.Sprintf("%s\t%d\t%s\t%s\t%s\t%d\t%d\t%d\t%s\t%s", p.Address, p.ASN, p.Resource, p.State, since, p.Received, p.Accepted, p.Advertised, cmp.Or(note, "-"), p.BFD)
}

func printAddresses(w io.Writer, st status.Status) {
	for _, b := range st.Blocks {
		fmt.Fprintf(w, "block %s\n", b)
	}
	fmt.Fprintln(w, "ADDRESSES\tPOD\tLINK\tCONTAINER")
	for _, ep := range st.Endpoints {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s%s\n", endpointAddresses(ep), podName(ep), ep.HostInterface, ep.Key, status.OwnerCell(ep.Owner.Ref(), ep.Standby))
	}
}

func endpointAddresses(ep model.Endpoint) string {
	var addrs []string
	for _, a := range ep.Addresses {
		addrs = append(addrs, a.String())
	}
	return strings.Join(addrs, ",")
}

func podName(ep model.Endpoint) string {
	if ep.Namespace != "" {
		return ep.Namespace + "/" + ep.Pod
	}
	return ep.Pod
}

func printProblems(w io.Writer, st status.Status) {
	for _, p := range st.Problems {
		fmt.Fprintf(w, "%s\t%s\n", status.ProblemFault(p).Effect, p)
	}
}
