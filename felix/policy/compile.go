package policy

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// Invalid is the error of an object that is not in force, with all that is wrong with it.
type Invalid struct{ Problems []model.Problem }

func (e *Invalid) Error() string {
	s := make([]string, len(e.Problems))
	for i, p := range e.Problems {
		s[i] = p.String()
	}
	return strings.Join(s, "; ")
}

// compiled is a valid policy in the form that rules are made of.
type compiled struct {
	tier            string
	order           float64
	sortKey         string
	subject         *selector.Selector
	holds           [2]bool // by Direction
	rules           [2][]ruleForm
	verdicts        [2]verdicts
	layer           Layer
	forward, needed bool
	staged          bool
	remotePods      bool            // its rules select pods that may be anywhere
	notes           []model.Problem // what is in force and not acted on
}

// ruleForm is a rule before it is split by family and by what one rule of a kernel can match.
type ruleForm struct {
	action                Action
	would                 Action // what the rule does, or would do were its policy not staged
	families              [2]bool
	protocol, notProtocol uint8
	icmp, notICMP         *ICMPMatch
	src, dst              peerForm
	setDomains            bool // the DNS names of the selected network sets count
	written               int  // index in the user's object
}

// peerForm is one end of a rule.
type peerForm struct {
	nets [2]netForm
	// in is what the address must be in, and notIn what it must not: sources selector,
	// nodes and service. inPort is a Service with its ports.
	in, notIn, inPort []setForm
	// ports or one of named must match; neither means any. of are the ports' numbers.
	ports, notPorts []model.PortRange
	named, notNamed []setForm
	domains         *domain.Set
	// written is this end as the policy defines it, for ExplainPeer. It is nil if the end has neither selectors nor networks.
	written *model.EntityRule
}

// netForm is the fixed prefixes of one family. No prefixes and neither flag: any address.
type netForm struct {
	none bool // no address at all
	not  bool // the address is outside of nets
	nets []netip.Prefix
}

// setForm is a set that the rule refers to; the selector is nil for a Service.
type setForm struct {
	definition
	selector *selector.Selector
}

// compiler collects what is wrong with one object.
type compiler struct {
	id        model.PolicyID
	parsed    map[string]model.Selector // model.Policy.Parsed
	problems  []model.Problem
	notes     []model.Problem
	forward   bool
	untracked bool
}

func (c *compiler) wrong(field, format string, args ...any) {
	c.problems = append(c.problems, model.Problem{Object: c.id.Object(), Field: field, Message: fmt.Sprintf(format, args...)})
}

// compile makes the form that rules are made of. The policy was checked by internal/datastore/watch, which alone knows what is valid; only
// what cannot be compiled is an error here, an *Invalid.
func compile(p *model.Policy) (*compiled, error) {
	c := &compiler{id: p.ID, parsed: p.Parsed, forward: p.ApplyOnForward, untracked: p.Untracked}
	out := &compiled{
		tier: p.Tier, order: p.Order, sortKey: p.SortKey, holds: [2]bool{p.ForIngress, p.ForEgress}, forward: p.ApplyOnForward,
		needed: p.AssumeNeeded, staged: p.ID.Kind.Staged(),
	}
	if p.Untracked {
		out.layer = LayerUntracked
	} else if p.PreDNAT {
		out.layer = LayerPreDNAT
	}
	out.subject = c.subject(p)
	for d, rules := range [2][]model.Rule{p.Ingress, p.Egress} {
		if out.holds[d] {
			out.rules[d] = c.rules(Direction(d), rules, out.staged)
			out.verdicts[d] = verdictsOf(out.rules[d])
		}
	}
	if len(c.problems) > 0 {
		return nil, &Invalid{c.problems}
	}
	out.notes, out.remotePods = c.notes, out.remote()
	return out, nil
}

func (c *compiler) rules(d Direction, rules []model.Rule, staged bool) []ruleForm {
	out := make([]ruleForm, len(rules))
	for i := range rules {
		written := cmp.Or(rules[i].Position, i+1) - 1
		out[i] = c.rule(fmt.Sprintf(".spec.%s[%d]", d, written), d, &rules[i], staged)
		out[i].written = written
	}
	return out
}

var actions = map[model.RuleAction]Action{model.RuleAllow: Allow, model.RuleDeny: Deny, model.RulePass: Pass, model.RuleLog: Log}

func (c *compiler) rule(field string, d Direction, r *model.Rule, staged bool) ruleForm {
	out := ruleForm{protocol: r.Protocol, notProtocol: r.NotProtocol, families: [2]bool{true, true}}
	action, known := actions[r.Action]
	if !known { // of a later release, whose file on disk this one reads
		action = Deny
	}
	if r.HTTP {
		msg := "is not supported and is ignored"
		if action == Allow || action == Pass {
			action, msg = Deny, "is not supported: the rule denies all traffic that its other fields match"
		}
		c.notes = append(c.notes, model.Problem{Object: c.id.Object(), Field: field + ".http", Message: msg, Ignored: true})
	}
	out.would, out.setDomains = action, action == Allow && d == Egress && !c.untracked
	switch {
	case !staged:
		out.action = action
	case action == Log:
		out.action = Count
	default:
		out.action = Return
	}
	if r.IPVersion != 0 {
		out.families = [2]bool{r.IPVersion == 4, r.IPVersion == 6}
	}
	out.icmp, out.notICMP = icmp(r.ICMP), icmp(r.NotICMP)
	if out.icmp != nil || out.notICMP != nil {
		out.families[0] = out.families[0] && r.Protocol == model.ProtocolICMP
		out.families[1] = out.families[1] && r.Protocol == model.ProtocolICMPv6
	}
	out.src = c.peer(field+".source", &r.Source, r, d == Egress, false)
	out.dst = c.peer(field+".destination", &r.Destination, r, d == Ingress, true)
	return out
}

func icmp(m *model.ICMPMatch) *ICMPMatch {
	if m == nil {
		return nil
	}
	out := &ICMPMatch{Type: uint8(m.Type), AnyCode: m.Code == nil}
	if m.Code != nil {
		out.Code = uint8(*m.Code)
	}
	return out
}

// peer compiles one end of a rule. own: it is the end of the endpoint that the policy holds
// for. dst: it is the destination.
func (c *compiler) peer(field string, e *model.EntityRule, r *model.Rule, own, dst bool) peerForm {
	out := peerForm{domains: domain.NewSet(e.Domains...)}
	for i, f := range families {
		not := ofFamily(e.NotNets, f)
		out.nets[i] = netsForm(ofFamily(e.Nets, f), len(e.Nets) > 0, not)
		if len(e.NotNets) > 0 && len(not) == 0 { // felix/rules/policy.go, FilterRuleToIPVersion
			out.nets[i] = netForm{none: true}
		}
	}
	positive := c.matching(field, e)
	if positive != nil {
		out.in = append(out.in, setForm{definition{source: fromSelector, text: positive.String()}, positive})
	}
	if e.NotSelector != "" && positive == nil {
		s := c.selector(field+".notSelector", e.NotSelector)
		out.notIn = append(out.notIn, setForm{definition{source: fromSelector, text: s.String()}, s})
	}
	if e.NodeSelector != "" {
		s := c.selector(field+".nodeSelector", e.NodeSelector)
		out.in = append(out.in, setForm{definition{source: fromNodes, text: s.String()}, s})
	}
	hasSelector := len(out.in)+len(out.notIn) > 0
	hasNetworks := len(e.Nets)+len(e.NotNets) > 0 && len(e.Domains) == 0 // trace describes a rule with DNS names
	if hasSelector || hasNetworks {
		written := *e
		out.written = &written
	}
	if e.Service != nil {
		text := e.Service.Namespace + "/" + e.Service.Name
		if dst {
			out.inPort = append(out.inPort, setForm{definition: definition{source: fromServicePort, text: text}})
		} else {
			out.in = append(out.in, setForm{definition: definition{source: fromService, text: text}})
		}
	}
	out.ports, out.named = c.ports(e.Ports, r.Protocol, positive, own)
	out.notPorts, out.notNamed = c.ports(e.NotPorts, r.Protocol, positive, own)
	return out
}

// netsForm is nets less not, or all less not where nets are not asked for. All are of one family.
func netsForm(nets []netip.Prefix, asked bool, not []netip.Prefix) netForm {
	var out netForm
	if asked {
		out.nets = without(nets, not)
		out.none = len(out.nets) == 0
		if !out.none && out.nets[0].Bits() == 0 {
			out.nets = nil // all addresses
		}
		return out
	}
	out.nets = joined(not)
	out.not = len(out.nets) > 0
	if out.not && out.nets[0].Bits() == 0 {
		return netForm{none: true}
	}
	return out
}

// ports compiles port numbers into sorted ranges and names into sets of the endpoints that
// the rule selects.
func (c *compiler) ports(ports []model.RulePort, protocol uint8, selects *selector.Selector, own bool) (ranges []model.PortRange, named []setForm) {
	for _, p := range ports {
		if p.Name == "" {
			ranges = append(ranges, model.PortRange{First: uint16(p.First), Last: uint16(p.Last)})
			continue
		}
		s := selects
		if s == nil {
			s = selector.All()
		}
		// A packet's own end is an address of this node, unless the host forwards it.
		d := definition{source: fromPorts, text: s.String(), port: p.Name, protocol: protocol, local: own && !c.forward}
		if !slices.ContainsFunc(named, func(o setForm) bool { return o.definition == d }) {
			named = append(named, setForm{d, s})
		}
	}
	return joinedPorts(ranges), named
}

// joinedPorts sorts ranges and joins those that overlap or touch.
func joinedPorts(ranges []model.PortRange) []model.PortRange {
	slices.SortFunc(ranges, func(a, b model.PortRange) int { return int(a.First) - int(b.First) })
	var out []model.PortRange
	for _, r := range ranges {
		if n := len(out); n > 0 && int(r.First) <= int(out[n-1].Last)+1 {
			out[n-1].Last = max(out[n-1].Last, r.Last)
		} else {
			out = append(out, r)
		}
	}
	return out
}

// setUse is a set of one family.
type setUse struct {
	form setForm
	fam  int
}

// each calls f for every set that the policy's rules name, given which families have
// addresses at all; for some more than once.
func (c *compiled) each(seen [2]bool, f func(setUse)) {
	for d := range c.rules {
		for i := range c.rules[d] {
			r := &c.rules[d][i]
			for fam := range families {
				if !r.families[fam] || r.src.void(fam, seen) || r.dst.void(fam, seen) {
					continue
				}
				r.src.each(fam, seen, f)
				r.dst.each(fam, seen, f)
			}
		}
	}
}

// byName reports whether named ports are the only ones that match.
func (f *peerForm) byName() bool { return len(f.ports) == 0 && len(f.named) > 0 }

// void reports whether nothing matches. Without an address of the family in the world its
// sets are not there: nobody is in them.
func (f *peerForm) void(fam int, seen [2]bool) bool {
	return f.nets[fam].none || !seen[fam] && (len(f.in)+len(f.inPort) > 0 || f.byName())
}

func (f *peerForm) each(fam int, seen [2]bool, use func(setUse)) {
	if n := &f.nets[fam]; len(n.nets) > 1 {
		use(setUse{setForm{definition: netsDefinition(n.nets)}, fam})
	}
	if !seen[fam] {
		return
	}
	for _, s := range f.in {
		if !f.byName() || !s.implied() {
			use(setUse{s, fam})
		}
	}
	for _, forms := range [4][]setForm{f.notIn, f.inPort, f.named, f.notNamed} {
		for _, s := range forms {
			use(setUse{s, fam})
		}
	}
}

// implied reports whether the sets of named ports beside this one hold only addresses that
// are in it.
func (s *setForm) implied() bool { return s.source == fromSelector }

// remote reports whether the policy selects pods that may be anywhere.
func (c *compiled) remote() bool {
	remote := false
	c.each([2]bool{true, true}, func(u setUse) {
		remote = remote || u.form.source == fromSelector || u.form.source == fromPorts && !u.form.local
	})
	return remote
}

func netsDefinition(nets []netip.Prefix) definition {
	return definition{source: fromNets, text: netsText(nets)}
}
