package nftables

import (
	"fmt"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
)

// frameChain holds the nftables names of the chains of one frame.Kind.
type frameChain struct {
	name   string // name of the chain that all interfaces share
	prefix string // name prefix of the per-interface chains
	base   *base  // hook and priority; nil unless it is a base chain
}

// frameChains describes each kind of chain. Untracked policy and the workload source check run before conntrack
// (priority -200). preDNAT policy runs between conntrack and kube-proxy's DNAT (-100 in iptables and nftables mode).
// All other policy runs after DNAT and before source NAT (100).
var frameChains = [...]frameChain{
	frame.RawPrerouting:     {name: "raw-prerouting", base: &base{hook: "prerouting", priority: -300}},
	frame.ManglePrerouting:  {name: "mangle-prerouting", base: &base{hook: "prerouting", priority: -150}},
	frame.Input:             {name: "filter-input", base: &base{hook: "input", priority: 0}},
	frame.Forward:           {name: "filter-forward", base: &base{hook: "forward", priority: 0}},
	frame.Output:            {name: "filter-output", base: &base{hook: "output", priority: 0}},
	frame.RawOutput:         {name: "raw-output", base: &base{hook: "output", priority: -300}},
	frame.ManglePostrouting: {name: "mangle-postrouting", base: &base{hook: "postrouting", priority: -150}},
	frame.SourceCheck:       {name: "workload-source"},
	frame.WorkloadIngress:   {name: "workload-ingress", prefix: "wi-"},
	frame.WorkloadEgress:    {name: "workload-egress", prefix: "we-"},
	frame.WorkloadToHost:    {name: "workload-host"},
	frame.WorkloadToHostEnd: {name: "workload-host-end"},
	frame.WorkloadTunnels:   {name: "workload-tunnels"},
	frame.HostIngress:       {name: "host-ingress", prefix: "hi-"},
	frame.HostEgress:        {name: "host-egress", prefix: "ho-"},
	frame.HostTranslated:    {name: "host-translated", prefix: "ht-"},
	frame.HostForwardIn:     {name: "host-forward-in", prefix: "hfi-"},
	frame.HostForwardOut:    {name: "host-forward-out", prefix: "hfo-"},
	frame.HostUntrackedIn:   {name: "host-untracked-in", prefix: "hui-"},
	frame.HostUntrackedOut:  {name: "host-untracked-out", prefix: "huo-"},
	frame.HostPreDNAT:       {name: "host-pre-dnat", prefix: "hpd-"},
	frame.HostNoTrack:       {name: "host-notrack"},
	frame.IPVSInput:         {name: "ipvs-input", base: &base{hook: "input", priority: 100}},  // IPVS has 99
	frame.IPVSOutput:        {name: "ipvs-output", base: &base{hook: "output", priority: -1}}, // before Felix clears marks
	frame.IPVSDefer:         {name: "ipvs-defer"},
	frame.IPVSMarkWorkload:  {name: "ipvs-mark-workload"},
	frame.IPVSMarkHost:      {name: "ipvs-mark-host"},
	frame.IPVSLocal:         {name: "ipvs-local"},
	frame.IPVSForward:       {name: "ipvs-forward"},
	frame.IPVSSender:        {name: "ipvs-sender"},
	frame.IPVSFromWorkload:  {name: "ipvs-workload", prefix: "ipvs-workload-"},
	frame.IPVSFromHost:      {name: "ipvs-host", prefix: "ipvs-host-"},
	frame.IPVSDone:          {name: "ipvs-done"},
	frame.Fan:               {}, // chainName generates the names for LinkMessages, Policy and Fan
}

// chainName returns the nftables name of a frame chain.
func (d dialect) chainName(n *frame.Name) string {
	switch {
	case n.Kind == frame.Policy:
		return d.policyChain(n.Policy)
	case n.Kind == frame.LinkMessages:
		return d.policyChain(policy.LinkMessages.ID)
	case n.Kind == frame.Fan: // the name includes the marks, as in frame.PolicyHash
		return "f-" + frame.Hash(n.Fan, fmt.Sprint(d.marks)) + "-" + n.Node
	case n.Interface != "":
		return ifaceChain(frameChains[n.Kind].prefix, n.Interface)
	}
	return frameChains[n.Kind].name
}

// printChains converts frame chains to nftables chains.
func (s *ruleset) printChains(chains []frame.Chain) []*chain {
	out := make([]*chain, len(chains))
	for i := range chains {
		c := &chains[i]
		out[i] = &chain{name: s.chainName(&c.Name), rules: s.print(c.Rules), base: frameChains[c.Name.Kind].base}
	}
	return out
}

// print converts frame rules to nftables rules. It skips NFLOG rules if NFLOG is disabled.
func (s *ruleset) print(rules []frame.Rule) []rule {
	out := make([]rule, 0, len(rules))
	for i := range rules {
		r := &rules[i]
		if r.Do == frame.NFLOGStaged && !s.nflog {
			continue
		}
		converted := rule{and(s.matches(r), s.statements(r)), r.Comment}
		if r.To.Kind == frame.Policy {
			converted.comment = r.To.Policy.String()
		}
		out = append(out, converted)
	}
	return out
}

// peerSets are the guard's sets of nodes, which frame.Rule.ToPeer also uses.
var peerSets = map[policy.Family]string{policy.IPv4: encapNodes4, policy.IPv6: encapNodes6}

var states = [...]string{
	frame.AnyState: "", frame.Established: "ct state established,related", frame.New: "ct state new", frame.Translated: "ct status dnat",
	frame.Invalid: "ct state invalid",
}

// matches returns the match expressions of a rule.
func (s *ruleset) matches(r *frame.Rule) string {
	m := []string{s.link("iifname", r.In), s.link("oifname", r.Out), states[r.State]}
	if r.Forbidden {
		m = append(m, fmt.Sprintf("ct mark and %#x != 0", s.marks.Forbidden))
	}
	if r.Marked != 0 {
		m = append(m, fmt.Sprintf("meta mark and %#x != 0", r.Marked))
	}
	if r.Unmarked != 0 {
		m = append(m, fmt.Sprintf("meta mark and %#x == 0", r.Unmarked))
	}
	if r.Family != 0 {
		m = append(m, fmt.Sprintf("meta nfproto ipv%d", r.Family))
	}
	if r.Src.IsValid() {
		m = append(m, ip(policy.FamilyOf(r.Src.Addr())), "saddr", r.Src.String())
	}
	if r.Dst.IsValid() {
		m = append(m, ip(policy.FamilyOf(r.Dst.Addr())), "daddr", r.Dst.String())
	}
	if len(r.Protocols) > 0 {
		m = append(m, "meta l4proto", numbers(r.Protocols))
	}
	if len(r.ICMPv6) > 0 {
		m = append(m, "icmpv6 type", numbers(r.ICMPv6))
	}
	if r.SrcPort != nil {
		m = append(m, "th sport", portRange(*r.SrcPort))
	}
	if r.DstPort != nil {
		m = append(m, "th dport", portRange(*r.DstPort))
	}
	if r.VNI != 0 { // RFC 7348, section 5. felix/routing/encapguard does not check the source of other VNIs.
		m = append(m, fmt.Sprintf("@th,96,24 %#x", r.VNI))
	}
	if r.ToPeer {
		m = append(m, netKey(ip(r.Family)+" daddr", r.Family), "@"+peerSets[r.Family])
	}
	switch {
	case r.FromLocal:
		m = append(m, "fib saddr type local")
	case r.ToLocal:
		m = append(m, "fib daddr type local")
	case r.NotFromLocal:
		m = append(m, "fib saddr type != local")
	}
	return and(m...)
}

func (s *ruleset) link(what string, l frame.Link) string {
	switch l {
	case "":
		return ""
	case frame.Workloads:
		return what + " " + quoted(s.prefix+"*")
	case frame.EgressLinks:
		return what + " " + quoted(model.EgressDevice+"*")
	case frame.Others:
		return what + " != " + quoted(s.prefix+"*")
	}
	return what + " " + quoted(string(l))
}

// numbers formats one number as itself, and several as an anonymous set.
func numbers(of []uint8) string {
	list := strings.Trim(strings.ReplaceAll(fmt.Sprint(of), " ", ", "), "[]")
	if len(of) > 1 {
		return "{ " + list + " }"
	}
	return list
}

// statements returns the mark changes and the verdict of a rule.
func (s *ruleset) statements(r *frame.Rule) string {
	var change string
	if r.Clear != 0 {
		change = clearBits(r.Clear)
	}
	if r.Set != 0 {
		change = and(change, setBits(r.Set))
	}
	return and(change, s.verdictOf(r))
}

func (s *ruleset) verdictOf(r *frame.Rule) string {
	switch r.Do {
	case frame.Accept:
		return "accept"
	case frame.Drop:
		return "counter drop"
	case frame.Deny:
		return "counter " + s.deny()
	case frame.NFLOGStaged:
		return "jump " + stagedChain
	case frame.Return:
		return "return"
	case frame.Jump, frame.Apply:
		return "jump " + s.chainName(&r.To)
	case frame.Goto:
		return "goto " + s.chainName(&r.To)
	case frame.Dispatch:
		return s.interfaceVmap(r)
	case frame.Tracked:
		return "ct state vmap { established : accept, related : accept, invalid : drop }"
	case frame.Allow:
		return setBits(s.marks.Accept)
	case frame.NoTrack:
		return setBits(s.marks.Untracked) + " notrack return"
	}
	return ""
}

// interfaceVmap returns the verdict map lookup that selects the chain of the packet's interface.
func (s *ruleset) interfaceVmap(r *frame.Rule) string {
	by := "iifname"
	if r.To.Kind.Out() {
		by = "oifname"
	}
	switch r.To.Kind {
	case frame.WorkloadIngress:
		return by + " vmap @" + toWorkload
	case frame.WorkloadEgress:
		return by + " vmap @" + fromWorkload
	}
	var entries []string
	for _, name := range r.Interfaces {
		entries = append(entries, quoted(name)+" : goto "+ifaceChain(frameChains[r.To.Kind].prefix, name))
	}
	return by + " vmap { " + strings.Join(entries, ", ") + " }"
}
