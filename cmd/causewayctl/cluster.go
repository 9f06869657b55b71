package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/ctl/drain"
	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/pending"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/release"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// cluster runs commands on the agents of a cluster, instead of on the local agent.
type cluster struct {
	fleet.Config
	socket *string
	json   *bool
	plugin bool // invoked as kubectl causeway
}

// flags registers the flags that select a cluster or a node.
func (c *cluster) flags(f *pflag.FlagSet) {
	f.StringVar(&c.Node, "node", "", "query only the agent on this node of the cluster")
	f.StringVar(&c.Kubeconfig, "kubeconfig", "", "kubeconfig of the cluster to query (default outside a node: the same as kubectl)")
	f.StringVar(&c.Context, "context", "", "kubeconfig context to use")
	f.StringVar(&c.Namespace, "namespace", "", "namespace of the agents (default: that of the installation, or kube-system)")
	f.StringVar(&c.Namespace, "agent-namespace", "", "namespace of the agents, also in commands whose --namespace selects workloads")
	f.DurationVar(&c.Each, "timeout", 4*time.Second, "timeout for each node of a cluster")
}

// isSelected reports whether to query a cluster instead of the local agent. That is the case if a cluster flag is set.
// Otherwise, unless --socket is set, it is the case for the kubectl plugin and on a host without the agent's run
// directory.
func (c *cluster) isSelected(f *pflag.FlagSet) bool {
	for _, name := range []string{"node", "kubeconfig", "context", "namespace", "agent-namespace", "timeout"} {
		if f.Changed(name) && f.Lookup(name).Shorthand != "n" { // a command's own -n, --namespace selects workloads
			return true
		}
	}
	if f.Changed("socket") {
		return false
	}
	_, err := os.Stat(filepath.Dir(*c.socket))
	return c.plugin || errors.Is(err, os.ErrNotExist)
}

// open returns the selected cluster, or nil for the local agent.
func (c *cluster) open(cmd *cobra.Command) (*fleet.Fleet, error) {
	if !c.isSelected(cmd.Flags()) {
		return nil, nil
	}
	return fleet.Open(c.Config, "causewayctl/"+release.Version(version))
}

// flowSource is the query.Open of the selected cluster or local agent.
func (c *cluster) flowSource(cmd *cobra.Command) (query.Source, error) {
	if !c.isSelected(cmd.Flags()) {
		return query.Source{Socket: *c.socket}, nil
	}
	f, err := fleet.Open(c.Config, "causewayctl/"+release.Version(version))
	return query.Source{Fleet: f}, err
}

// wrap makes the commands run against the cluster if one is selected.
func (c *cluster) wrap(commands ...*cobra.Command) {
	for _, cmd := range commands {
		local := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if !c.isSelected(cmd.Flags()) {
				return local(cmd, args)
			}
			return c.run(cmd, args)
		}
	}
}

func (c *cluster) run(cmd *cobra.Command, args []string) error {
	view, known := clusterViews[cmd.Name()]
	namesPod := cmd.Name() == "endpoint" && len(args) == 1 && strings.Contains(args[0], "/")
	if c.Node == "" && !known && !namesPod {
		return fmt.Errorf("%s queries a single node: select it with --node", cmd.Name())
	}
	f, err := fleet.Open(c.Config, "causewayctl/"+release.Version(version))
	if err != nil {
		return fmt.Errorf("%w; to query a local agent, use --socket", err)
	}
	if c.Node == "" && namesPod {
		if c.Node, err = f.NodeOf(cmd.Context(), args[0]); err != nil {
			return err
		}
	}
	words := append(c.remoteArgs(cmd), args...)
	if following(cmd) {
		return f.Follow(cmd.Context(), c.Node, append(words, "--attached"), cmd.OutOrStdout())
	}
	if c.Node != "" && cmd.Name() != "nodes" {
		ctx, cancel := context.WithTimeout(cmd.Context(), commandTimeout(cmd.Name())+c.Each)
		defer cancel()
		return f.Run(ctx, c.Node, words, cmd.OutOrStdout(), cmd.ErrOrStderr())
	}
	t, err := view(cmd, f, words, args)
	if err != nil {
		return err
	}
	if err := show(cmd.OutOrStdout(), *c.json, t, t.print); err != nil {
		return err
	}
	if len(t.Silent) > 0 {
		return fmt.Errorf("%s did not answer", plural.Count(len(t.Silent), "node", "nodes"))
	}
	return nil
}

// commandTimeout returns the time limit for a command on its node.
func commandTimeout(command string) time.Duration {
	switch command {
	case "drain":
		return drain.Timeout
	case "routes":
		return routesTimeout
	}
	return 10 * time.Second
}

// remoteArgs returns the command name and flags to pass to causewayctl on a node.
func (c *cluster) remoteArgs(cmd *cobra.Command) []string {
	words := []string{cmd.Name()}
	if *c.json {
		words = []string{"--json", cmd.Name()}
	}
	own := cmd.LocalNonPersistentFlags()
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if own.Lookup(f.Name) != nil {
			words = append(words, "--"+f.Name+"="+f.Value.String())
		}
	})
	if cmd.HasSubCommands() && cmd.ArgsLenAtDash() >= 0 { // a policy may have the name of a subcommand
		words = append(words, "--")
	}
	return words
}

// clusterTable is the result of a command on all nodes. Rows that are identical on several nodes are merged.
type clusterTable struct {
	// Nodes holds each node's output of causewayctl --json.
	Nodes              map[string]any      `json:"nodes"`
	Silent             []fleet.Unreachable `json:"silent,omitempty"`
	fleet.Reachability                     // only for nodes
	Pending            []pending.Reason    `json:"pending,omitempty"`  // only for service
	Problems           []model.Problem     `json:"problems,omitempty"` // only for problems: those of no node
	Faults             fault.List          `json:"faults,omitempty"`   // the same, with their codes

	LinkFaults []status.ClusterLinkFault `json:"linkFaults,omitempty"` // only for problems

	head   string
	footer []string // lines below the table, with their own tab-separated columns
	rows   []row
}

// row is one line of a table.
type row struct {
	severity int    // rows are sorted by descending severity
	text     string // tab-separated cells; nodesPlaceholder marks where the node names go
	nodes    []string
}

// add adds a row for one node, or adds the node to an identical row. index maps row text to its position.
func (a *clusterTable) add(index map[string]int, severity int, node, text string) {
	i, ok := index[text]
	if !ok {
		i = len(a.rows)
		index[text] = i
		a.rows = append(a.rows, row{severity: severity, text: text})
	}
	a.rows[i].nodes = append(a.rows[i].nodes, node)
}

// queryAll runs causewayctl with args on all nodes. It calls lines for each response, in the order of the node names.
func queryAll[T any](cmd *cobra.Command, f *fleet.Fleet, head string, words []string, lines func(node string, answer T, add func(severity int, text string))) (*clusterTable, error) {
	got, silent, err := fleet.QueryAll[T](cmd.Context(), f, words...)
	if err != nil {
		return nil, err
	}
	out := &clusterTable{Nodes: map[string]any{}, Silent: silent, head: head}
	names := make([]string, 0, len(got))
	for node, x := range got {
		names, out.Nodes[node] = append(names, node), x
	}
	slices.Sort(names)
	index := map[string]int{}
	for _, node := range names {
		lines(node, got[node], func(severity int, text string) { out.add(index, severity, node, text) })
	}
	out.sort()
	return out, nil
}

func (a *clusterTable) sort() {
	slices.SortStableFunc(a.rows, func(x, y row) int { return y.severity - x.severity })
}

func (a *clusterTable) print(w io.Writer) {
	fmt.Fprintln(w, a.head)
	for _, r := range a.rows {
		fmt.Fprintln(w, strings.Replace(r.text, nodesPlaceholder, nodeNames(r.nodes, len(a.Nodes)), 1))
	}
	printUnreachable(w, "No answer", a.Silent)
	if len(a.footer)+len(a.NotCompared) > 0 {
		fmt.Fprintln(w)
	}
	for _, line := range a.footer {
		fmt.Fprintln(w, line)
	}
	printUnreachable(w, "Routes not compared", a.NotCompared)
}

// printUnreachable lists the nodes that did not respond, grouped by error.
func printUnreachable(w io.Writer, label string, silent []fleet.Unreachable) {
	why := map[string][]string{}
	var reasons []string
	for _, s := range silent {
		if why[s.Why] == nil {
			reasons = append(reasons, s.Why)
		}
		why[s.Why] = append(why[s.Why], s.Node)
	}
	for _, r := range reasons {
		fmt.Fprintf(w, "%s\t%s\t%s\n", label, nodeNames(why[r], 0), r)
	}
}

// nodesPlaceholder is replaced by the node names when a row is printed. No name can contain it.
const nodesPlaceholder = "\x00"

// nodeNames returns a shortened list of the nodes, or "all N" if it has every node.
func nodeNames(nodes []string, all int) string {
	if len(nodes) == all && all > 1 {
		return fmt.Sprintf("all %d", all)
	}
	return plural.List(nodes, maxNodeNames)
}

func nodesCommand() *cobra.Command {
	return &cobra.Command{
		Use: "nodes", Short: "List the nodes of a cluster, unhealthy ones first", Args: cobra.NoArgs,
		Long: `List the nodes of a cluster, unhealthy ones first. Each node's blocks are compared with the other nodes' routes.
A node whose pods are unreachable has the cause in its note, and the remedy is below the table. Static routes
are not visible in BGP, so a missing route is first confirmed with a traceroute to a pod. With --node, routes are not
compared. kubectl causeway test checks all paths with real packets.`,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("nodes needs a cluster: select one with --kubeconfig")
		},
	}
}
