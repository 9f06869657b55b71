package frame

import (
	"fmt"

	"github.com/causeway-net/causeway/felix/policy"
)

// Path returns the rules that evaluate an endpoint's policies, tier by tier. The verdict bits must be clear on entry.
// allowed applies to packets that a policy allows. byDefault applies to packets that no policy matches, if the
// endpoint's default is to allow. With a zero byDefault these packets fall through.
func (f *Frame) Path(p *policy.Path, allowed, byDefault Rule) []Rule {
	allowed.Marked = f.Marks.Accept
	size := 1
	for i := range p.Tiers {
		size += len(p.Tiers[i].Chains) + 3
	}
	out := make([]Rule, 0, size)
	for i := range p.Tiers {
		tier := &p.Tiers[i]
		if i > 0 {
			out = append(out, Rule{Clear: f.Marks.Pass})
		}
		first := len(out)
		call := func(r Rule) { out = append(out, f.jumpIfUndecided(r, len(out) > first)) }
		done := 0 // index of the first chain that has no rule yet
		for k := range tier.Fans {
			fan := &tier.Fans[k]
			for _, id := range tier.Chains[done:fan.From] {
				call(policyRule(id))
			}
			if len(fan.Ranges) > 0 {
				call(Rule{To: fanName(fan.ID, &policy.FanNode{}), Comment: fmt.Sprintf("%d policies, by port", fan.To-fan.From)})
			}
			done = fan.To
		}
		for _, id := range tier.Chains[done:] {
			call(policyRule(id))
		}
		out = append(out, allowed)
		if tier.End == policy.Deny {
			out = append(out, Rule{Unmarked: f.Marks.Pass, Do: Deny, Comment: "end of tier " + tier.Name})
		} else if tier.Trial {
			out = append(out, Rule{Do: NFLOGStaged, Comment: "end of tier " + tier.Name + ", staged"})
		}
	}
	switch {
	case p.Default == policy.Deny:
		out = append(out, Rule{Do: Deny, Comment: "no policy allows it"})
	case p.Default == policy.Allow && byDefault.Do != Next:
		out = append(out, byDefault)
	}
	return out
}

// jumpIfUndecided turns r into a jump. If after is true, the jump is taken only if no earlier policy set a verdict bit.
func (f *Frame) jumpIfUndecided(r Rule, after bool) Rule {
	if r.Do = Jump; after {
		r.Unmarked = f.verdict()
	}
	return r
}

func policyRule(id policy.ChainID) Rule { return Rule{To: Name{Kind: Policy, Policy: id}} }

func fanName(id string, node *policy.FanNode) Name {
	return Name{Kind: Fan, Fan: id, Node: node.String()}
}

// Fan returns the chains of a fan, a tree that selects policies by protocol and port. Edges to another node or to a
// single policy use goto, so the packet returns directly to the workload's chain.
func (f *Frame) Fan(fan policy.MadeFan) []Chain {
	nodes := fan.Tree()
	out := make([]Chain, 0, len(nodes))
	for i := range nodes {
		node := &nodes[i]
		c := Chain{Name: fanName(fan.ID, node)}
		for k := range node.Ways {
			w := &node.Ways[k]
			r := Rule{To: fanName(fan.ID, &nodes[w.Node])}
			if w.Node == 0 {
				r = policyRule(fan.Run[w.Chain])
			}
			r.Protocols, r.DstPort, r.Do = []uint8{w.Protocol}, &w.Ports, Goto
			c.Rules = append(c.Rules, r)
		}
		for k, of := range node.Chains {
			c.Rules = append(c.Rules, f.jumpIfUndecided(policyRule(fan.Run[of]), k > 0))
		}
		out = append(out, c)
	}
	return out
}
