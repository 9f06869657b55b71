package analysis

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/text/plural"
)

// Usage lists the rules that match no record.
type Usage struct {
	Coverage
	Rules  int          `json:"rules"` // that were examined
	Unused []UnusedRule `json:"unused"`
}

// UnusedRule is a rule of an enforced policy.
type UnusedRule struct {
	Policy    model.PolicyID   `json:"policy"`
	Direction string           `json:"direction"`
	Rule      int              `json:"rule"` // the index in the object
	Action    model.RuleAction `json:"action"`
	Notes     []string         `json:"notes,omitempty"`
	// Unknown is set if the rule may match records whose DNS names were not recorded.
	Unknown bool `json:"unknown,omitempty"`
}

type ruleID struct {
	chain policy.ChainID
	index int
}

// Unused evaluates the records under the present policies. If namespace is set, it lists only the policies in it.
func Unused(report *flows.Report, c *Cluster, namespace string) (*Usage, error) {
	e, err := newEvaluator(report, c, c.convert(c.Objects))
	if err != nil {
		return nil, err
	}
	r := e.rulesets[0]
	out := &Usage{Coverage: newCoverage(report, c, r.inputs), Unused: []UnusedRule{}}
	matched := e.matchedRules(e.connections(report.Records))
	possible, vague := e.possibleRules(report.Records), e.countVague(report.Records)
	if vague > 0 {
		out.warn("%s addresses, ports or labels that listed rules may match", plural.Count(vague, "record lacks", "records lack"))
	}
	if len(c.NodeLocalDNS) > 0 {
		out.warn("queries to NodeLocal DNSCache are untracked, so the rules that allow them look unused")
	}
	created := map[model.Object]time.Time{}
	for _, m := range c.Objects {
		created[m.Key] = (&unstructured.Unstructured{Object: m.Content}).GetCreationTimestamp().UTC()
	}
	for _, p := range inputsOf[model.Policy](r.inputs) {
		if namespace != "" && p.ID.Namespace != namespace || r.rejected[p.Key()] != nil {
			continue
		}
		for direction, rules := range [][]model.Rule{policy.Ingress: p.Ingress, policy.Egress: p.Egress} {
			for i, rule := range rules {
				if i > 0 && rule.Position != 0 && rule.Position == rules[i-1].Position {
					continue
				}
				id := ruleID{policy.ChainID{Policy: p.ID, Direction: policy.Direction(direction)}, cmp.Or(rule.Position, i+1) - 1}
				if out.Rules++; matched[id] {
					continue
				}
				notes := r.unusedNotes(&p, &rule, id.chain)
				if possible[id] {
					notes = append(notes, "unknown: records without DNS names may match")
				}
				if at := created[p.Key()]; at.After(report.Since) {
					notes = append(notes, "created "+at.Format(time.RFC3339)+", within the period")
				}
				out.Unused = append(out.Unused, UnusedRule{p.ID, id.chain.Direction.String(), id.index, rule.Action, notes, possible[id]})
			}
		}
	}
	if slices.ContainsFunc(out.Unused, func(u UnusedRule) bool { return u.Unknown }) {
		out.warn("%s", unknownNames)
	}
	return out, nil
}

func (r *ruleset) unusedNotes(p *model.Policy, rule *model.Rule, chain policy.ChainID) (notes []string) {
	if r.engine.Applies(p.ID) == 0 {
		notes = append(notes, "the policy selects no endpoint")
	} else if _, ok := r.program.Chains[chain]; !ok {
		notes = append(notes, "the policy's types lack this direction")
	}
	if p.Untracked {
		notes = append(notes, "untracked traffic has no records")
	}
	if len(rule.Source.Ports)+len(rule.Source.NotPorts) > 0 {
		notes = append(notes, "source ports are not recorded")
	}
	return notes
}

// possibleRules returns the rules that records with unknown DNS names may match. It tries each name alone, because an
// earlier rule would hide the later ones.
func (e *evaluator) possibleRules(records []flows.Record) map[ruleID]bool {
	if e.ruleNames.all == "" {
		return nil
	}
	return e.matchedRules(func(yield func(connection) bool) {
		tried := map[[3]*hop]bool{}
		for c := range e.connections(records) {
			c, unknown := e.withAnyName(c)
			if !unknown {
				continue
			}
			var path [3]*hop
			if e.path(path[:0], c); tried[path] {
				continue
			}
			tried[path] = true
			for _, name := range e.rulesets[0].patternsAt(path[0]) {
				if c.names = domain.Names(name); (c.Dest.Type != flows.Workload || mayNamePod(name)) && !yield(c) {
					return
				}
			}
		}
	})
}

// patternsAt returns the DNS names in the policies that a hop meets.
func (r *ruleset) patternsAt(h *hop) (out []string) {
	for _, stage := range h.results[0].Stages {
		for _, tier := range cmp.Or(trace.PathOf(r.program, &stage), &policy.Path{}).Tiers {
			for _, id := range tier.Chains {
				chain := r.program.Chains[id]
				for _, set := range chain.Domains() {
					out = append(out, set.Patterns()...)
				}
			}
		}
	}
	return out
}

// matchedRules returns the rules that the connections reach and match.
func (e *evaluator) matchedRules(connections iter.Seq[connection]) (matched map[ruleID]bool) {
	r, reached := e.rulesets[0], map[*hop]bool{}
	var hops []*hop
	for c := range connections {
		for _, variant := range slices.Compact([]connection{c, c.relabelled()}) {
			hops = e.path(hops[:0], variant)
			for _, h := range hops {
				if reached[h] = true; !h.results[0].Allowed {
					break
				}
			}
		}
	}
	matched = map[ruleID]bool{}
	for h := range reached {
		for _, stage := range h.results[0].Stages {
			for _, hit := range stage.Hits {
				matched[ruleID{hit.Chain, r.engine.WrittenIndex(hit.Chain, hit.Index)}] = true
			}
		}
	}
	return matched
}

// countVague returns the number of incomplete records.
func (e *evaluator) countVague(records []flows.Record) (vague int) {
	r := e.rulesets[0]
	incomplete := func(x flows.End) bool { return x.More || anonymous(x) || e.cluster.deleted(r.inputs, x.Namespace) }
	for i := range records {
		if x := &records[i]; x.Port.Other || incomplete(x.Source) || incomplete(x.Dest) {
			vague++
		}
	}
	return vague
}
