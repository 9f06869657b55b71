package lossy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/status"
)

// grade is the agreement of a report with an injected fault. A report is wrong if it is unrelated to all faults.
type grade int

const (
	unrelated grade = iota
	ambiguous       // the fault is one of several listed causes
	inexact         // the right place, but a direction or the hops are missing, or rate, size or family are implausible
	exact
)

func (g grade) String() string { return [...]string{"missed", "ambiguous", "inexact", "exact"}[g] }

func (f Fault) grade(report status.LinkFault) grade {
	g := f.gradeCause(report.LinkCause)
	for _, c := range report.Alternatives {
		g = min(ambiguous, max(g, f.gradeCause(c)))
	}
	if !f.plausible(report) {
		return min(g, inexact)
	}
	return g
}

func (f Fault) gradeCause(c status.LinkCause) grade {
	switch {
	case c.Direction == f.Direction:
		return f.gradePlace(c)
	case f.Direction == both:
		return min(inexact, f.gradePlace(c))
	default:
		return unrelated
	}
}

func (f Fault) gradePlace(c status.LinkCause) grade {
	is := func(kind, place string) bool { return c.Kind == kind && c.Place == place }
	d := f.Device
	port := d.Ports[f.Port]
	switch {
	case f.Kind == Uplink && is(status.CauseUplink, d.Name+"/"+port.Name) && c.Router == port.Peer.Device.IPv4:
		return exact
	case f.Kind == Uplink && c.Kind == status.CauseUplink && c.Node == d.Name && c.Interface == "" && c.Router == port.Peer.Device.IPv4:
		return inexact
	case f.Kind == Node && is(status.CauseNode, d.Name), f.Kind == ToR && is(status.CauseRouter, d.IPv4.String()):
		return exact
	case f.Kind == Trunk && is(status.CausePath, d.IPv4.String()):
		return gradeHops(c.Hops, port.Peer.Device)
	case f.Kind == Spine && is(status.CauseRouter, "fabric"):
		return gradeHops(c.Hops, d)
	case f.Kind == Spine && is(status.CausePath, "fabric"):
		return min(inexact, gradeHops(c.Hops, d))
	default:
		return unrelated
	}
}

func gradeHops(hops []netip.Addr, spine *Device) grade {
	switch {
	case len(hops) == 0:
		return inexact
	case slices.ContainsFunc(hops, func(a netip.Addr) bool { return !spine.Owns(a) }):
		return unrelated
	default:
		return exact
	}
}

// plausible accepts a rate within a factor of 2.5, because a diagnosis can rest on ten lost probes.
func (f Fault) plausible(report status.LinkFault) bool {
	const factor, mtu = 2.5, 1500
	ratio := report.Loss * 100 / float64(f.Percent)
	if ratio < 1/factor || ratio > factor || report.Family != "" {
		return false
	}
	if f.Above == 0 {
		return !report.LargeOnly && report.MinSize > 0 && report.MinSize < mtu
	}
	return report.LargeOnly && report.MinSize > f.Above && report.MinSize <= mtu
}

// result is the first report with the best grade for a fault.
type result struct {
	Fault
	best   grade
	after  time.Duration
	report status.LinkFault
}

// trial collects the reports about faults that are injected together.
type trial struct {
	began, cleared time.Time
	results        []*result
	wrong          map[string]bool
	errorf         func(string, ...any)
}

func newTrial(faults []Fault, errorf func(string, ...any)) *trial {
	tr := &trial{began: time.Now(), wrong: map[string]bool{}, errorf: errorf}
	for _, f := range faults {
		tr.results = append(tr.results, &result{Fault: f})
	}
	return tr
}

func (tr *trial) observe(s statuses) {
	for node, l := range s {
		for _, report := range l.Faults {
			if !tr.credit(report) {
				tr.fail(fmt.Sprint(node, " reports ", report.Kind, " ", report.Place, " ", report.Direction), s)
			}
		}
		dead := func(r *result) bool { return r.Percent == 100 && r.Above == 0 }
		if len(l.DeadPaths) > 0 && !slices.ContainsFunc(tr.results, dead) {
			tr.fail(node+" reports dead paths", s)
		}
	}
}

// credit records a report, and returns false if it is wrong. A report after the end of the loss improves no result.
func (tr *trial) credit(report status.LinkFault) (related bool) {
	for _, r := range tr.results {
		g := r.grade(report)
		related = related || g != unrelated
		if g > r.best && tr.cleared.IsZero() {
			*r = result{r.Fault, g, time.Since(tr.began), report}
		}
	}
	return related
}

func (tr *trial) fail(report string, s statuses) {
	if !tr.wrong[report] {
		tr.errorf("WRONG after %.0f s (cleared: %t): %s; injected: %s%s", time.Since(tr.began).Seconds(), !tr.cleared.IsZero(), report, tr, s)
	}
	tr.wrong[report] = true
}

func (tr *trial) named() bool {
	return !slices.ContainsFunc(tr.results, func(r *result) bool { return r.best != exact })
}

func (tr *trial) String() string {
	var parts []string
	for _, r := range tr.results {
		text := fmt.Sprintf("%s: %s", r.Fault, r.best)
		if r.best != unrelated {
			text += fmt.Sprintf(" after %.0f s, as %.1f %% from %d bytes", r.after.Seconds(), 100*r.report.Loss, r.report.MinSize)
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " AND ")
}

func TestGrades(t *testing.T) {
	type report = status.LinkFault
	fault := Fault{Kind: Trunk, Device: ToRs[0], Port: 1, Direction: out, Percent: 4}
	right := status.LinkCause{Kind: status.CausePath, Place: "10.0.1.1", Direction: out, Hops: []netip.Addr{address("10.1.2.1")}}
	for name, c := range map[string]struct {
		change func(*report)
		want   grade
	}{
		"right":           {func(*report) {}, exact},
		"no hops":         {func(r *report) { r.Hops = nil }, inexact},
		"low rate":        {func(r *report) { r.Loss = 0.01 }, inexact},
		"large packets":   {func(r *report) { r.LargeOnly = true }, inexact},
		"one family":      {func(r *report) { r.Family = "IPv6" }, inexact},
		"first of two":    {func(r *report) { r.Alternatives = []status.LinkCause{{}} }, ambiguous},
		"second of two":   {func(r *report) { r.Place, r.Alternatives = "fabric", []status.LinkCause{right} }, ambiguous},
		"both spines":     {func(r *report) { r.Hops = append(r.Hops, Spines[0].IPv6) }, unrelated},
		"both directions": {func(r *report) { r.Direction = both }, unrelated},
		"the ToR itself":  {func(r *report) { r.Kind = status.CauseRouter }, unrelated},
		"another ToR":     {func(r *report) { r.Place = "10.0.1.2" }, unrelated},
	} {
		r := report{LinkCause: right, Loss: 0.05, MinSize: 200}
		c.change(&r)
		if got := fault.grade(r); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
