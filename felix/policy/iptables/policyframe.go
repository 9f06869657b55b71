package iptables

import (
	"maps"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
)

// constant makes what never changes.
func (s *ruleset) constant(e *edit) {
	s.put(e, Filter, "/verdicts", s.verdicts(Filter))
	s.put(e, Raw, "/verdicts", s.verdicts(Raw))
	s.put(e, Mangle, "/verdicts", s.verdicts(Mangle))
}

// base makes the base chains and their hooks, for the host endpoints that there are.
func (s *ruleset) base(e *edit, has frame.Features) {
	f := s.frame()
	toHost := f.ToHost()
	chains := map[Table][]Chain{Filter: {s.printChain(&toHost), s.relayed(), s.vxlan()}}
	hooks := map[Table][]Hook{}
	hook := func(t Table, chain string, rules ...Rule) {
		for _, r := range rules {
			hooks[t] = append(hooks[t], Hook{Chain: chain, Rule: r})
		}
	}
	workloads := func(flag string) []string { return s.link(flag, frame.Workloads) }
	for _, c := range f.Base(has) {
		made := s.printChain(&c)
		jump := Rule{Action: Jump(made.Name)}
		switch c.Name.Kind {
		case frame.RawPrerouting:
			hooks[Raw] = sourceHooks(s.prefix) // this is what the first rule means here
			hook(Raw, "PREROUTING", made.Rules[1:]...)
			continue
		case frame.RawOutput:
			hook(Raw, "OUTPUT", made.Rules...)
			continue
		case frame.IPVSOutput:
			hook(Filter, "OUTPUT", made.Rules...)
			hooks[Filter] = append(hooks[Filter], s.ipvsAcceptHook())
			continue
		case frame.ManglePrerouting:
			hook(Mangle, "PREROUTING", jump)
		case frame.ManglePostrouting:
			hook(Mangle, "POSTROUTING", jump)
		case frame.Forward:
			made.Rules = s.hoist(made.Rules, func(r Rule) { hook(Filter, "FORWARD", r) })
			hook(Filter, "FORWARD", jump)
			// Allowed workload traffic skips the host's firewall, but not kube-proxy's rejections.
			for _, flag := range []string{"-i", "-o"} {
				hooks[Filter] = append(hooks[Filter], Hook{Chain: "FORWARD", Rule: Rule{Match: workloads(flag), Action: Accept()}, AfterKubeProxy: true})
			}
		case frame.Input, frame.Output:
			chain, flag := "INPUT", "-i"
			if c.Name.Kind == frame.Output {
				chain, flag = "OUTPUT", "-o"
			}
			// Without host endpoints only workloads' packets go to the chain. Above all those of tunnels do not, which
			// pass at once.
			if relays := s.ipvs && c.Name.Kind == frame.Output; !has.Any && !has.Untracked && !relays {
				jump.Match = workloads(flag)
			}
			hook(Filter, chain, jump)
		}
		table := frameChains[c.Name.Kind].table
		chains[table] = append(chains[table], made)
	}
	if !has.Any && !has.Untracked {
		hooks[Filter] = append(hooks[Filter], s.encapsulated()...)
	}
	hooks[Filter] = append(hooks[Filter], EgressHooks(s.exemptMark)...)
	for _, t := range []Table{Filter, Raw, Mangle} {
		s.put(e, t, "/frame", chains[t])
		s.hooks[t], e.hooks[t] = hooks[t], hooks[t]
	}
}

// hoist takes the rules that accept established connections out of a chain, and has them made before the chain is
// called, for connections that are not forbidden: most packets are of that kind, and each call of a chain costs.
func (s *ruleset) hoist(rules []Rule, hook func(Rule)) []Rule {
	allowed := []string{"-m", "connmark", "--mark", hexMask0(s.marks.Forbidden)}
	return slices.DeleteFunc(rules, func(r Rule) bool {
		known := slices.Contains(r.Match, established)
		if known {
			hook(Rule{Match: slices.Concat(r.Match, allowed), Action: r.Action})
		}
		return known
	})
}

// relayed applies workloads' policies to what the host sends for others: what IPVS forwards comes in by INPUT and
// leaves by OUTPUT, with the addresses of the sender and of the workload.
func (s *ruleset) relayed() Chain {
	c := s.frame().Apply(frame.WorkloadIngress)
	return Chain{Name: relayedChain, Rules: s.print(c.Rules)}
}

// vxlan leaves VXLAN of another VNI to the host's own rules: EncapGuard lets anybody send it. Where the kernel
// lacks xt_bpf that has dropped it.
func (s *ruleset) vxlan() Chain {
	all := []Rule{{Action: Accept()}}
	c := Chain{Name: vxlanChain, Rules: all, Fallback: all, Optional: true}
	if s.guard.VXLANVNI != 0 {
		c.Rules = []Rule{{Match: sameVNI(s.family, s.guard.VXLANVNI), Action: Accept()}}
	}
	return c
}

// encapsulated lets the node's own encapsulated packets pass the host's firewall. EncapGuard has checked their senders.
func (s *ruleset) encapsulated() []Hook {
	var out []Hook
	add := func(chain string, at frame.Rule) {
		for _, r := range s.print(s.frame().Encapsulated(at)) {
			out = append(out, Hook{Chain: chain, Rule: r})
		}
	}
	add("INPUT", frame.Rule{ToLocal: true})
	add("OUTPUT", frame.Rule{FromLocal: true})
	return out
}

// hosts makes the chains of host endpoints, and the base chains, which depend on whether there are any. Until all
// endpoints are known, those of an earlier agent stay, with the chains that lead to them.
func (s *ruleset) hosts(e *edit) {
	var eps []policy.Endpoint
	has, chains := frame.AllFeatures, map[Table][]Chain{}
	if s.adopting {
		for _, k := range frame.HostKinds() {
			at := frameChains[k]
			chains[at.table] = append(chains[at.table], Chain{Name: at.name, Adopt: true})
		}
		unknown := Rule{Action: Drop(), Comment: "not known yet"}
		chains[Filter] = append(chains[Filter], Chain{Name: frameChains[frame.WorkloadToHostEnd].name, Adopt: true, Rules: []Rule{unknown}})
		chains[Filter] = append(chains[Filter], Chain{Name: frameChains[frame.WorkloadTunnels].name, Adopt: true})
	} else {
		eps = s.hostEndpoints()
		has = frame.FeaturesOf(eps)
		s.translate(e, eps)
		for _, c := range s.frame().Hosts(eps) {
			t := frameChains[c.Name.Kind].table
			chains[t] = append(chains[t], s.printChain(&c))
		}
		link := Chain{Name: frameChains[frame.LinkMessages].name, Rules: s.rules(&policy.LinkMessages)}
		for t, needed := range map[Table]bool{Filter: has.Any, Raw: has.Untracked, Mangle: has.PreDNAT} {
			if needed {
				chains[t] = append(chains[t], link)
			}
		}
	}
	chains[Filter] = append(chains[Filter], s.ipvsHosts(eps)...)
	for _, t := range []Table{Filter, Raw, Mangle} {
		s.put(e, t, "/hosts", chains[t])
	}
	s.base(e, has)
}

func (s *ruleset) hostEndpoints() (out []policy.Endpoint) {
	for _, name := range slices.Sorted(maps.Keys(s.endpoints)) {
		if !strings.HasPrefix(name, s.prefix) {
			out = append(out, s.endpoints[name])
		}
	}
	return out
}

// translate keeps the policies' chains that table mangle needs beside table filter.
func (s *ruleset) translate(e *edit, eps []policy.Endpoint) {
	need := map[policy.ChainID]bool{}
	for i := range eps {
		for _, t := range eps[i].Egress.Tiers {
			for _, id := range t.Chains {
				need[id] = true
				if c, ok := s.chains[id]; ok && !s.translated[id] {
					made := s.chain(&c)
					e.set(Mangle, made.Name, &made)
				}
			}
		}
	}
	for id := range s.translated {
		if !need[id] {
			e.set(Mangle, s.policyChain(id), nil)
		}
	}
	s.translated = need
}
