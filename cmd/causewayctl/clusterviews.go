package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/installed"
	"github.com/causeway-net/causeway/internal/ctl/reach"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
	"github.com/causeway-net/causeway/ipam/audit"
	"github.com/causeway-net/causeway/takeover/rollout"
)

// clusterViews has the commands that merge the responses of all nodes into one table. words is the command line to run
// on each node, and args has its positional arguments.
var clusterViews = map[string]func(cmd *cobra.Command, f *fleet.Fleet, words, args []string) (*clusterTable, error){
	"nodes":     clusterNodes,
	"peers":     clusterPeers,
	"addresses": clusterAddresses,
	"problems":  clusterProblems,
	"routes":    clusterRoutes,
	"service":   clusterService,
	"policy":    clusterPolicy,
	"denied":    clusterDenied,
}

var statusArgs = []string{"--json", "status"}

// routeSettleTime is how long a missing route must persist to be reported. Nodes exchange routes within milliseconds.
var routeSettleTime = 2 * time.Second

// clusterNodes returns one row for each node, with its faults.
func clusterNodes(cmd *cobra.Command, f *fleet.Fleet, _, _ []string) (*clusterTable, error) {
	var clocks []time.Time
	statuses := map[string]status.Status{}
	head := "NODE\t" + strings.Join(status.Headings(), "\t") + "\tNOTE"
	out, err := queryAll(cmd, f, head, statusArgs, func(node string, st status.Status, _ func(int, string)) {
		statuses[node] = st
		if !st.Now.IsZero() { // older agents do not report their time
			clocks = append(clocks, st.Now)
		}
	})
	if err != nil {
		return nil, err
	}
	if out.Reachability, err = f.Reachability(cmd.Context(), statuses, routeSettleTime); err != nil {
		out.footer = append(out.footer, "Routes not compared\t-\t"+oneCell(err.Error()))
	}
	findings, remedies, remedyIndex := map[string][]reach.Finding{}, &clusterTable{}, map[string]int{}
	for _, x := range out.Findings {
		if !slices.ContainsFunc(findings[x.Node], func(y reach.Finding) bool { return y.Remedy == x.Remedy }) {
			remedies.add(remedyIndex, 0, x.Node, x.Remedy)
		}
		findings[x.Node] = append(findings[x.Node], x)
	}
	for _, r := range remedies.rows {
		out.footer = append(out.footer, "Remedy\t"+nodeNames(r.nodes, len(statuses))+"\t"+r.text)
	}
	slices.SortFunc(clocks, time.Time.Compare)
	index := map[string]int{}
	for _, node := range sortedNodes(out.Nodes) {
		st := statuses[node]
		if warning := clockSkewWarning(st.Now, clocks); warning != "" {
			st.Warnings = append([]string{warning}, st.Warnings...)
		}
		severity, text := nodeLine(st, findings[node])
		out.add(index, severity, node, node+"\t"+text)
	}
	out.sort()
	return out, nil
}

// maxClockSkew is the largest clock difference that is not reported. It allows for nodes responding seconds apart.
const maxClockSkew = 30 * time.Second

// clockSkewWarning returns a warning if now is far from the median of all, which must be sorted. It returns ""
// otherwise, or if now is zero.
func clockSkewWarning(now time.Time, all []time.Time) string {
	if now.IsZero() {
		return ""
	}
	off := now.Sub(all[len(all)/2]).Abs()
	if off <= maxClockSkew {
		return ""
	}
	return fmt.Sprintf("its clock differs from the other nodes by %v", off.Round(time.Second))
}

// nodeLine returns a node's highest severity and its cells in `causewayctl nodes`.
func nodeLine(st status.Status, unreachable []reach.Finding) (severity int, text string) {
	var notes []string
	if st.Takeover != nil {
		notes = append(notes, "takeover: "+string(st.Takeover.Phase))
	}
	if st.WireGuard != nil {
		notes = append(notes, "encryption: "+st.WireGuard.Summary())
	}
	for _, x := range unreachable {
		severity, notes = int(status.SessionDown), append(notes, x.String())
	}
	for _, t := range append(st.Troubles(), problemsNote(st.Problems)...) {
		severity = max(severity, int(t.Severity))
		notes = append(notes, singularRoute(t.Text))
	}
	const maxNotes = 3
	if more := len(notes) - maxNotes; more > 0 {
		notes = append(notes[:maxNotes], fmt.Sprintf("and %d more: causewayctl status --node %s", more, st.Node))
	}
	st.Problems = slices.Concat(st.Problems, make([]model.Problem, len(unreachable))) // the column PROBLEMS counts both
	note := cmp.Or(oneCell(strings.Join(notes, "; ")), "-")
	return severity, strings.Join(append(st.Cells(), note), "\t")
}

// oneCell replaces the characters that would end a table cell.
var oneCell = strings.NewReplacer("\n", " ", "\t", " ").Replace

// problemsNote counts the problems and quotes one, preferably of an object that is not applied. Ignored fields alone do
// not raise a node's severity.
func problemsNote(problems []model.Problem) []status.Trouble {
	if len(problems) == 0 {
		return nil
	}
	p, severity := problems[0], status.Severity(0)
	if i := slices.IndexFunc(problems, func(p model.Problem) bool { return !p.Ignored }); i >= 0 {
		p, severity = problems[i], status.Warned
	}
	return []status.Trouble{{Severity: severity, Text: plural.Count(len(problems), "problem: ", "problems, including ") + p.String()}}
}

// meshCell counts the nodes behind the addresses of mesh peers. A dual-stack node has two sessions.
func meshCell(peers []netip.Addr, nodeAt map[netip.Addr]string) string {
	nodes, unknown := map[string]bool{}, map[bool]int{} // unknown counts addresses of unresponsive nodes, by family
	for _, a := range peers {
		if name, ok := nodeAt[a]; ok {
			nodes[name] = true
		} else {
			unknown[a.Is4()]++
		}
	}
	n := len(nodes) + max(unknown[true], unknown[false])
	if n == len(peers) {
		return plural.Count(n, "node", "nodes")
	}
	return fmt.Sprintf("%s, %d sessions", plural.Count(n, "node", "nodes"), len(peers))
}

// clusterPeers lists BGP sessions. Healthy mesh sessions are only counted, because their number is quadratic in nodes.
func clusterPeers(cmd *cobra.Command, f *fleet.Fleet, _, _ []string) (*clusterTable, error) {
	nodeAt := map[netip.Addr]string{}
	out, err := queryAll(cmd, f, "NODE\t"+peersHead, statusArgs, func(node string, st status.Status, _ func(int, string)) {
		if st.Network != nil {
			for _, a := range st.Network.Addresses {
				nodeAt[a.Addr()] = node
			}
		}
	})
	if err != nil {
		return nil, err
	}
	index := map[string]int{}
	for _, node := range sortedNodes(out.Nodes) {
		st := out.Nodes[node].(status.Status)
		add := func(severity int, text string) { out.add(index, severity, node, text) }
		var mesh []netip.Addr
		for _, p := range st.Peers {
			severity := 0
			if p.Resource == status.Mesh && p.State == "Established" && (p.BFD == nil || p.BFD.State == "Up") {
				mesh = append(mesh, p.Address)
				continue
			}
			switch {
			case p.HeldBack != nil:
				severity = 3
			case p.State != "Established":
				severity = 2
			case p.BFD != nil && p.BFD.State != "Up":
				severity = 1
			}
			add(severity, node+"\t"+peerLine(st, p))
		}
		for _, p := range absentPeers(st) {
			add(2, node+"\t"+p)
		}
		if len(mesh) > 0 {
			add(0, fmt.Sprintf("%s\t%s\t-\tmesh\tEstablished", node, meshCell(mesh, nodeAt)))
		}
	}
	out.sort()
	return out, nil
}

// clusterAddresses lists pod addresses, duplicates first.
func clusterAddresses(cmd *cobra.Command, f *fleet.Fleet, _, _ []string) (*clusterTable, error) {
	holders := map[netip.Addr][]model.Endpoint{}
	out, err := queryAll(cmd, f, "NODE\tADDRESSES\tPOD\tLINK\tNOTE", statusArgs, func(_ string, st status.Status, _ func(int, string)) {
		for _, ep := range st.Endpoints {
			for _, a := range ep.Addresses {
				holders[a] = append(holders[a], ep)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	index := map[string]int{}
	for _, node := range sortedNodes(out.Nodes) {
		for _, ep := range out.Nodes[node].(status.Status).Endpoints {
			severity, note := 0, cmp.Or(status.OwnerNote(ep.Owner.Ref(), ep.Standby), "-")
			if slices.ContainsFunc(ep.Addresses, func(a netip.Addr) bool { return audit.Duplicate(holders[a]) }) {
				severity, note = 1, "another pod has the same address"
			}
			out.add(index, severity, node, fmt.Sprintf("%s\t%s\t%s\t%s\t%s", node, endpointAddresses(ep), podName(ep), ep.HostInterface, note))
		}
	}
	out.sort()
	return out, nil
}

func sortedNodes(m map[string]any) []string {
	names := make([]string, 0, len(m))
	for n := range m {
		names = append(names, n)
	}
	slices.Sort(names)
	return names
}

// clusterProblems lists each problem once, with the nodes that report it.
func clusterProblems(cmd *cobra.Command, f *fleet.Fleet, _, _ []string) (*clusterTable, error) {
	var old fleet.OldAgents
	linkFaults := map[string][]status.LinkFault{}
	out, err := queryAll(cmd, f, "EFFECT\tNODES\tPROBLEM", statusArgs, func(node string, st status.Status, add func(int, string)) {
		old.Add(node, &st)
		linkFaults[node] = st.LinkFaults()
		for _, f := range st.AllFaults() {
			if f.Effect != status.EffectPacketLoss { // it is merged below
				add(effectOrder[f.Effect], faultRows(f, nodesPlaceholder+"\t"))
			}
		}
	})
	if err != nil {
		return nil, err
	}
	out.LinkFaults = status.MergeLinkFaults(linkFaults)
	for _, x := range out.LinkFaults {
		out.rows = append(out.rows, row{severity: effectOrder[status.EffectPacketLoss], text: faultRows(status.LossFault(x.String()), nodesPlaceholder+"\t"), nodes: x.ReportedBy})
	}
	ctx, api := cmd.Context(), f.RESTConfig()
	namespace := f.Namespace(ctx)
	out.Problems = slices.Concat(rollout.Problems(ctx, api, namespace), installed.Problems(ctx, api, namespace), old.Problems(ctx, api))
	for _, p := range out.Problems {
		f := status.ProblemFault(p)
		out.Faults = append(out.Faults, f)
		out.rows = append(out.rows, row{severity: effectOrder[f.Effect], text: faultRows(f, "-\t")})
	}
	out.sort()
	return out, nil
}

var effectOrder = map[string]int{status.EffectIgnored: 1, status.EffectNotApplied: 2, fault.EffectWarning: 3, status.EffectPacketLoss: 4}

// faultRows returns the row of a fault, with a row below it for each consequence. nodes is a cell with its tab, or "".
func faultRows(f fault.Fault, nodes string) string {
	text := f.Effect + "\t" + nodes + oneCell(f.String())
	for _, c := range f.Consequences {
		text += "\n  therefore\t" + strings.Repeat("\t", strings.Count(nodes, "\t")) + oneCell(c.String())
	}
	return text
}

func clusterRoutes(cmd *cobra.Command, f *fleet.Fleet, words, args []string) (*clusterTable, error) {
	if len(args) == 0 && !cmd.Flags().Changed("peer") {
		return nil, errors.New("a cluster has too many routes for one table: specify a PREFIX, an ADDRESS, --peer or --node")
	}
	return queryAll(cmd, f, "PREFIX\tNODES\tWHERE\tVERDICT\tWHY", withJSONFlag(words), func(_ string, list status.RouteList, add func(int, string)) {
		for _, r := range list.Routes {
			severity := 0
			if k := r.Kernel; k != nil && !k.Installed && k.Owner+strings.Join(k.Others, "") != "" {
				severity = 1
			}
			for _, l := range routeLines(r) {
				add(severity, r.Prefix.String()+"\t"+nodesPlaceholder+"\t"+l)
			}
		}
		if list.More > 0 {
			add(0, fmt.Sprintf("and %s\t%s", plural.Count(list.More, "more prefix", "more prefixes"), nodesPlaceholder))
		}
		if list.Incomplete != "" {
			add(2, "-\t"+nodesPlaceholder+"\t-\t-\t"+list.Incomplete)
		}
	})
}

func withJSONFlag(words []string) []string {
	if words[0] == "--json" {
		return words
	}
	return append([]string{"--json"}, words...)
}

// clusterService uses only each node's rows about itself, because no other node has the state of its service proxy.
// Addresses that no node advertises come first.
func clusterService(cmd *cobra.Command, f *fleet.Fleet, words, args []string) (*clusterTable, error) {
	advertised := map[netip.Addr]bool{}
	each := func(node string, routes []model.ServiceRoute, f func(model.ServiceRoute)) {
		for _, r := range routes {
			if slices.Contains(r.Nodes, node) {
				f(r)
			}
		}
	}
	out, err := queryAll(cmd, f, "ADDRESS\tADVERTISED\tNODES\tWHY", withJSONFlag(words), func(node string, routes []model.ServiceRoute, _ func(int, string)) {
		each(node, routes, func(r model.ServiceRoute) {
			advertised[r.Address] = advertised[r.Address] || r.Announced || r.Range.IsValid()
		})
	})
	if err != nil {
		return nil, err
	}
	index := map[string]int{}
	var observed []model.ServiceRoute
	for _, node := range sortedNodes(out.Nodes) {
		each(node, out.Nodes[node].([]model.ServiceRoute), func(r model.ServiceRoute) {
			observed = append(observed, r)
			severity := 0
			if !advertised[r.Address] {
				severity = 1
			}
			out.add(index, severity, node, fmt.Sprintf("%s\t%s\t%s\t%s", routeAddress(r), advertisedCell(r), nodesPlaceholder, r.Why))
		})
	}
	slices.SortStableFunc(out.rows, func(x, y row) int { return strings.Compare(x.text, y.text) })
	out.sort()
	out.footer = append(out.footer, balancingLines(observed)...)
	id := serviceID(args[0])
	if out.Pending, err = f.WhyPending(cmd.Context(), id.Namespace, id.Name); err != nil {
		out.footer = append(out.footer, "Address assignment not checked\t"+oneCell(err.Error()))
	}
	for _, r := range out.Pending {
		out.footer = append(out.footer, "Pending\t"+oneCell(r.Cause), "Remedy\t"+oneCell(r.Remedy))
	}
	return out, nil
}

// clusterPolicy sums the policy counters of all nodes. Policies with the most denied packets come first.
func clusterPolicy(cmd *cobra.Command, f *fleet.Fleet, _, args []string) (*clusterTable, error) {
	type total struct {
		status.PolicyInForce
		nodes  int
		action map[string]uint64
	}
	totals := map[model.PolicyID]*total{}
	out, err := queryAll(cmd, f, "TIER\tORDER\tPOLICY\tNODES\tENDPOINTS\tDIRECTIONS\tALLOWED\tDENIED\tPASSED\tNOTE", []string{"--json", "policy"}, func(_ string, d status.PolicyDetail, _ func(int, string)) {
		for _, p := range d.Policies {
			if p.Endpoints == 0 || len(args) == 1 && !called(args[0], p.ID.Namespace, p.ID.Name) {
				continue
			}
			t := totals[p.ID]
			if t == nil {
				t = &total{PolicyInForce: p, action: map[string]uint64{}}
				t.Endpoints = 0
				totals[p.ID] = t
			}
			t.nodes++
			t.Endpoints += p.Endpoints
			for _, r := range p.Rules {
				t.action[r.Action] += r.Packets
			}
		}
	})
	if err != nil {
		return nil, err
	}
	if len(args) == 1 && len(totals) == 0 && len(out.Nodes) > 0 {
		return nil, fmt.Errorf("no policy named %s applies to a pod; causewayctl problems lists rejected policies", args[0])
	}
	all := make([]*total, 0, len(totals))
	for _, t := range totals {
		all = append(all, t)
	}
	slices.SortFunc(all, func(x, y *total) int {
		return cmp.Or(cmp.Compare(y.action["deny"], x.action["deny"]), cmp.Compare(x.Tier, y.Tier), cmp.Compare(x.ID.String(), y.ID.String()))
	})
	for _, t := range all {
		out.rows = append(out.rows, row{text: fmt.Sprintf("%s\t%s\t%s\t%d\t%d\t%s\t%d\t%d\t%d\t%s", t.Tier, orderText(t.Order), t.ID, t.nodes, t.Endpoints,
			directions(t.PolicyInForce), t.action["allow"], t.action["deny"], t.action["pass"], cmp.Or(notes(t.PolicyInForce), "-"))})
	}
	return out, nil
}
