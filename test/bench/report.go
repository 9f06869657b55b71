package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Report is all that a run found.
type Report struct {
	Date    string  `json:"date"` // UTC
	Command string  `json:"command"`
	Commit  string  `json:"commit"`
	Size    string  `json:"size"`  // full or short
	Pairs   int     `json:"pairs"` // of each comparison
	Took    string  `json:"took"`
	Machine Machine `json:"machine"`
	// Failed lists the parts that ended with an error. Their rows are incomplete.
	Failed []string `json:"failed,omitempty"`

	Comparisons   []Comparison   `json:"comparisons"`
	PolicyChanges []PolicyChange `json:"policyChanges,omitempty"`
	Breakdowns    []Breakdown    `json:"breakdowns"`
	Figures       []Figure       `json:"figures"`
}

// Breakdown says where the time of a CNI ADD goes, in medians, ms.
type Breakdown struct {
	Families string  `json:"families"`
	Total    float64 `json:"total"` // as libcni's caller sees it
	// Floor is the same call with a plugin that does nothing: libcni, and the start and end
	// of a process.
	Floor float64 `json:"floor"`
	// Outside is Total without the agent's own work ("took"): Floor, the plugin's start, the
	// socket both ways.
	Outside float64 `json:"outside"`
	// Agent are the agent's own figures, by the name they have in its log; those other than
	// "took" are parts of it.
	Agent []Part `json:"agent"`
}

// Part is one step of a Breakdown.
type Part struct {
	Name string  `json:"name"`
	MS   float64 `json:"ms"`
}

// Marks in the document between which results stand.
const (
	beginMark    = "<!-- results: written by make bench -->"
	flowsMark    = "<!-- results of flow records: written by make bench -->"
	dnsMark      = "<!-- results of DNS names: written by make bench -->"
	balancerMark = "<!-- results of the balancer: written by make bench -->"
	linksMark    = "<!-- results of link probes: written by make bench -->"
	ebpfMark     = "<!-- results of the eBPF path: written by make bench -->"
	endMark      = "<!-- end of results -->"
)

// sections has the sorted parts that have their own section of the page, by its mark.
var sections = map[string][]string{flowsMark: {"flows", "preview"}, dnsMark: {"dns"}, balancerMark: {"balancer"}, linksMark: {"links"}, ebpfMark: {"ebpf"}}

// markOf returns the mark of the section with a part's results.
func markOf(part string) string {
	for mark, parts := range sections {
		if slices.Contains(parts, part) {
			return mark
		}
	}
	return beginMark
}

// heading names the commit, the machine and the parts that failed.
func (r *Report) heading() string {
	m := r.Machine
	text := fmt.Sprintf("`%s` on commit %s, %d pairs: %s, %d cores, %s, %s, Linux %s, %s.",
		r.Command, r.Commit, r.Pairs, m.CPU, m.Cores, m.Memory, m.Disk, m.Kernel, m.Go)
	if len(r.Failed) > 0 {
		text += " Incomplete, because of an error: " + strings.Join(r.Failed, ", ") + "."
	}
	return text + "\n\n"
}

// resume replaces r by the report at path, without the results of the given parts.
func (r *Report) resume(path string, parts []string) error {
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var old Report
	if err := json.Unmarshal(data, &old); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	// The earlier run wrote the page, which makes the tree dirty.
	if strings.TrimSuffix(old.Commit, "-dirty") != strings.TrimSuffix(r.Commit, "-dirty") {
		return fmt.Errorf("%s has the results of commit %s, not of %s; run all parts", path, old.Commit, r.Commit)
	}
	again := func(part string) bool { return slices.Contains(parts, part) }
	old.Failed = slices.DeleteFunc(old.Failed, again)
	old.Comparisons = slices.DeleteFunc(old.Comparisons, func(c Comparison) bool { return again(c.Part) })
	old.Figures = slices.DeleteFunc(old.Figures, func(f Figure) bool { return again(f.Part) })
	old.Breakdowns = nil
	if again("policy") {
		old.PolicyChanges = nil
	}
	*r = old
	return nil
}

// Markdown shows the report as tables.
func (r *Report) Markdown() string {
	var b strings.Builder
	b.WriteString(r.heading())
	if len(r.Comparisons) > 0 {
		b.WriteString("| measure | Causeway | compared with | its value | ratio | 95 % interval |\n|---|--:|---|--:|--:|---|\n")
		for _, c := range r.Comparisons {
			fmt.Fprintf(&b, "| %s | %s %s | %s | %s %s | **%s** | %s–%s |\n", c.Name, number(c.MedianCauseway), c.Unit, c.Versus,
				number(c.MedianPeer), c.Unit, number(c.Ratio), number(c.RatioLow), number(c.RatioHigh))
		}
		b.WriteByte('\n')
	}
	if len(r.PolicyChanges) > 0 {
		b.WriteString(changesTable(r.PolicyChanges))
	}
	if len(r.Breakdowns) > 0 {
		b.WriteString("Where the time of one ADD goes (medians, ms):\n\n| step |")
		for _, d := range r.Breakdowns {
			fmt.Fprintf(&b, " %s |", d.Families)
		}
		b.WriteString("\n|---|" + strings.Repeat("--:|", len(r.Breakdowns)) + "\n")
		row := func(name string, value func(Breakdown) float64) {
			fmt.Fprintf(&b, "| %s |", name)
			for _, d := range r.Breakdowns {
				fmt.Fprintf(&b, " %.2f |", value(d))
			}
			b.WriteByte('\n')
		}
		row("the whole call of libcni", func(d Breakdown) float64 { return d.Total })
		row("– of it outside the agent: libcni, start of the plugin, socket, answer", func(d Breakdown) float64 { return d.Outside })
		row("– – of it what libcni and a plugin that does nothing cost", func(d Breakdown) float64 { return d.Floor })
		for i, p := range r.Breakdowns[0].Agent {
			row(stepName(p.Name), func(d Breakdown) float64 {
				if i < len(d.Agent) {
					return d.Agent[i].MS
				}
				return 0
			})
		}
		b.WriteByte('\n')
	}
	if len(r.Figures) > 0 {
		b.WriteString("| measure | value |\n|---|--:|\n")
		for _, f := range r.Figures {
			fmt.Fprintf(&b, "| %s | %s |\n", f.Name, strings.TrimSpace(number(f.Value)+" "+f.Unit))
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// stepName tells what a duration in the agent's log is.
func stepName(name string) string {
	if name == "took" {
		return "– of it the agent (`took`)"
	}
	return "– – of it `" + name + "`"
}

// details are parts of the names of rows that the terminal and the JSON show, but the page omits.
var details = []string{
	"10,000 routes", "first to the last", "start of causeway-cni", "DELs at once", "pods with 100 policies",
	"of it ", "until then", "largest resident set of the agent", "arrived in a second", "one source",
}

func isDetail(name string) bool {
	return slices.ContainsFunc(details, func(part string) bool { return strings.Contains(name, part) })
}

// summary returns the part of the report that goes into the page: one figure for each measurement.
func (r *Report) summary() *Report {
	s := *r
	s.Breakdowns = nil
	s.Comparisons = slices.DeleteFunc(slices.Clone(r.Comparisons), func(c Comparison) bool {
		return isDetail(c.Name) || c.Versus == natOutgoingIn+equalLab
	})
	s.Figures = slices.DeleteFunc(slices.Clone(r.Figures), func(f Figure) bool { return isDetail(f.Name) })
	s.PolicyChanges = slices.DeleteFunc(slices.Clone(r.PolicyChanges), func(c PolicyChange) bool { return c.GrowthTime == 0 })
	return &s
}

// number shows about three digits that count.
func number(x float64) string {
	switch {
	case x < 0:
		return "-" + number(-x)
	case x == 0:
		return "0"
	case x >= 100:
		return strconv.FormatFloat(x, 'f', 0, 64)
	case x >= 10:
		return strconv.FormatFloat(x, 'f', 1, 64)
	case x < 0.1:
		return strconv.FormatFloat(x, 'f', 4, 64)
	}
	return strconv.FormatFloat(x, 'f', 2, 64)
}

// writeJSON writes the report to a file, or to standard output.
func (r *Report) writeJSON(path string) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	b = append(b, '\n')
	if path == "" {
		_, err = os.Stdout.Write(b)
		return err
	}
	return os.WriteFile(path, b, 0o644)
}

// writeDocs puts the tables between the marks of a document.
func (r *Report) writeDocs(path string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	text := string(old)
	for _, mark := range []string{beginMark, flowsMark, dnsMark, balancerMark, linksMark, ebpfMark} {
		s := r.summary()
		elsewhere := func(part string) bool { return markOf(part) != mark }
		s.Failed = slices.DeleteFunc(slices.Clone(s.Failed), elsewhere)
		s.Comparisons = slices.DeleteFunc(s.Comparisons, func(c Comparison) bool { return elsewhere(c.Part) })
		s.Figures = slices.DeleteFunc(s.Figures, func(f Figure) bool { return elsewhere(f.Part) })
		if elsewhere("policy") {
			s.PolicyChanges = nil
		}
		if len(s.Failed)+len(s.Comparisons)+len(s.Figures)+len(s.PolicyChanges) == 0 {
			continue
		}
		if text, err = between(text, mark, s.page()); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

// between replaces what stands between the marks of a document.
func between(document, beginMark, results string) (string, error) {
	head, rest, ok := strings.Cut(document, beginMark)
	_, tail, ok2 := strings.Cut(rest, endMark)
	if !ok || !ok2 {
		return "", fmt.Errorf("want the lines %q and %q, in this order", beginMark, endMark)
	}
	return head + beginMark + "\n\n" + results + endMark + tail, nil
}
