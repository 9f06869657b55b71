package iptables

import (
	"fmt"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
)

// The only chain of iptables that follows IPVS in the input hook is INPUT of the nat table. That table therefore has a
// mirror of the filter chains that frame.IPVSInput reaches. It cannot drop packets. The mirror leaves a denied packet
// marked as deferred, and IPVSGuard drops it.

// ipvsDropChain replaces DROP in the mirror.
const ipvsDropChain = "cali-ipvs-drop"

// IPVSGuard returns the content of the table owned.IPVS. Its chain follows the nat table.
//
// It drops a workload's deferred packet unless the mirror has allowed it. It drops a packet of another interface only if
// the mirror has denied it, so that a flush of the nat table cannot close the failsafe ports.
func IPVSGuard(m policy.Marks) []owned.Object {
	marks := frame.IPVSMarksOf(m)
	return []owned.Object{owned.Chain("input", "filter hook input priority 101",
		fmt.Sprintf("meta mark and %#x == 0 accept", marks.Deferred),
		`iifname "lo" accept`, // a program's own mark stays on loopback
		// Only the first packet of a connection passes the nat table. Its entry is confirmed if that packet was allowed.
		fmt.Sprintf("ct status confirmed meta mark set meta mark and %#x accept", ^marks.All),
		fmt.Sprintf("meta mark and %#x == 0 counter drop", marks.FromHost),
		fmt.Sprintf("meta mark set meta mark and %#x", ^marks.All),
	)}
}

// mirror is the desired state of one family's nat table.
type mirror struct {
	outgoing TableState       // from NATOutgoing
	hooks    []Hook           // nil without IPVS
	chains   map[string]Chain // nil without IPVS
	current  bool             // chains has followed every edit of the filter table
}

// SetNAT sets the source NAT for outgoing connections, which shares the nat table with the rules for IPVS.
func (p *Policy) SetNAT(v4, v6 model.OutgoingNAT) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.families {
		f.nat.outgoing = NATOutgoing(map[Family]model.OutgoingNAT{IPv4: v4, IPv6: v6}[f.rules.family])
		f.setNAT()
	}
}

// setNAT declares the whole nat table.
func (f *policyFamily) setNAT() {
	state := f.nat.outgoing
	state.Chains = slices.AppendSeq(slices.Clone(state.Chains), maps.Values(f.nat.chains))
	state.Hooks = slices.Concat(state.Hooks, f.nat.hooks)
	state.IfThere = state.IfThere && f.nat.chains == nil
	f.to.Set(NAT, state)
}

// writeMirror updates the mirror after an edit of the filter table. Only the chains that changed are written (I8).
func (f *policyFamily) writeMirror(e *edit) {
	s := f.rules
	if !s.ipvs {
		f.nat.current = false
		return
	}
	var old map[string]Chain
	if f.nat.current {
		old = f.nat.chains
	}
	now := map[string]Chain{}
	var changed []Chain
	filter := s.filterChains()
	var visit func(name string)
	visit = func(name string) {
		if _, seen := now[name]; seen || name == "" {
			return
		}
		c, mirrored := old[name]
		if _, edited := e.chains[Filter][name]; edited || !mirrored {
			c = filter(name)
			c.Rules, c.Fallback = mirrorRules(c.Rules), mirrorRules(c.Fallback)
			changed = append(changed, c)
		}
		now[name] = c
		for _, r := range slices.Concat(c.Rules, c.Fallback) {
			visit(callee(r.Action))
		}
	}
	root := frameChains[frame.IPVSInput].name
	now[ipvsDropChain] = s.ipvsDrop()
	visit(root)
	f.nat.chains, f.nat.current = now, true
	if old == nil {
		f.nat.hooks = []Hook{{Chain: "INPUT", Rule: Rule{Action: Jump(root)}}}
		f.setNAT()
		return
	}
	gone := slices.DeleteFunc(slices.Collect(maps.Keys(old)), func(name string) bool { return now[name].Name != "" })
	if len(changed)+len(gone) > 0 {
		f.to.Update(NAT, changed, gone)
	}
}

// removeMirror removes the mirror if IPVS is off. The filter table must be written before, so that no packet is deferred.
func (f *policyFamily) removeMirror() {
	if !f.rules.ipvs && f.nat.chains != nil {
		f.nat.chains, f.nat.hooks = nil, nil
		f.setNAT()
	}
}

// filterChains returns a function that finds a desired chain of the filter table. It builds its index at the first call.
func (s *ruleset) filterChains() func(name string) Chain {
	var (
		chains   map[string]Chain
		policies map[string]policy.ChainID
	)
	return func(name string) Chain {
		if chains == nil {
			chains, policies = s.indexFilter()
		}
		if id, ok := policies[name]; ok {
			c := s.chains[id]
			return s.chain(&c)
		}
		c := chains[name]
		c.Name = name
		return c
	}
}

func (s *ruleset) indexFilter() (map[string]Chain, map[string]policy.ChainID) {
	chains, policies := map[string]Chain{}, map[string]policy.ChainID{}
	for g, members := range s.groups {
		for _, c := range members {
			if g.table == Filter {
				chains[c.Name] = c
			}
		}
	}
	for id := range s.chains {
		policies[s.policyChain(id)] = id
	}
	return chains, policies
}

func mirrorRules(rules []Rule) []Rule {
	out := slices.Clone(rules)
	for i := range out {
		out[i] = mirrorRule(out[i])
	}
	return out
}

// mirrorRule returns the form of a filter rule in the nat table.
func mirrorRule(r Rule) Rule {
	if slices.Equal(r.Action, Drop()) {
		r.Action = Goto(ipvsDropChain)
	}
	return r
}

func (s *ruleset) ipvsDrop() Chain {
	marks := frame.IPVSMarksOf(s.marks)
	return Chain{Name: ipvsDropChain, Rules: []Rule{
		{Action: Target("MARK", "--set-xmark", hexMask(marks.Deferred, marks.All)), Comment: "table " + owned.IPVS.Name + " drops it"},
		{Action: Accept()},
	}}
}
