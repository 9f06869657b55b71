package analysis

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/verdict"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/plural"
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
}

// Incomplete reports whether the change may have effects that the outcome does not list.
func (o *Outcome) Incomplete() bool { return len(o.Gaps)+len(o.Warnings)+len(o.Uncertain) > 0 }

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

type previewer struct {
	*evaluator
	doubts   *doubts
	findings map[findingKey]*tally
}

const unknownNames = "the result is unknown for flows without recorded DNS names; " + recordNamesHint

// Preview evaluates the recorded flows under the present and the changed policies.
func Preview(report *flows.Report, c *Cluster, change Change) (*Outcome, error) {
	edited, err := c.edit(change)
	if err != nil {
		return nil, err
	}
	before, after := c.convert(c.Objects), c.convert(slices.Collect(maps.Values(edited.objects)))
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
	out := &Outcome{newCoverage(report, c, before), edited.edits, []Finding{}, []Finding{}, []Finding{}}
	e.review(out, change)
	e.warnOfUnrecorded(out)
	p := previewer{e, newDoubts(e, out.Edits, report.Records), map[findingKey]*tally{}}
	for conn := range e.connections(report.Records) {
		p.compare(conn)
	}
	p.assumeDNS()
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
	return out, nil
}

// review marks the edits without effect, and warns of those that may not work as intended.
func (e *evaluator) review(out *Outcome, change Change) {
	before, after := e.rulesets[0], e.rulesets[1]
	for _, m := range change.Apply {
		spec, _ := m.Content["spec"].(map[string]any)
		egress, _ := spec["egress"].([]any)
		was, _ := before.byKey[m.Key].(model.Policy)
		if was.ID.Kind == model.PolicyKubernetes && !e.cluster.Standalone && spec["policyTypes"] == nil && (!was.ForIngress || was.ForEgress != (len(egress) > 0)) {
			out.warn("%s has no policyTypes, so an update may keep the present ones; add them", m.Key)
		}
		for _, p := range m.Problems {
			if editable(m.Key.Kind) && p.Field != ".spec.stagedAction" {
				out.warn("%s", p)
			}
		}
	}
	for i, x := range out.Edits {
		was, _ := before.byKey[x.Object].(model.Policy)
		now, isPolicy := after.byKey[x.Object].(model.Policy)
		switch {
		case x.Action == Changed && after.byKey[x.Object] != nil && x.Kind != v3.KindHostEndpoint && reflect.DeepEqual(before.byKey[x.Object], after.byKey[x.Object]):
			out.Edits[i].Action = Unchanged
		case was.Untracked || now.Untracked:
			out.warn("%s has doNotTrack: untracked traffic has no records, and its replies are not evaluated", x.Object)
		case isPolicy && after.engine.Applies(now.ID) == 0:
			out.warn("%s selects no pod and no host endpoint", x.Object)
		case x.Kind == v3.KindKubeControllersConfiguration:
			out.warn("%s: the HostEndpoints that the controller would delete, or create from templates, are not previewed", x.Object)
		}
	}
}

// warnOfUnrecorded warns if the change concerns traffic that has no records.
func (e *evaluator) warnOfUnrecorded(out *Outcome) {
	before, after := e.rulesets[0], e.rulesets[1]
	var nodes, ambiguous, silent []string
	for node, names := range after.interfaces {
		if len(names) > 1 && names[0] == "" {
			ambiguous = append(ambiguous, node)
		}
		if slices.ContainsFunc(names, func(n string) bool { return !slices.Contains(before.interfaces[node], n) }) && !slices.Contains(before.interfaces[node], "*") {
			nodes = append(nodes, node)
		}
	}
	if len(ambiguous) > 0 {
		out.warn("a host endpoint without interfaceName may hide the others of %s from the preview", list(ambiguous))
	}
	if len(nodes) > 0 {
		out.warn("the change adds a host endpoint on %s: without one, a node records only its traffic with pods", list(nodes))
	}
	recorded := map[name]bool{}
	for _, s := range e.subjects {
		recorded[nameOf(&s.Identity)] = recorded[nameOf(&s.Identity)] || s.recorded
	}
	for _, s := range e.subjects {
		if was, now := before.program.Endpoints[s.link], after.program.Endpoints[s.link]; !recorded[nameOf(&s.Identity)] && !was.Equal(&now) {
			silent = append(silent, s.Title())
		}
	}
	if len(silent) > 0 {
		out.warn("the change selects workloads without records: %s", list(silent))
	}
}

var nodeLocalDNS = name{kind: "dns", name: "NodeLocal DNSCache"}

// assumeDNS reports the workloads that would lose an address of NodeLocal DNSCache. Their queries have no records.
func (p *previewer) assumeDNS() {
	for _, a := range p.cluster.NodeLocalDNS {
		dns := flows.End{Identity: nodeLocalDNS.identity(), Addresses: []netip.Addr{a}}
		for _, s := range p.subjects {
			c := connection{
				Record: &flows.Record{Source: flows.End{Identity: &s.Identity}, Dest: dns, Port: flows.Port{Protocol: model.ProtocolUDP, Number: dnsPort}},
				from:   sample{end{subject: s}, s.placeholder.like(a)}, to: sample{p.endOf(dns.Identity, a), a},
			}
			h := p.hop(hopKey{from: side{local: true}, to: side{local: true}, port: c.Port}, c.from, c.to)
			if d, _ := p.difference([]*hop{h}); d.Denied && s.successor == nil && !p.doubts.deleted[s.Namespace] {
				p.add(c, d, "")
			}
		}
	}
}

// list sorts names in place, and returns the first few.
func list(names []string) string {
	slices.Sort(names)
	return plural.List(slices.Compact(names), 5)
}

func (p *previewer) compare(c connection) {
	var buffer [3]*hop
	hops := p.path(buffer[:0], c)
	doubt, usable := p.doubts.about(c, hops)
	if doubt != "" {
		p.add(c, flows.Decision{}, doubt)
	}
	decision, changed := p.difference(hops)
	if !usable {
		// An unknown end is evaluated without labels. A denial counts, or a default-deny could pass the preview.
		if decision.Denied && doubt == UnknownEnd && !c.Port.Other && !p.doubts.listeners.reversed(c.Record) {
			p.add(c, decision, "")
		}
		return
	}
	if changed {
		p.add(c, decision, "")
	}
	now := c.relabelled()
	if now == c {
		return
	}
	if d, ok := p.difference(p.path(buffer[:0], now)); ok != changed || d.Denied != decision.Denied {
		if p.add(c, flows.Decision{}, Relabelled); ok {
			p.add(c, d, "")
		}
	}
}

// difference returns the deciding rule if the verdict of a path changes.
func (p *previewer) difference(hops []*hop) (d flows.Decision, changed bool) {
	denier := func(version int) int {
		return slices.IndexFunc(hops, func(h *hop) bool { return !h.results[version].Allowed })
	}
	was, now := denier(0), denier(1)
	if (was < 0) == (now < 0) {
		return d, false
	}
	h := hops[max(was, now)]
	after := verdict.Decisions(&h.results[1], p.rulesets[1].engine.WrittenIndex)
	if now >= 0 {
		return after[len(after)-1], true
	}
	before := verdict.Decisions(&h.results[0], p.rulesets[0].engine.WrittenIndex)
	denial := before[len(before)-1]
	if i := slices.IndexFunc(after, func(d flows.Decision) bool { return d.Place == denial.Place }); i >= 0 {
		return after[i], true
	}
	return flows.Decision{Place: denial.Place, Egress: denial.Egress, Reason: flows.ByDefault}, true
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
		byText[fmt.Sprintf("%s %s %03d %05d %t %#v %s %v", t.Source.Title(), t.Dest.Title(), t.Port.Protocol, t.Port.Number, t.Port.Other, t.Decision, t.Doubt, nameOf(t.Dest.Identity))] = t.Finding
	}
	for _, text := range slices.Sorted(maps.Keys(byText)) {
		out = append(out, byText[text])
	}
	return out
}
