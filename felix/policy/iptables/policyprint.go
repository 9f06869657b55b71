package iptables

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
)

// frameChain holds the table and the names of the chains of one frame.Kind.
type frameChain struct {
	table  Table
	name   string // name of the chain that all interfaces share
	prefix string // name prefix of the per-interface chains
}

var frameChains = [...]frameChain{
	frame.RawPrerouting:     {table: Raw}, // this kind and RawOutput have only hook rules, and no chain
	frame.RawOutput:         {table: Raw},
	frame.ManglePrerouting:  {Mangle, "cali-PREROUTING", ""},
	frame.ManglePostrouting: {Mangle, "cali-POSTROUTING", ""},
	frame.Input:             {Filter, "cali-INPUT", ""},
	frame.Forward:           {Filter, "cali-FORWARD", ""},
	frame.Output:            {Filter, "cali-OUTPUT", ""},
	frame.WorkloadIngress:   {Filter, toWorkload, "cali-wi-"},
	frame.WorkloadEgress:    {Filter, fromWorkload, "cali-we-"},
	frame.WorkloadToHost:    {Filter, "cali-wl-host", ""},
	frame.WorkloadToHostEnd: {Filter, "cali-wl-host-end", ""},
	frame.WorkloadTunnels:   {Filter, "cali-wl-tunnels", ""},
	frame.HostIngress:       {Filter, "cali-hep-in", "cali-hi-"},
	frame.HostEgress:        {Filter, "cali-hep-out", "cali-ho-"},
	frame.HostTranslated:    {Mangle, "cali-translated", "cali-ht-"},
	frame.HostForwardIn:     {Filter, "cali-hep-fwd-in", "cali-hfi-"},
	frame.HostForwardOut:    {Filter, "cali-hep-fwd-out", "cali-hfo-"},
	frame.HostUntrackedIn:   {Raw, "cali-untracked-in", "cali-hui-"},
	frame.HostUntrackedOut:  {Raw, "cali-untracked-out", "cali-huo-"},
	frame.HostPreDNAT:       {Mangle, "cali-pre-dnat", "cali-hpd-"},
	frame.HostNoTrack:       {Raw, "cali-notrack-host", ""},
	frame.IPVSInput:         {Filter, "cali-ipvs-INPUT", ""}, // only its mirror in the nat table has a hook
	frame.IPVSOutput:        {table: Filter},
	frame.IPVSDefer:         {Filter, "cali-ipvs-defer", ""},
	frame.IPVSMarkWorkload:  {Filter, "cali-ipvs-mark-wl", ""},
	frame.IPVSMarkHost:      {Filter, "cali-ipvs-mark-hep", ""},
	frame.IPVSLocal:         {Filter, "cali-ipvs-local", ""},
	frame.IPVSForward:       {Filter, "cali-ipvs-forward", ""},
	frame.IPVSSender:        {Filter, "cali-ipvs-sender", ""},
	frame.IPVSFromWorkload:  {Filter, "cali-ipvs-wl", "cali-ipvs-wl-"},
	frame.IPVSFromHost:      {Filter, "cali-ipvs-hep", "cali-ipvs-hep-"},
	frame.IPVSDone:          {Filter, "cali-ipvs-done", ""},
	frame.LinkMessages:      {name: "cali-link"}, // exists in each table that needs it
	frame.Fan:               {table: Filter},     // chainName generates the names
}

// Chains in the filter table that only the iptables backend needs.
const (
	relayedChain = "cali-relayed" // applies workload policy to output packets with a non-local source (IPVS)
	vxlanChain   = "cali-vxlan"   // accepts VXLAN packets with the cluster's VNI
)

// chainName returns the iptables name of a frame chain.
func (d dialect) chainName(n *frame.Name) string {
	switch {
	case n.Kind == frame.Policy:
		return d.policyChain(n.Policy)
	case n.Kind == frame.Fan: // the name includes the marks, as in frame.PolicyHash
		return "cali-f-" + frame.Hash(n.Fan, n.Node, fmt.Sprint(d.marks))
	case n.Interface != "":
		return ifaceChain(frameChains[n.Kind].prefix, n.Interface)
	}
	return frameChains[n.Kind].name
}

func (s *ruleset) printChain(c *frame.Chain) Chain {
	return Chain{Name: s.chainName(&c.Name), Rules: s.print(c.Rules)}
}

// print converts frame rules to iptables rules.
func (s *ruleset) print(rules []frame.Rule) []Rule {
	out := make([]Rule, 0, len(rules))
	for i := range rules {
		out = s.printRule(out, &rules[i])
	}
	return out
}

func (s *ruleset) printRule(out []Rule, r *frame.Rule) []Rule {
	headers := headers(r)
	if len(headers) == 0 {
		return s.printAction(out, r, s.matches(r, nil))
	}
	for _, h := range headers {
		out = s.printAction(out, r, s.matches(r, h))
	}
	return out
}

// printAction appends the rules that apply r's mark changes and action to the packets that satisfy match.
func (s *ruleset) printAction(out []Rule, r *frame.Rule, match []string) []Rule {
	add := func(a Action, more ...string) {
		rule := Rule{Match: append(match[:len(match):len(match)], more...), Action: a}
		if r.To.Kind == 0 { // a comment match costs time per packet, and a jump's target already describes the rule
			rule.Comment = r.Comment
		}
		out = append(out, rule)
	}
	if changed := r.Clear | r.Set; changed != 0 { // one rule, because the match may depend on the same bits
		add(Target("MARK", "--set-xmark", hexMask(r.Set, changed)))
	}
	switch r.Do {
	case frame.Accept:
		if r.VNI != 0 {
			add(Jump(vxlanChain))
		} else {
			add(Accept())
		}
	case frame.Drop:
		add(Drop())
	case frame.Deny:
		add(s.deny())
	case frame.NFLOGStaged:
		if s.nflog {
			add(Jump(stagedChain))
		}
	case frame.Return:
		add(Return())
	case frame.Jump:
		add(Jump(s.chainName(&r.To)))
	case frame.Goto:
		add(Goto(s.chainName(&r.To)))
	case frame.Apply:
		if r.NotFromLocal { // use a separate chain, so that the address type is matched only once
			add(Goto(relayedChain))
			break
		}
		for _, x := range s.frame().Apply(r.To.Kind).Rules {
			x.In, x.Out = r.In, r.Out
			out = s.printRule(out, &x)
		}
	case frame.Dispatch:
		if r.To.Kind == frame.WorkloadIngress || r.To.Kind == frame.WorkloadEgress {
			add(Jump(frameChains[r.To.Kind].name))
		}
		flag := "-i"
		if r.To.Kind.Out() {
			flag = "-o"
		}
		for _, name := range r.Interfaces {
			add(Goto(ifaceChain(frameChains[r.To.Kind].prefix, name)), flag, name)
		}
	case frame.Tracked:
		add(Accept(), state(established)...)
		add(Drop(), state("INVALID")...)
	case frame.Allow:
		add(Goto(allowChain))
	case frame.NoTrack:
		add(Goto(noTrackChain))
	}
	return out
}

var states = [...]string{frame.Established: established, frame.New: "NEW", frame.Translated: "DNAT", frame.Invalid: "INVALID"}

// headers returns the matches for r's protocols, ports and ICMPv6 types. Each element is one alternative, and needs its
// own iptables rule.
func headers(r *frame.Rule) (out [][]string) {
	for _, t := range r.ICMPv6 {
		out = append(out, []string{"-p", "ipv6-icmp", "-m", "icmp6", "--icmpv6-type", strconv.Itoa(int(t))})
	}
	for _, p := range r.Protocols {
		out = append(out, slices.Concat([]string{"-p", protocol(p)}, portMatch(p, "--sport", r.SrcPort), portMatch(p, "--dport", r.DstPort)))
	}
	return out
}

// matches returns the match arguments of a rule, in the order in which iptables-save prints them.
func (s *ruleset) matches(r *frame.Rule, header []string) []string {
	var m []string
	if r.Src.IsValid() {
		m = append(m, Source(r.Src)...)
	}
	if r.Dst.IsValid() {
		m = append(m, Destination(r.Dst)...)
	}
	m = append(append(append(m, s.link("-i", r.In)...), s.link("-o", r.Out)...), header...)
	if r.Forbidden {
		m = append(m, "-m", "connmark", "--mark", hexMask(s.marks.Forbidden, s.marks.Forbidden))
	}
	if r.State != frame.AnyState {
		m = append(m, state(states[r.State])...)
	}
	if r.Marked != 0 {
		m = append(m, marked(r.Marked)...)
	}
	if r.Unmarked != 0 {
		m = append(m, unmarked(r.Unmarked)...)
	}
	if r.ToPeer {
		m = append(m, "-m", "set", "--match-set", peerSet(s.family), "dst")
	}
	switch {
	case r.FromLocal:
		m = append(m, "-m", "addrtype", "--src-type", "LOCAL")
	case r.ToLocal:
		m = append(m, "-m", "addrtype", "--dst-type", "LOCAL")
	case r.NotFromLocal:
		m = append(m, "-m", "addrtype", "!", "--src-type", "LOCAL")
	}
	return m
}

func (s *ruleset) link(flag string, l frame.Link) []string {
	switch l {
	case "":
		return nil
	case frame.Workloads:
		return []string{flag, s.prefix + "+"}
	case frame.EgressLinks:
		return []string{flag, model.EgressDevice + "+"}
	case frame.Others:
		return []string{"!", flag, s.prefix + "+"}
	}
	return []string{flag, string(l)}
}

// portMatch returns the match for a port range. It prefers the tcp and udp matches, which iptables-nft translates to
// native expressions. A nil range matches any port.
func portMatch(proto uint8, flag string, ports *model.PortRange) []string {
	if ports == nil || *ports == (model.PortRange{Last: 65535}) { // iptables-save omits the full range for tcp and udp
		return nil
	}
	text := strconv.Itoa(int(ports.First))
	if ports.Last != ports.First {
		text += ":" + strconv.Itoa(int(ports.Last))
	}
	switch proto {
	case model.ProtocolTCP:
		return []string{"-m", "tcp", flag, text}
	case model.ProtocolUDP:
		return []string{"-m", "udp", flag, text}
	}
	return []string{"-m", "multiport", flag + "s", text}
}

// frame returns the frame for the current configuration.
func (s *ruleset) frame() *frame.Frame {
	family := policy.Family(s.family)
	return &frame.Frame{Marks: s.marks, Families: []policy.Family{family}, Host: s.host, IPVS: s.ipvs, Tunnels: map[policy.Family]model.EncapGuard{family: s.guard}}
}
