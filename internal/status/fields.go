package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// Field defines how one value of a Status is displayed.
type Field struct {
	// Name is the row label, and in upper case the column heading. An empty Name continues the previous row.
	Name string
	// Format returns one string for each row, or nil if there is nothing to show. Agents of older releases leave newer
	// Status fields at the zero value, so Format must return nil for a value that may never have been sent.
	Format func(*Status) []string
	// InStatus shows the field in `causewayctl status`.
	InStatus bool
	// Column is the field's position in `causewayctl nodes`, from 1; 0 omits it.
	Column int
	// Cell formats the value for `causewayctl nodes`. The default is Format.
	Cell func(*Status) []string
	// OnPage shows the field in the node details of `causewayctl fabric`. Every change is sent to the page, so the value
	// should not be a fast counter or a duration.
	OnPage bool
	// Fault makes each row a Trouble of this severity, which `causewayctl nodes` and the page list. Use Warned or
	// Failing; 0 means that the field is no fault.
	Fault Severity
}

// Fields is the table from which `causewayctl status`, `causewayctl nodes` and the page render a Status, in the order of
// `causewayctl status`. To show a new value, add it to Status, set it in the component that owns it, and add it here.
var Fields = []Field{
	{Name: "Node", InStatus: true, Format: func(st *Status) []string { return row("%s", st.Node) }},
	{Name: "Version", InStatus: true, Column: 2, Format: func(st *Status) []string { return row("%s", st.Version) }},
	{Name: "Up for", InStatus: true, Format: func(st *Status) []string {
		return row("%s", time.Since(st.Started).Round(time.Second))
	}},
	{Name: "Ready", InStatus: true, Column: 1, Format: formatReady, Cell: readyCell},
	{Name: "Takeover", InStatus: true, OnPage: true, Format: formatTakeover},
	{Name: "Warning", InStatus: true, Format: func(st *Status) []string { return st.Warnings }},
	{Name: "Datastore", InStatus: true, OnPage: true, Format: formatDatastore},
	{Name: "Other nodes", InStatus: true, Format: formatOtherNodes},
	{Name: "Other pods", InStatus: true, Format: formatOtherPods},
	{Name: "Addresses", InStatus: true, Format: ofNetwork(formatAddresses)},
	{Name: "NetworkUnavailable", InStatus: true, Format: ofNetwork(func(n *Network) []string { return row("%s", n.Condition) })},
	{InStatus: true, Format: ofNetwork(func(n *Network) []string { return rowIfSet("%s", n.Unavailable) })},
	{Name: "Node not ready", InStatus: true, Format: ofNetwork(func(n *Network) []string { return rowIfSet("%s", n.NotReady) })},
	{InStatus: true, Format: ofNetwork(func(n *Network) []string {
		return countIfSet("the address changed %s since the agent started", n.AddressChanges, "time", "times")
	})},
	{Name: "Events", InStatus: true, Format: ofNetwork(func(n *Network) []string {
		return rowIfSet("%d dropped to limit the load on the API server", n.EventsDropped)
	})},
	{Name: "Node error", InStatus: true, Format: ofNetwork(func(n *Network) []string { return rowIfSet("%s", n.Error) })},
	{Name: "Drained", InStatus: true, Format: formatDrain},
	{
		Name: "Peers", InStatus: true, Column: 3,
		Format: func(st *Status) []string { return row("%d of %d established", st.established(), len(st.Peers)) },
		Cell:   func(st *Status) []string { return row("%d of %d", st.established(), len(st.Peers)) },
	},
	{Name: "Speaker", InStatus: true, Format: func(st *Status) []string {
		return row("pid %d, %s", st.Speaker.PID, plural.Count(st.Speaker.Restarts, "restart", "restarts"))
	}},
	{InStatus: true, Fault: Failing, Format: func(st *Status) []string { return rowIfSet("%s", st.Speaker.Error) }},
	{
		Name: "Pods", InStatus: true, Column: 4,
		Format: func(st *Status) []string { return row("%d, MTU %d", len(st.Endpoints), st.MTU) },
		Cell:   func(st *Status) []string { return row("%d", len(st.Endpoints)) },
	},
	{Name: "Blocks", InStatus: true, Format: func(st *Status) []string { return row("%d", len(st.Blocks)) }},
	{Name: "Routes", InStatus: true, Column: 5, Format: formatRoutes, Cell: routesCell},
	{Name: "Services", InStatus: true, Format: func(st *Status) []string { return countIfSet("%s advertised", st.ServiceRoutes, "route", "routes") }},
	{Name: "Weighted", InStatus: true, Format: func(st *Status) []string {
		return countIfSet("%s", st.WeightedRoutes, "Service route", "Service routes")
	}},
	{Name: "Selected for", InStatus: true, Format: func(st *Status) []string {
		return countIfSet("%s", st.SelectedRoutes, "Service route", "Service routes")
	}},
	{Name: "Encryption", InStatus: true, OnPage: true, Format: formatEncryption},
	{Name: "Egress", InStatus: true, OnPage: true, Format: formatEgress},
	{InStatus: true, Fault: Warned, Format: formatEgressFaults},
	{Name: "Balancer", InStatus: true, OnPage: true, Format: formatBalancer},
	{Name: "Migration", InStatus: true, Format: formatMigrations},
	{Name: "Link probes", InStatus: true, OnPage: true, Format: formatLinkProbes},
	{Name: "Uplink", InStatus: true, Format: formatUplinks},
	{Name: "Packet loss", InStatus: true, Format: ofLinkFaults(LinkFault.String)},
	{Fault: Warned, Format: ofLinkFaults(LinkFault.Headline)},
	{Name: "Host address", InStatus: true, Format: formatHostAddresses},
	{Name: "DNS policy", InStatus: true, OnPage: true, Format: formatDNSPolicy},
	{InStatus: true, Format: formatDNSCounters},
	{Name: "Flow offload", InStatus: true, Format: formatFlowOffload},
	{Name: "Flow records", InStatus: true, Format: formatFlowRecords},
	{Name: "Problems", Column: 6, Format: func(st *Status) []string { return row("%d", len(st.Problems)) }},
}

// Row is one formatted value of a Field.
type Row struct {
	Name  string `json:"name"`
	Value string `json:"value"`
}

// Rows returns the rows of `causewayctl status`.
func (st *Status) Rows() []Row { return st.rows(func(f Field) bool { return f.InStatus }) }

func (st *Status) rows(include func(Field) bool) (out []Row) {
	for _, f := range Fields {
		if !include(f) || st.omits(f) {
			continue
		}
		for _, value := range f.Format(st) {
			out = append(out, Row{f.Name, value})
		}
	}
	return out
}

// faults returns a Trouble for each row of the fields that are faults.
func (st *Status) faults() (out []Trouble) {
	for _, f := range Fields {
		if f.Fault == 0 {
			continue
		}
		for _, text := range f.Format(st) {
			if f.Name != "" {
				text = f.Name + ": " + text
			}
			out = append(out, Trouble{f.Fault, text})
		}
	}
	return out
}

// columns returns the fields of `causewayctl nodes`, from left to right.
func columns() []Field {
	out := slices.DeleteFunc(slices.Clone(Fields), func(f Field) bool { return f.Column == 0 })
	slices.SortStableFunc(out, func(a, b Field) int { return cmp.Compare(a.Column, b.Column) })
	return out
}

// Headings returns the column headings for Cells.
func Headings() (out []string) {
	for _, f := range columns() {
		out = append(out, strings.ToUpper(f.Name))
	}
	return out
}

// Cells returns the node's cells in `causewayctl nodes`. A field without a value is "-".
func (st *Status) Cells() (out []string) {
	for _, f := range columns() {
		format := f.Cell
		if format == nil {
			format = f.Format
		}
		if st.omits(f) {
			out = append(out, "-")
			continue
		}
		out = append(out, cmp.Or(strings.Join(format(st), ", "), "-"))
	}
	return out
}

func row(format string, args ...any) []string { return []string{fmt.Sprintf(format, args...)} }

// rowIfSet returns no row for the zero value.
func rowIfSet[T comparable](format string, value T) []string {
	var zero T
	if value == zero {
		return nil
	}
	return row(format, value)
}

// countIfSet is rowIfSet for a count with its noun.
func countIfSet(format string, n int, one, many string) []string {
	if n == 0 {
		return nil
	}
	return row(format, plural.Count(n, one, many))
}

// ofNetwork adapts a formatter of Status.Network, which is nil without Kubernetes.
func ofNetwork(format func(*Network) []string) func(*Status) []string {
	return func(st *Status) []string {
		if st.Network == nil {
			return nil
		}
		return format(st.Network)
	}
}

func formatReady(st *Status) []string {
	if !st.Ready {
		return row("no: %s", st.NotReady)
	}
	return row("yes")
}

// readyCell also considers the Node's Ready condition.
func readyCell(st *Status) []string {
	if !st.Ready || st.Network != nil && st.Network.NotReady != "" {
		return row("no")
	}
	return row("yes")
}

func formatDatastore(st *Status) []string {
	if st.Source.Error != "" {
		return row("%s, unreachable: %s", st.Source.Datastore, st.Source.Error)
	}
	return rowIfSet("%s", st.Source.Datastore)
}

func formatOtherNodes(st *Status) []string {
	return formatSource(st.Source.Nodes, st.Source.NodesFault)
}

func formatOtherPods(st *Status) []string { return formatSource(st.Source.Pods, st.Source.PodsFault) }

func formatSource(source, fault string) []string {
	if fault != "" {
		return row("from %s; %s", source, fault)
	}
	return rowIfSet("from %s", source)
}

func formatAddresses(n *Network) []string {
	addrs := make([]string, len(n.Addresses))
	for i, a := range n.Addresses {
		addrs[i] = a.String()
	}
	return row("%s", strings.Join(addrs, ", "))
}

func formatDrain(st *Status) []string {
	d := st.Drain
	if d == nil {
		return nil
	}
	progress := "traffic is moving to other paths"
	if d.Done {
		progress = "peers prefer other paths"
	}
	return row("%s, for %s; requested by %s", progress, time.Since(d.Since).Round(time.Second), strings.Join(d.By, " and "))
}

// established returns the number of BGP sessions in state Established.
func (st *Status) established() (n int) {
	for i := range st.Peers {
		if st.Peers[i].State == "Established" {
			n++
		}
	}
	return n
}

func formatRoutes(st *Status) []string {
	var parts []string
	for _, owner := range []string{"workload", "block", "tunnel", "bgp"} {
		if n, ok := st.Routes.ByOwner[owner]; ok {
			parts = append(parts, fmt.Sprintf("%d %s", n, owner))
		}
	}
	return row("%s", strings.Join(parts, ", "))
}

func routesCell(st *Status) []string {
	total := 0
	for _, n := range st.Routes.ByOwner {
		total += n
	}
	return row("%d", total)
}
