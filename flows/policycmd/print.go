package policycmd

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/analysis"
	"github.com/causeway-net/causeway/flows/query"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// maxListed limits the names in one line of text. JSON has all of them.
const maxListed = 10

func show[T any](to io.Writer, asJSON bool, result T, text func(io.Writer, T)) error {
	if asJSON {
		encoder := json.NewEncoder(to)
		encoder.SetIndent("", "  ")
		encoder.SetEscapeHTML(false)
		return encoder.Encode(result)
	}
	var out bytes.Buffer
	w := tabwriter.NewWriter(&out, 0, 8, 2, ' ', 0)
	text(w, result)
	w.Flush()
	_, err := out.WriteTo(to)
	return err
}

// row prints one line of a table.
func row(w io.Writer, cells ...any) {
	texts := make([]string, len(cells))
	for i, cell := range cells {
		texts[i] = query.Printable(fmt.Sprint(cell))
	}
	fmt.Fprintln(w, strings.Join(texts, "\t"))
}

func stamp(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(time.RFC3339)
}

func printCoverage(w io.Writer, c *analysis.Coverage) {
	fmt.Fprintf(w, "Based on %s of %s, from %s to %s.\n", plural.Count(c.Records, "record", "records"), plural.Count(c.Nodes, "node", "nodes"), stamp(c.Since), stamp(c.Until))
	query.PrintGaps(w, c.Gaps)
	for _, text := range c.Warnings {
		row(w, "Warning: "+text)
	}
}

func endText(e flows.End) string {
	if e.Type == flows.Workload || e.Type == flows.Node || len(e.Addresses) == 0 {
		return e.Title()
	}
	var addresses []string
	for _, a := range e.Addresses {
		addresses = append(addresses, a.String())
	}
	if e.More {
		return fmt.Sprintf("%s (%s and others)", e.Title(), addresses[0])
	}
	return fmt.Sprintf("%s (%s)", e.Title(), plural.List(addresses, 2))
}

func printFindings(w io.Writer, title string, findings []analysis.Finding) {
	if len(findings) == 0 {
		return
	}
	row(w, title+":")
	row(w, "SOURCE", "DESTINATION", "PORT", "CONNECTIONS", "LAST", "REASON")
	for _, f := range findings {
		reason := f.Decision.String()
		if f.Doubt != "" {
			reason = f.Doubt.Text()
		}
		if f.Expired {
			reason += "; the DNS name had expired (see dnsExtraTTL)"
		}
		connections := fmt.Sprint(f.Connections)
		if f.Failed {
			connections += " failed"
		}
		if len(f.Ranges) > 0 {
			var ranges []string
			for _, r := range f.Ranges {
				ranges = append(ranges, r.String())
			}
			reason += "; the other addresses are in " + plural.List(ranges, 3)
		}
		row(w, endText(f.Source), endText(f.Dest), f.Port, connections, stamp(f.Last), reason)
	}
	row(w)
}

func printOutcome(w io.Writer, o *analysis.Outcome) {
	quiet := map[string]int{}
	for _, e := range o.Edits {
		if e.Action == analysis.Unchanged || e.Action == analysis.Ignored {
			quiet[e.Action]++
			continue
		}
		text := e.Object.String() + " " + e.Action
		if e.Staged {
			text += " by its staged policy"
		}
		row(w, text)
	}
	if n := quiet[analysis.Unchanged]; n > 0 {
		row(w, plural.Count(n, "object is", "objects are")+" unchanged")
	}
	if n := quiet[analysis.Ignored]; n > 0 {
		row(w, plural.Count(n, "object does", "objects do")+" not affect traffic")
	}
	row(w)
	printFindings(w, "Newly denied", o.Denied)
	printFindings(w, "Newly allowed", o.Allowed)
	printFindings(w, "Uncertain", o.Uncertain)
	fmt.Fprintf(w, "Flows: %d newly denied, %d newly allowed, %d uncertain.\n", len(o.Denied), len(o.Allowed), len(o.Uncertain))
	printCoverage(w, &o.Coverage)
	for _, text := range o.Missing {
		row(w, "Missing: "+text)
	}
}

func printPolicies(w io.Writer, s *analysis.Suggestion) {
	for _, text := range s.Warnings {
		row(w, "# Warning: "+text)
	}
	fmt.Fprintf(w, "%s", analysis.YAML(s.Policies...))
}

func printReview(w io.Writer, s *analysis.Suggestion) {
	printFindings(w, "Denied in spite of these policies", s.Broken)
	printFindings(w, "Denied now, and allowed by these policies", s.Opened)
	printCoverage(w, &s.Coverage)
	for _, reason := range slices.Sorted(maps.Keys(s.Omitted)) {
		row(w, fmt.Sprintf("No rule (%s): %s", reason, plural.List(s.Omitted[reason], maxListed)))
	}
	if len(s.Broken) == 0 && len(s.Policies) > 0 {
		row(w, "Previewed with a default-deny: no flow that has a rule is newly denied.")
	}
}

func printUsage(w io.Writer, u *analysis.Usage) {
	if len(u.Unused) > 0 {
		row(w, "POLICY", "RULE", "ACTION", "NOTE")
		for _, r := range u.Unused {
			note := "-"
			if len(r.Notes) > 0 {
				note = strings.Join(r.Notes, "; ")
			}
			row(w, r.Policy, fmt.Sprint(r.Direction, " ", r.Rule), r.Action, note)
		}
		row(w)
	}
	fmt.Fprintf(w, "%d of %s matched no record.\n", len(u.Unused), plural.Count(u.Rules, "rule", "rules"))
	printCoverage(w, &u.Coverage)
}
