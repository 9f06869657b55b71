package campaign

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab"
)

// This file has the oracle for all features: while a probe fails or leaks, `causewayctl problems` must not stay empty
// for maxSilence. Excuses do not apply.

const maxSilence = 10 * time.Second

// problemReport is the output of `causewayctl problems` for one node at one moment.
type problemReport struct {
	at    time.Time
	lines []string
}

// problemsOf returns the lines of `causewayctl problems` for the result of a status query. The command has the line
// "No answer" for a node whose agent does not listen. It waits longer for a slow agent than the query does, so a
// timeout is no report.
func problemsOf(st status.Status, err error) []string {
	if errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist) {
		return []string{"No answer"}
	}
	lines := slices.Clone(st.Warnings)
	for _, p := range st.Problems {
		lines = append(lines, p.String())
	}
	return lines
}

// latestProblems returns the lines of the last query.
func (h *health) latestProblems() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.reports) == 0 {
		return nil
	}
	return h.reports[len(h.reports)-1].lines
}

// takeReports removes and returns the reports before a time. The last report always stays.
func (h *health) takeReports(before time.Time) []problemReport {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, _ := slices.BinarySearchFunc(h.reports, before, func(r problemReport, t time.Time) int { return r.at.Compare(t) })
	taken := h.reports[:n]
	h.reports = h.reports[min(n, max(0, len(h.reports)-1)):]
	return taken
}

// noteStandingProblems records and prints the lines that `problems` has while all probes work. A surrounding may cause
// such a line, and it would otherwise hide every silent outage. The lines replace those of the last call.
func (b *testbed) noteStandingProblems() {
	before := b.standing
	b.standing = map[string]bool{}
	for _, h := range b.hosts {
		for _, line := range h.health.latestProblems() {
			if !before[line] && !b.standing[line] {
				fmt.Fprintf(b.Out, "without an outage %s reports: %s\n", h, line)
			}
			b.standing[line] = true
		}
	}
}

// describeProblems returns the current lines of `problems` as an error, for the message of another failure.
func (b *testbed) describeProblems() error {
	var text strings.Builder
	for _, h := range b.hosts {
		for _, line := range h.health.latestProblems() {
			fmt.Fprintf(&text, "\n    %s: %s", h, line)
		}
	}
	return fmt.Errorf("problems:%s", choose(text.Len() == 0, " none", text.String()))
}

// outage is a period in which the packets of a probe were lost, or passed against the policy.
type outage struct {
	probe      *probe
	begin, end time.Time
}

// outages returns the outages among packets, which are in the order of sending. A right result does not end an outage at
// once: if one of two equal paths fails, half of the new connections work. It ends when so many more right than wrong
// results have followed.
func outages(packets []packet, switches []event) (all []*outage) {
	const recovery = 8
	open, credit := map[*probe]*outage{}, map[*probe]int{}
	for _, p := range packets {
		o := open[p.probe]
		if !p.wrong(allowed(p, switches)) {
			if credit[p.probe]++; credit[p.probe] >= recovery {
				delete(open, p.probe)
			}
			continue
		}
		if o == nil {
			o = &outage{probe: p.probe, begin: p.Sent}
			open[p.probe], credit[p.probe], all = o, 0, append(all, o)
		}
		o.end, credit[p.probe] = p.Sent, max(0, credit[p.probe]-1)
	}
	return all
}

// silence returns the longest part of the outage without a report. reported is sorted.
func (o *outage) silence(reported []time.Time) outage {
	longest, begin := outage{o.probe, o.begin, o.begin}, o.begin
	from, _ := slices.BinarySearchFunc(reported, o.begin, time.Time.Compare)
	to, _ := slices.BinarySearchFunc(reported, o.end, time.Time.Compare)
	for _, end := range append(reported[from:to:to], o.end) {
		if end.Sub(begin) > longest.length() {
			longest.begin, longest.end = begin, end
		}
		begin = end
	}
	return longest
}

func (o *outage) length() time.Duration { return o.end.Sub(o.begin) }

// checkSilence fails if no node has had a new line in `problems` for maxSilence of an outage. end is the end of the round.
func (b *testbed) checkSilence(all []*outage, end time.Time, totals *Totals) error {
	standingBefore := b.standing
	if !slices.ContainsFunc(all, func(o *outage) bool { return end.Sub(o.end) < lab.Slow(5*probeInterval) }) {
		b.noteStandingProblems()
	}
	var reported []time.Time
	for _, h := range b.hosts {
		for _, r := range h.health.takeReports(end) {
			if slices.ContainsFunc(r.lines, func(line string) bool { return !standingBefore[line] && !b.standing[line] }) {
				reported = append(reported, r.at)
			}
		}
	}
	slices.SortFunc(reported, time.Time.Compare)
	var worst, longest outage
	count := 0
	for _, o := range all {
		s := o.silence(reported)
		if s.length() > worst.length() {
			worst = s
		}
		count += choose(s.length() >= lab.Slow(maxSilence), 1, 0)
		longest = choose(o.length() > longest.length(), *o, longest)
	}
	if totals.LongestOutage = longest.length(); longest.length() >= lab.Slow(maxSilence) {
		fmt.Fprintf(b.Out, "the longest outage was from %s to %s: %s\n", longest.begin.Format(clock), longest.end.Format(clock), longest.probe)
	}
	if totals.LongestSilence = worst.length(); count == 0 {
		return nil
	}
	return fmt.Errorf("%d SILENT OUTAGES; the longest: `problems` had nothing new from %s to %s, while this probe failed: %s",
		count, worst.begin.Format(clock), worst.end.Format(clock), worst.probe)
}
