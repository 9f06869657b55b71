package links

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const (
	// minProbes is the number of probes at which a loss of 1 % hits at least one, with a probability of 99 %.
	minProbes = 460
	// maxUnexplained is the share of an uplink's probes that may be lost in a test that passes.
	maxUnexplained = 0.002
	// maxPrinted limits each kind of entry in the text, and maxNames the nodes of one entry.
	maxPrinted = 12
	maxNames   = 4
)

// Report is the result of a test.
type Report struct {
	// Passed is set if all four lists below are empty.
	Passed    bool                      `json:"passed"`
	Faults    []status.ClusterLinkFault `json:"faults,omitempty"`
	DeadPaths Findings                  `json:"deadPaths,omitempty"`
	// Unexplained has the uplinks that lose probes, if no node has a diagnosis.
	Unexplained Findings `json:"unexplained,omitempty"`
	NotTested   Findings `json:"notTested,omitempty"`
	// Nodes has each node's counts, or null.
	Nodes map[string]*status.Links `json:"nodes"`

	testedNodes, testedUplinks int
	received                   status.ProbeCount
	singlePaths                bool
}

// Finding is a text with the nodes to which it applies.
type Finding struct {
	Nodes []string `json:"nodes"`
	Text  string   `json:"text"`
}

// Findings has each text once.
type Findings []Finding

func (all *Findings) add(node, text string) {
	i := slices.IndexFunc(*all, func(f Finding) bool { return f.Text == text })
	if i < 0 {
		i = len(*all)
		*all = append(*all, Finding{Text: text})
	}
	(*all)[i].Nodes = append((*all)[i].Nodes, node)
}

// newReport evaluates the samples. failures has the errors of the other nodes.
func newReport(samples map[string]sample, failures map[string]string) *Report {
	r := &Report{Nodes: map[string]*status.Links{}}
	faults := map[string][]status.LinkFault{}
	untested := map[string]string{}
	maps.Copy(untested, failures)
	for node, s := range samples {
		if s.Links != nil {
			faults[node] = s.Links.Faults
		}
		if why := s.whyUntested(); why != "" {
			untested[node] = why
		}
	}
	r.Faults = status.MergeLinkFaults(faults)
	for _, node := range slices.Sorted(maps.Keys(untested)) {
		r.Nodes[node] = samples[node].Links
		r.NotTested.add(node, untested[node])
	}
	for _, node := range slices.Sorted(maps.Keys(samples)) {
		if untested[node] == "" {
			r.addNode(node, samples[node].Links, untested)
		}
	}
	r.Passed = r.Err() == nil
	return r
}

// whyUntested returns "" if the sample is a whole measurement.
func (s sample) whyUntested() string {
	switch l := s.Links; {
	case l == nil:
		return "the probes ended early, because the agent restarted or another test stopped them; repeat the test"
	case l.Error != "":
		return l.Error
	case len(l.Peers)+len(l.Silent) == 0:
		return "there is no other node to probe"
	case len(l.Peers) == 0:
		return "no other node replies; they must run the test too, and the network must pass UDP port 7181"
	case len(l.Uplinks) == 0:
		return "no uplink was found"
	case s.Now.Sub(l.Started) < window:
		return "the probes restarted during the test; repeat it"
	}
	return ""
}

func (r *Report) addNode(node string, l *status.Links, untested map[string]string) {
	r.Nodes[node] = l
	r.testedNodes++
	r.singlePaths = r.singlePaths || l.SinglePaths
	for _, text := range l.DeadPaths {
		r.DeadPaths.add(node, text)
	}
	for _, peer := range l.Silent {
		if untested[peer] == "" { // otherwise the peer has its own entry
			r.NotTested.add(node, "the paths to "+peer+", which does not reply")
		}
	}
	for _, u := range l.Uplinks {
		r.received.Add(u.In.Probes, u.In.Lost)
		out := r.checkCoverage(node, u.Interface+" outgoing", u.Out)
		in := r.checkCoverage(node, u.Interface+" incoming", u.In)
		if out && in {
			r.testedUplinks++
		}
		if len(r.Faults) == 0 && max(u.Out.Loss(), u.In.Loss()) > maxUnexplained {
			r.Unexplained.add(node, u.Summary())
		}
	}
}

// checkCoverage reports whether one direction of an uplink had enough probes, and adds a finding if not.
func (r *Report) checkCoverage(node, direction string, c status.ProbeCount) bool {
	switch {
	case c.Probes == 0:
		r.NotTested.add(node, direction+": no probe took this path")
	case c.Probes < minProbes:
		r.NotTested.add(node, direction+": too few probes to find a loss of 1 %")
	}
	return c.Probes >= minProbes
}

// incompleteError is the result of a test that found no fault, but could not exclude one.
type incompleteError struct{}

func (incompleteError) Error() string {
	return "the test found no fault, but not all links were tested"
}

// ExitCode equals that of `policy preview` for missing evidence.
func (incompleteError) ExitCode() int { return 4 }

// Err returns nil if the test passed.
func (r *Report) Err() error {
	switch {
	case len(r.Faults) > 0:
		return errors.New("the test found " + plural.Count(len(r.Faults), "fault", "faults"))
	case len(r.DeadPaths) > 0:
		return errors.New("the test found paths that deliver no packet")
	case len(r.Unexplained) > 0:
		return errors.New("probes were lost, but no tested node has located the cause")
	case len(r.NotTested) > 0 || r.testedNodes == 0:
		return incompleteError{}
	}
	return nil
}

// Print writes the report as text with tab-separated columns.
func (r *Report) Print(w io.Writer) {
	var faults Findings
	for _, f := range r.Faults {
		faults = append(faults, Finding{f.ReportedBy, f.String()})
	}
	if !r.Passed {
		fmt.Fprintln(w, "RESULT\tNODES\tDETAIL")
		faults.print(w, "Packet loss")
		r.DeadPaths.print(w, "Dead path")
		r.Unexplained.print(w, "Unexplained loss")
		r.NotTested.print(w, "Not tested")
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "Tested %s on %d of %s. %d of %d incoming probes were lost.\n", plural.Count(r.testedUplinks, "uplink", "uplinks"),
		r.testedNodes, plural.Count(len(r.Nodes), "node", "nodes"), r.received.Lost, r.received.Probes)
	if r.singlePaths {
		fmt.Fprintln(w, "Not tested: other paths between the racks, if any. All probes between two nodes took one path. If there are more, make the routers hash ports.")
	}
	if r.Passed {
		fmt.Fprintln(w, "The test passed.")
	}
}

func (all *Findings) print(w io.Writer, label string) {
	for i, f := range *all {
		if i == maxPrinted {
			fmt.Fprintf(w, "%s\t-\t--json shows %d more\n", label, len(*all)-i)
			return
		}
		oneLine := strings.Join(strings.Fields(f.Text), " ")
		fmt.Fprintf(w, "%s\t%s\t%s\n", label, plural.List(f.Nodes, maxNames), oneLine)
	}
}
