package connectivity

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// Report is the result of a test.
type Report struct {
	Passed   bool      `json:"passed"`
	Nodes    int       `json:"nodes"` // the number of selected nodes
	Checks   []Check   `json:"checks"`
	Failures []Failure `json:"failures,omitempty"`
	Warnings []Warning `json:"warnings,omitempty"` // of the agents; they do not fail the test
	Notes    []string  `json:"notes,omitempty"`    // limits of this run
}

// Kind is what a check sends.
type Kind string

// The kinds of checks. All send TCP and UDP, except FullMTU, which sends UDP.
const (
	PodToPod     Kind = "pod to pod"
	FullMTU      Kind = "pod to pod at full MTU"
	PodToService Kind = "pod to Service"
	NodeToPod    Kind = "node to pod"
)

// Result is the outcome of a check.
type Result string

// The results. A check is skipped if it depends on a check that failed.
const (
	Passed  Result = "passed"
	Failed  Result = "failed"
	Skipped Result = "skipped"
)

// Check is one tested path.
type Check struct {
	Kind   Kind   `json:"kind"`
	Family Family `json:"family"`
	From   string `json:"from"`         // a node
	To     string `json:"to,omitempty"` // a node; empty for a Service
	Result Result `json:"result"`
	// MTU is the sender's MTU and Largest the largest packet that passed, in bytes. They are set for FullMTU.
	MTU     int `json:"mtu,omitempty"`
	Largest int `json:"largest,omitempty"`
}

// Verdict classifies a failure.
type Verdict string

// The verdicts.
const (
	NoAgent          Verdict = "no agent"
	NoAddress        Verdict = "no address"
	PodNotStarted    Verdict = "pod not started"
	NoRoute          Verdict = "no route"
	RouterLacksRoute Verdict = "router lacks pod routes"
	PathMTU          Verdict = "path MTU"
	Tunnel           Verdict = "tunnel blocked"
	Firewall         Verdict = "host firewall"
	Policy           Verdict = "denied by policy"
	NoServiceProxy   Verdict = "no service proxy"
	Lost             Verdict = "packets lost"
	NotTested        Verdict = "not tested"
)

// Failure is one cause, with the nodes that have it and the checks that it fails.
type Failure struct {
	Verdict Verdict  `json:"verdict"`
	Nodes   []string `json:"nodes"` // sorted
	Cause   string   `json:"cause"`
	Remedy  string   `json:"remedy"`
	Checks  []Check  `json:"checks,omitempty"`
}

// Warning is a fault that agents report.
type Warning struct {
	Nodes []string `json:"nodes"` // sorted
	Text  string   `json:"text"`
}

// fail adds a failure, or extends the one with the same cause, whose remedy then stands for all. c is optional.
func (r *Report) fail(d diagnosis, c *Check) {
	d.cause = withoutNode(d.cause, d.node)
	i := slices.IndexFunc(r.Failures, func(f Failure) bool { return f.Verdict == d.verdict && f.Cause == d.cause })
	if i < 0 {
		i, r.Failures = len(r.Failures), append(r.Failures, Failure{Verdict: d.verdict, Cause: d.cause, Remedy: d.remedy})
	}
	f := &r.Failures[i]
	if f.Nodes = insert(f.Nodes, d.node); c != nil {
		f.Checks = append(f.Checks, *c)
	}
}

// withoutNode removes the node's name from an IPAM error, so that the texts of several nodes are equal.
func withoutNode(text, node string) string {
	return strings.ReplaceAll(text, " on node "+node+":", ":")
}

func (r *Report) warn(node, text string) {
	text = withoutNode(text, node)
	i := slices.IndexFunc(r.Warnings, func(w Warning) bool { return w.Text == text })
	if i < 0 {
		i, r.Warnings = len(r.Warnings), append(r.Warnings, Warning{Text: text})
	}
	r.Warnings[i].Nodes = insert(r.Warnings[i].Nodes, node)
}

// insert adds a name to a sorted set.
func insert(names []string, name string) []string {
	if i, found := slices.BinarySearch(names, name); !found {
		return slices.Insert(names, i, name)
	}
	return names
}

// maxPrinted is the most failures, and the most warnings, in the text.
const maxPrinted = 12

var oneLine = strings.NewReplacer("\n", " ", "\t", " ").Replace

// Print writes the report as text with tab-separated columns.
func (r *Report) Print(w io.Writer) {
	r.printChecks(w)
	for _, f := range r.Failures[:min(len(r.Failures), maxPrinted)] {
		fmt.Fprintf(w, "\nFAILED\t%s: %s\nCause\t%s\nRemedy\t%s\n", f.Verdict, firstFew(f.Nodes), oneLine(f.Cause), oneLine(f.Remedy))
		var paths []string
		for _, c := range f.Checks {
			paths = insert(paths, fmt.Sprintf("%s > %s (%s)", c.From, cmp.Or(c.To, "Service"), c.Family))
		}
		if len(paths) > 0 {
			fmt.Fprintf(w, "Paths\t%s\n", firstFew(paths))
		}
	}
	omitted := max(0, len(r.Failures)-maxPrinted) + max(0, len(r.Warnings)-maxPrinted)
	if len(r.Warnings)+len(r.Notes)+omitted > 0 {
		fmt.Fprintln(w)
	}
	for _, x := range r.Warnings[:min(len(r.Warnings), maxPrinted)] {
		fmt.Fprintf(w, "Warning\t%s: %s\n", firstFew(x.Nodes), oneLine(x.Text))
	}
	for _, text := range r.Notes {
		fmt.Fprintf(w, "Note\t%s\n", oneLine(text))
	}
	if omitted > 0 {
		fmt.Fprintf(w, "Note\t--json shows %s\n", plural.Count(omitted, "more entry", "more entries"))
	}
	if r.Passed {
		fmt.Fprintf(w, "\nAll %d checks on %s passed.\n", len(r.Checks), plural.Count(r.Nodes, "node", "nodes"))
	}
}

func (r *Report) printChecks(w io.Writer) {
	if len(r.Checks) == 0 {
		return
	}
	fmt.Fprintln(w, "CHECK\tIPv4\tIPv6")
	for _, kind := range []Kind{PodToPod, FullMTU, PodToService, NodeToPod} {
		fmt.Fprint(w, kind)
		for _, f := range []Family{IPv4, IPv6} {
			counts := map[Result]int{}
			for _, c := range r.Checks {
				if c.Kind == kind && c.Family == f {
					counts[c.Result]++
				}
			}
			var parts []string
			for _, result := range []Result{Failed, Passed, Skipped} {
				if counts[result] > 0 {
					parts = append(parts, fmt.Sprintf("%d %s", counts[result], result))
				}
			}
			fmt.Fprint(w, "\t", cmp.Or(strings.Join(parts, ", "), "-"))
		}
		fmt.Fprintln(w)
	}
}

func firstFew(names []string) string { return plural.List(names, 4) }
