package nftables

import (
	"maps"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
)

// frame is what the rules depend on now.
func (s *ruleset) frame() *frame.Frame {
	return &frame.Frame{
		Marks: s.marks, Families: []policy.Family{policy.IPv4, policy.IPv6}, Host: s.host, IPVS: s.defers(),
		Tunnels: map[policy.Family]model.EncapGuard{policy.IPv4: s.guards[0], policy.IPv6: s.guards[1]},
	}
}

// constant makes the chains that all workloads share. Only standby workloads change them.
func (s *ruleset) constant() {
	f := s.frame()
	messages := "icmpv6 type " + numbers(frame.WorkloadMessages)
	s.put("/workloads", append(s.printChains([]frame.Chain{f.ToHost(), f.Apply(frame.WorkloadIngress), f.Apply(frame.WorkloadEgress)}),
		// An address is all that tells a workload from others. What a link needs comes from addresses of the link, or
		// from none; never from the host's own.
		&chain{name: frameChains[frame.SourceCheck].name, rules: append(s.standby(), []rule{
			{text: "iifname . ip saddr @" + sources4 + " return"},
			{text: "iifname . ip6 saddr @" + sources6 + " return"},
			{text: "iifname . ip saddr @" + grants4 + " return"},
			{text: "iifname . ip6 saddr @" + grants6 + " return"},
			{text: "ip6 saddr fe80::/10 fib saddr . iif type != local " + messages + " return"},
			{text: "ip6 saddr :: " + messages + " return"},
			{"counter drop", "a source that is not the workload's"},
		}...)}))
}

// hosts makes the chains of host endpoints, and the base chains, which depend on whether there are any. Until all
// endpoints are known, those of an earlier agent stay, with the chains that lead to them.
func (s *ruleset) hosts() {
	f, has := s.frame(), frame.AllFeatures
	if s.adopting {
		end := &chain{name: frameChains[frame.WorkloadToHostEnd].name, adopt: true, rules: []rule{{"counter drop", "not known yet"}}}
		if len(s.guarded) > 0 {
			end.rules = []rule{{"accept", "guarded by rules of iptables"}}
		}
		chains := append(s.adoptIPVS(frame.IPVSHostKinds), end)
		for _, k := range append(frame.HostKinds(), frame.WorkloadTunnels) {
			chains = append(chains, &chain{name: frameChains[k].name, adopt: true})
		}
		s.put("/hosts", chains)
	} else {
		eps := s.hostEndpoints()
		has = frame.FeaturesOf(eps)
		chains := s.printChains(f.Hosts(eps))
		if has.Any {
			v4, v6 := s.chainsOf(&policy.LinkMessages)
			chains = append(chains, v4, v6)
		}
		s.put("/hosts", chains)
	}
	base := s.printChains(acceptEstablished(f.Base(has), has))
	if s.guarding { // RawPrerouting is the first; the next rule leaves it
		base[0].rules = append([]rule{{text: "meta l4proto != 6 jump " + encapGuard}}, base[0].rules...)
	}
	s.put("/frame", base)
}

// acceptEstablished adds a rule to the forward chain that accepts established connections on all interfaces, directly
// after the forbidden ones are dropped. Most packets then need no interface name and no map lookup.
//
// Without forward policies of host endpoints no verdict changes: the chain accepts the other interfaces' packets at
// its end. In iptables the same rule would bypass the host's firewall.
func acceptEstablished(base []frame.Chain, has frame.Features) []frame.Chain {
	if has.Forward {
		return base
	}
	c := &base[slices.IndexFunc(base, func(c frame.Chain) bool { return c.Name.Kind == frame.Forward })]
	tracked := slices.IndexFunc(c.Rules, func(r frame.Rule) bool { return r.Do == frame.Tracked })
	c.Rules = slices.Insert(c.Rules, tracked, frame.Rule{State: frame.Established, Do: frame.Accept})
	return base
}

func (s *ruleset) hostEndpoints() []policy.Endpoint {
	var out []policy.Endpoint
	for _, name := range slices.Sorted(maps.Keys(s.endpoints)) {
		if !s.workloads(name) && s.unsayable[name] == nil {
			out = append(out, s.endpoints[name])
		}
	}
	return out
}
