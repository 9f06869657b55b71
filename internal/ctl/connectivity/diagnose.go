package connectivity

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/ctl/fleet"
	"github.com/causeway-net/causeway/internal/ctl/probe"
	"github.com/causeway-net/causeway/internal/ctl/reach"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// maxExplained limits the failed checks that are traced with explain, which queries each node on the path.
const maxExplained = 32

// evidence is the input from which the causes are derived.
type evidence struct {
	nodes    map[string]*node
	findings map[string][]reach.Finding // by the node whose pods are unreachable
	checks   map[checkKey]*check
	answers  map[*check]*explain.Answer // has an entry for each check that was selected for explain; nil if that failed
	policies map[string]string          // by node: the policies that select its pod, if policy drops a packet there
	broken   map[Family]bool            // small packets between some pods fail
}

type checkKey struct {
	kind     Kind
	family   Family
	from, to *pod
}

func newEvidence(nodes map[string]*node, checks []*check) *evidence {
	e := &evidence{
		nodes: nodes, findings: map[string][]reach.Finding{}, checks: map[checkKey]*check{},
		answers: map[*check]*explain.Answer{}, policies: map[string]string{}, broken: map[Family]bool{},
	}
	for _, c := range checks {
		e.checks[checkKey{c.kind, c.family, c.from, c.to}] = c
		e.broken[c.family] = e.broken[c.family] || c.kind == PodToPod && !c.Passed()
	}
	return e
}

// diagnose adds the checks to the report, and a cause for each failed one.
func (t *test) diagnose(ctx context.Context, w *workload, checks []*check) {
	e := newEvidence(t.nodes, checks)
	lost := slices.DeleteFunc(slices.Clone(checks), func(c *check) bool { return c.Passed() || e.followsFromPods(c) })
	if len(lost) > 0 {
		t.compareRoutes(ctx, e)
		t.explain(ctx, w, e, slices.DeleteFunc(lost, func(c *check) bool { return e.fromBGP(c).verdict != "" }))
		t.findPolicies(ctx, w, e)
	}
	e.addTo(t.report, checks)
}

func (t *test) compareRoutes(ctx context.Context, e *evidence) {
	// Peers that are not selected must be known as nodes, or they would count as routers.
	statuses, _, err := fleet.QueryAll[status.Status](ctx, t.fleet, "--json", "status")
	var r fleet.Reachability
	if err == nil {
		r, err = t.fleet.Reachability(ctx, statuses, 0)
	}
	if err != nil {
		t.report.Notes = append(t.report.Notes, "routes were not compared: "+err.Error())
	}
	for name, st := range statuses {
		if n := t.nodes[name]; n != nil {
			n.status = st // now with the blocks that the pods claimed
		}
	}
	for _, x := range r.Findings {
		e.findings[x.Node] = append(e.findings[x.Node], x)
	}
}

// explain traces some of the checks, of each kind.
func (t *test) explain(ctx context.Context, w *workload, e *evidence, checks []*check) {
	slices.SortStableFunc(checks, func(a, b *check) int { return strings.Compare(string(a.kind), string(b.kind)) })
	checks = spread(checks, maxExplained)
	ctx, cancel := context.WithTimeout(ctx, explain.Timeout)
	defer cancel()
	answers, errs := make([]*explain.Answer, len(checks)), make([]error, len(checks))
	const parallel = 8 // each query reads all of a node's rules
	forEach(parallel, func(first int) {
		for i := first; i < len(checks); i += parallel {
			answers[i], errs[i] = t.explainCheck(ctx, w, checks[i])
		}
	})
	for i, c := range checks {
		e.answers[c] = answers[i]
	}
	if err := cmp.Or(errs...); err != nil {
		t.report.Notes = append(t.report.Notes, "policies and firewalls were not checked on some paths: "+err.Error())
	}
}

func (t *test) explainCheck(ctx context.Context, w *workload, c *check) (*explain.Answer, error) {
	p := explain.Packet{From: c.family.pick(c.from.addrs), To: c.address, Protocol: model.ProtocolTCP, Port: probe.Port, FromPort: 49152}
	if c.TCP {
		p.Protocol = model.ProtocolUDP
	}
	if c.kind == NodeToPod {
		if p.From = c.family.pick(fleet.NodeAddresses(t.nodes[c.from.node].status)); !p.From.IsValid() {
			return nil, nil
		}
	}
	if c.kind != PodToService {
		return explain.Follow(ctx, t.fleet, c.from.node, p)
	}
	answers, err := explain.TraceConnection(ctx, t.fleet, explain.Connection{
		From: w.namespace + "/" + c.from.name, To: w.namespace + "/" + objectName, Protocol: p.Protocol, Port: p.Port,
	})
	if i := slices.IndexFunc(answers, func(a *explain.Answer) bool { return a.To == c.address }); i >= 0 {
		return answers[i], nil
	}
	return nil, err
}

// findPolicies sets e.policies. A tier that denies by default has no rule that explain could name.
func (t *test) findPolicies(ctx context.Context, w *workload, e *evidence) {
	denies := map[string]bool{}
	for _, a := range e.answers {
		if d := predict(a).drop; d.verdict == Policy {
			denies[d.node] = true
		}
	}
	pods := slices.DeleteFunc(slices.Clone(w.pods), func(p *pod) bool { return !denies[p.node] })
	endpoints := make([]status.PolicyEndpoint, len(pods))
	forEach(len(pods), func(i int) {
		// Without a response, the cause lacks only the names.
		_ = t.fleet.QueryNode(ctx, t.nodes[pods[i].node].Node, []string{"--json", "endpoint", w.namespace + "/" + pods[i].name}, &endpoints[i])
	})
	for i, p := range pods {
		var names []string
		for _, path := range endpoints[i].Paths {
			for _, tier := range path.Tiers {
				for _, id := range tier.Policies {
					if id.Namespace != w.namespace || id.Name != objectName { // the test's own policy denies no probe
						names = insert(names, id.String())
					}
				}
			}
		}
		e.policies[p.node] = firstFew(names)
	}
}

// followsFromPods reports whether a Service works for some backends, while packets between pods fail too.
func (e *evidence) followsFromPods(c *check) bool {
	return c.kind == PodToService && e.broken[c.family] && (c.TCP || c.UDP > 0)
}

// addTo adds the checks to a report, and a failure for each cause.
func (e *evidence) addTo(r *Report, checks []*check) {
	for _, c := range checks {
		small := Check{Kind: c.kind, Family: c.family, From: c.from.node, Result: Passed}
		if c.to != nil {
			small.To = c.to.node
		}
		large := small
		large.Kind, large.MTU, large.Largest = FullMTU, c.MTU, c.Largest
		switch {
		case c.tooBig():
			large.Result = Failed
			r.fail(e.fromMTU(c), &large)
		case !c.Passed():
			small.Result, large.Result = Skipped, Skipped
			if d := e.cause(c); d.verdict != "" {
				small.Result = Failed
				r.fail(d, &small)
			}
		}
		if r.Checks = append(r.Checks, small); c.kind == PodToPod {
			r.Checks = append(r.Checks, large)
		}
	}
}

// cause returns why small packets fail. It returns the zero value for a Service that fails because its pods do.
func (e *evidence) cause(c *check) diagnosis {
	if e.followsFromPods(c) {
		return diagnosis{}
	}
	if d := e.fromBGP(c); d.verdict != "" {
		return d
	}
	answer, explained := e.answers[c]
	p := predict(answer)
	d := p.drop
	if c.kind != PodToService && (d.verdict == NoRoute || d.verdict == "" && p.tunnel == nil) {
		d = cmp.Or(e.fromSessions(c), d)
	}
	switch {
	case c.kind == PodToService && d.verdict != NoServiceProxy && e.broken[c.family]:
		return diagnosis{}
	case d.verdict == Policy && e.policies[d.node] != "":
		d.cause += "; the pod is selected by " + e.policies[d.node]
		return d
	case d.verdict != "":
		return d
	case !explained:
		return diagnosis{Lost, c.from.node, "more checks failed than were traced", "correct the other failures, or test fewer nodes with --selector"}
	case c.kind == PodToService:
		return diagnosis{NoServiceProxy, c.from.node, "pods are reachable directly, but not through the Service's address (" + symptom(c) + ")",
			"check that kube-proxy runs on the node, and read its log"}
	case p.tunnel != nil && !c.Trace.Arrived:
		d = fromTunnel(c, p.tunnel)
	default:
		d = e.fromTrace(c)
	}
	if p.doubt != "" {
		d.cause += "; " + p.doubt
	}
	return d
}

// symptom describes which small packets were lost.
func symptom(c *check) string {
	if c.TCP {
		return fmt.Sprintf("TCP passes, and %d of %d UDP flows", c.UDP, probe.Flows)
	}
	return fmt.Sprintf("TCP: %s; %d of %d UDP flows pass", c.Error, c.UDP, probe.Flows)
}
