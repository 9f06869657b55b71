package main

import (
	"fmt"
	"slices"
	"strings"
)

// short removes from the names of rows what the page's text explains.
var short = strings.NewReplacer(
	"pod to pod, ", "", "TCP, ", "", "processor time of one packet", "one packet", "VXLAN without checksum offload", "VXLAN, offload off",
	"CNI ", "", ", until the last is done", "", "kernel's default ", "", "99th percentile of ", "p99 of ", "ptp + host-local", "ptp",
	" × 20 endpoints", "",
)

// tables returns the results as docs/reference/benchmarks.md shows them. Comparisons are grouped by their other side, and the
// policy backends share rows.
func (r *Report) tables() string {
	var used []string // backends that have results
	for _, k := range backends {
		named := func(name string) bool { _, of := cutBackend(name); return of == k.name }
		if slices.ContainsFunc(r.Comparisons, func(c Comparison) bool { return named(c.Name) }) ||
			slices.ContainsFunc(r.Figures, func(f Figure) bool { return named(f.Name) }) {
			used = append(used, k.name)
		}
	}
	compared := newTable("measure", "Causeway", "other side", "ratio (95 % interval)")
	single := newTable("measure", "value")
	byBackend := newTable(append([]string{"measure"}, used...)...)
	for _, f := range r.Figures {
		value := strings.TrimSpace(number(f.Value) + " " + f.Unit)
		if f.Value < 0 { // a difference of two measurements that is below their noise
			value = "not measurable"
		}
		if name, backend := cutBackend(short.Replace(f.Name)); backend != "" {
			byBackend.row("", name)[1+slices.Index(used, backend)] = value
		} else {
			single.add("", name, value)
		}
	}
	for _, c := range r.Comparisons {
		value := number(c.MedianCauseway) + " " + c.Unit
		ratio := fmt.Sprintf("**%s** (%s–%s)", number(c.Ratio), number(c.RatioLow), number(c.RatioHigh))
		if name, backend := cutBackend(short.Replace(c.Name)); backend != "" {
			byBackend.row(c.Versus, name)[1+slices.Index(used, backend)] = value + ", " + ratio
		} else {
			compared.add(c.Versus, name, value, number(c.MedianPeer), ratio)
		}
	}
	text := compared.String() + single.String() + byBackend.String()
	if len(r.PolicyChanges) == 0 {
		return text
	}
	changes := newTable("time until a change applies", "median, ms", "p99, ms", "median, relative to 1,000 pods")
	changes.groupFormat = "*%s*"
	for _, c := range r.PolicyChanges {
		changes.add(c.Backend, c.Change, number(c.P50), number(c.P99), number(c.GrowthTime))
	}
	return text + changes.String()
}

// cutBackend removes the name of a policy backend from the name of a row. backend is empty if the row names none.
func cutBackend(name string) (rest, backend string) {
	for _, k := range backends {
		if rest, ok := strings.CutPrefix(name, k.name+", "); ok {
			return rest, k.name
		}
		if before, after, ok := strings.Cut(name, ", "+k.name); ok {
			return before + after, k.name
		}
	}
	return name, ""
}

// table is a Markdown table whose rows are in groups. Groups and rows keep the order of their first use.
type table struct {
	header      []string
	groupFormat string // of the row that starts a group; the group "" has no such row
	groups      []string
	rows        map[string][][]string
}

func newTable(header ...string) *table {
	return &table{header: header, groupFormat: "*against %s*", rows: map[string][][]string{}}
}

// add appends a row to a group.
func (t *table) add(group string, cells ...string) {
	if t.rows[group] == nil {
		t.groups = append(t.groups, group)
	}
	t.rows[group] = append(t.rows[group], cells)
}

// row returns the cells of the group's row with that name, and adds an empty row if there is none.
func (t *table) row(group, name string) []string {
	for _, cells := range t.rows[group] {
		if cells[0] == name {
			return cells
		}
	}
	cells := make([]string, len(t.header))
	cells[0] = name
	t.add(group, cells...)
	return cells
}

func (t *table) String() string {
	if len(t.groups) == 0 {
		return ""
	}
	var b strings.Builder
	line := func(cells ...string) { b.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	line(t.header...)
	b.WriteString("|---|" + strings.Repeat("--:|", len(t.header)-1) + "\n")
	for _, group := range t.groups {
		if group != "" {
			line(fmt.Sprintf(t.groupFormat, group))
		}
		for _, cells := range t.rows[group] {
			line(cells...)
		}
	}
	return b.String() + "\n"
}
