package main

import (
	"encoding/json"
	"fmt"
	"os"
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

// heading names the commit, the machine and the parts that failed.
func (r *Report) heading() string {
	m := r.Machine
	text := fmt.Sprintf("Measured on commit %s: %s, %d cores, %s, %s, Linux %s, %s.",
		r.Commit, m.CPU, m.Cores, m.Memory, m.Disk, m.Kernel, m.Go)
	if len(r.Failed) > 0 {
		text += " Incomplete, because of an error: " + strings.Join(r.Failed, ", ") + "."
	}
	return text + "\n\n"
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
