package analysis

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Outcome is the effect of a change on the recorded flows.
type Outcome struct {
	Coverage
	Edits []Edit `json:"changes"`
	// Denied flows pass the present policies and not the changed ones. Allowed flows are the reverse.
	Denied  []Finding `json:"newlyDenied"`
	Allowed []Finding `json:"newlyAllowed"`
	// Uncertain flows meet changed rules, and their records lack a fact that the verdict may depend on.
	Uncertain []Finding `json:"uncertain"`
	// Missing describes the evidence without which a recorded flow may break although Denied lacks it.
	Missing []string `json:"missing"`
}

func (o *Outcome) lack(format string, args ...any) {
	o.Missing = append(o.Missing, fmt.Sprintf(format, args...))
}

// Incomplete reports whether the change may have effects that the outcome does not list.
func (o *Outcome) Incomplete() bool {
	return len(o.Gaps)+len(o.Warnings)+len(o.Uncertain)+len(o.Missing) > 0
}

// Broken returns the newly denied flows that may have worked.
func (o *Outcome) Broken() []Finding {
	return slices.DeleteFunc(slices.Clone(o.Denied), func(f Finding) bool { return f.Failed })
}

// Finding is a flow that a change concerns.
type Finding struct {
	// Source and Dest have only the concerned addresses, and no labels.
	Source flows.End  `json:"source"`
	Dest   flows.End  `json:"dest"`
	Port   flows.Port `json:"port"`
	// Ranges has the networks of the concerned addresses that the nodes did not keep.
	Ranges []netip.Prefix `json:"ranges,omitempty"`
	// Decision denies the flow after the change, or replaces the decision that denied it.
	Decision flows.Decision `json:"decision,omitzero"`
	Doubt    Doubt          `json:"doubt,omitempty"`
	// Connections counts whole records, also if only some of their addresses are concerned.
	Connections uint64    `json:"connections"`
	Last        time.Time `json:"last"`
	// Failed is set if every recorded attempt was denied, or ended without a TCP handshake.
	Failed bool `json:"failed,omitempty"`
	// Expired is set if a rule has the DNS name, but connections began after it had expired.
	Expired bool `json:"expired,omitempty"`
}

type findingKey struct {
	source, dest name
	port         flows.Port
	decision     flows.Decision
	doubt        Doubt
}

type tally struct {
	Finding
	counted *flows.Record // the last one
	started map[flows.Reporter]uint64
	// sent and arrived are set by attempts that may have worked, and dropped by a denial on the destination's node.
	sent, arrived, dropped bool
}

func (t *tally) count(r *flows.Record) {
	t.started[r.Reporter] += r.Started
	t.counted, t.Connections, t.Last = r, max(t.Connections, t.started[r.Reporter]), later(t.Last, r.Last)
	if refused := r.Port.Protocol == model.ProtocolTCP && !r.Answered && r.Completed >= max(r.Started, 1); !r.Denied && !refused {
		t.sent, t.arrived = true, t.arrived || r.Answered || r.Reporter == flows.Dst
	}
	t.dropped = t.dropped || r.Denied && r.Reporter == flows.Dst
	t.Failed = !t.sent || t.dropped && !t.arrived
}

const unknownNames = "the result is unknown for flows without recorded DNS names; " + recordNamesHint

// Preview evaluates the recorded flows under the present and the changed policies.
func Preview(report *flows.Report, c *Cluster, change Change) (*Outcome, error) {
	edited, err := c.edit(change)
	if err != nil {
		return nil, err
	}
	before := c.convert(slices.Concat(c.Objects, c.Applications))
	after := c.convert(slices.Collect(maps.Values(edited.objects)))
	after.editServices(edited)
	e, err := newEvaluator(report, c, before, after)
	if err != nil {
		return nil, err
	}
	for _, key := range slices.SortedFunc(maps.Keys(after.rejected), compareKeys) {
		if before.rejected[key] == nil || slices.ContainsFunc(edited.edits, func(x Edit) bool { return x.Object == key }) {
			err = errors.Join(err, fmt.Errorf("after the change: %w", after.rejected[key]))
		}
	}
	if err != nil {
		return nil, err
	}
	out := &Outcome{newCoverage(report, c, before), edited.edits, []Finding{}, []Finding{}, []Finding{}, []string{}}
	e.markUnchanged(out.Edits)
	e.review(out, change)
	e.reviewInput(out, edited, change)
	e.warnOfUnrecorded(out)
	p := previewer{
		evaluator: e, doubts: newDoubts(e, out.Edits, report.Records), findings: map[findingKey]*tally{},
		guesses: guesses{results: map[guessKey]judgement{}}, interrupted: map[string]bool{},
	}
	records := e.withRecreatedServices(report.Records)
	p.findMoved(records)
	p.noteEdits(out.Edits, records)
	for conn := range e.connections(records) {
		p.compare(conn)
	}
	p.assumeLocalDNS()
	p.warnOfLostDNS(out, report.Records)
	if len(p.interrupted) > 0 {
		out.warn("these flows are denied until the old pods are replaced: %s", list(slices.Collect(maps.Keys(p.interrupted))))
	}
	for _, f := range p.sorted() {
		switch {
		case f.Doubt != "":
			out.Uncertain = append(out.Uncertain, f)
		case f.Decision.Denied:
			out.Denied = append(out.Denied, f)
		default:
			out.Allowed = append(out.Allowed, f)
		}
	}
	if slices.ContainsFunc(out.Uncertain, func(f Finding) bool { return f.Doubt == UnknownName }) {
		out.warn("%s", unknownNames)
	}
	out.reviewEvidence()
	return out, nil
}

// list sorts names in place, and returns the first few.
func list(names []string) string {
	slices.Sort(names)
	return plural.List(slices.Compact(names), 5)
}

func (p *previewer) add(c connection, d flows.Decision, doubt Doubt) {
	key := findingKey{nameOf(c.Source.Identity), nameOf(c.Dest.Identity), c.Port, d, doubt}
	t := p.findings[key]
	if t == nil {
		t = &tally{Finding: Finding{Port: c.Port, Decision: d, Doubt: doubt}, started: map[flows.Reporter]uint64{}}
		t.Source.Identity, t.Dest.Identity, p.findings[key] = key.source.identity(), key.dest.identity(), t
	}
	p.addAddresses(&t.Source, c.Source, c.from.end)
	p.addAddresses(&t.Dest, c.Dest, c.to.end)
	if c.Range.IsValid() && len(t.Ranges) < flows.MaxAddresses && !slices.Contains(t.Ranges, c.Range) {
		t.Ranges = append(t.Ranges, c.Range)
	}
	t.Expired = t.Expired || d.Denied && p.deniedByExpiry(c)
	if t.counted != c.Record {
		t.count(c.Record)
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

func (p *previewer) addAddresses(to *flows.End, from flows.End, only end) {
	to.More = to.More || from.More
	for _, a := range from.Addresses {
		if to.More && len(to.Addresses) == flows.MaxAddresses {
			return
		}
		switch at, found := slices.BinarySearchFunc(to.Addresses, a, netip.Addr.Compare); {
		case found || p.endOf(from.Identity, a) != only:
		case len(to.Addresses) == flows.MaxAddresses:
			to.More = true
		default:
			to.Addresses = slices.Insert(to.Addresses, at, a)
		}
	}
}

func (p *previewer) sorted() (out []Finding) {
	byText := map[string]Finding{}
	for _, t := range p.findings {
		byText[fmt.Sprintf("%s %s %03d %05d %t %#v %s %v %s", t.Source.Title(), t.Dest.Title(), t.Port.Protocol, t.Port.Number, t.Port.Other, t.Decision, t.Doubt, nameOf(t.Dest.Identity), t.Source.Kind)] = t.Finding
	}
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		out = append(out, byText[text])
	}
	return out
}
