package egress

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// Print writes the report as tables with tab-separated cells.
func (r *Report) Print(w io.Writer) {
	switch {
	case len(r.Addresses) > 0:
		row(w, "ADDRESS", "GATEWAY", "ACTIVE", "STANDBY", "CLIENTS", "NOTE")
	case r.Enabled > 0:
		fmt.Fprintln(w, "No egress address is held or used.")
	}
	for _, a := range r.Addresses {
		pods := make([]string, len(a.Clients))
		for i, c := range a.Clients {
			pods[i] = c.Pod
		}
		row(w, a.Address.String(), a.Gateway, a.Active, strings.Join(a.Standby, ", "), firstFew(pods), strings.Join(a.Faults, "; "))
	}
	if r.Enabled == 0 && len(r.Disabled) > 0 {
		fmt.Fprintln(w, "Egress addresses are disabled: set egressIPSupport in the FelixConfiguration default.")
	}
	findings := r.findings()
	if len(findings) > 0 {
		fmt.Fprintln(w)
	}
	for _, cells := range findings {
		row(w, cells[:]...)
	}
}

// findings returns the rows below the table of addresses: a label, the subject and the reason.
func (r *Report) findings() (rows [][3]string) {
	blocked, silent := map[string][]string{}, map[string][]string{}
	for _, b := range r.Blocked {
		why := fmt.Sprintf("to %s: %s", b.To, b.Reason)
		blocked[why] = append(blocked[why], b.Pod)
	}
	for _, u := range r.Silent {
		silent[u.Why] = append(silent[u.Why], u.Node)
	}
	addGroups := func(label string, groups map[string][]string) {
		for _, why := range slices.Sorted(maps.Keys(groups)) {
			rows = append(rows, [3]string{label, firstFew(groups[why]), why})
		}
	}
	addGroups("Blocked", blocked)
	for _, g := range r.Gateways {
		rows = append(rows, [3]string{"Gateway not ready", g.Name, g.Reason})
	}
	for _, p := range r.Problems {
		rows = append(rows, [3]string{"Problem", p.Object.String(), strings.TrimPrefix(p.Field+": "+p.Message, ": ")})
	}
	for _, reason := range slices.Sorted(maps.Keys(r.Dropped)) {
		rows = append(rows, [3]string{"Dropped", plural.Count(r.Dropped[reason], "packet", "packets"), reason})
	}
	if r.Enabled > 0 && len(r.Disabled) > 0 {
		rows = append(rows, [3]string{"Disabled", firstFew(r.Disabled), "pods there use no egress address; check the agents' version and egressIPSupport"})
	}
	if r.Incomplete != "" {
		rows = append(rows, [3]string{"Gateways not read", "", r.Incomplete})
	}
	addGroups("No answer", silent)
	return rows
}

// row writes one line. An empty cell is "-".
func row(w io.Writer, cells ...string) {
	for i, text := range cells {
		cells[i] = cmp.Or(strings.Join(strings.Fields(text), " "), "-")
	}
	fmt.Fprintln(w, strings.Join(cells, "\t"))
}

func firstFew(names []string) string { return plural.List(names, 3) }
