package trace

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
)

// Miss is an Allow rule that a packet fails to match in exactly one criterion.
type Miss struct {
	Chain policy.ChainID
	Index int    // policy.Rule.Index
	Wants string // the unmet criterion: "from role == \"front\"", "at port 5432"
	// Peer is the address that the rule does not select. It is invalid if only the port or the DNS name differs.
	Peer netip.Addr
	// Mismatch names the labels of Peer that do not match, or the exception that contains it.
	// NearMisses leaves it empty, because a Program has no labels.
	Mismatch string
}

func (m Miss) String() string {
	text := fmt.Sprintf("%s, %s rule %d, allows it %s", m.Chain.Policy, m.Chain.Direction, m.Index, m.Wants)
	if m.Mismatch != "" {
		text += ", but " + m.Mismatch
	}
	return text
}

// maxMisses limits the number of rules that are returned.
const maxMisses = 3

// NearMisses returns the Allow rules that a packet fails to match in only one criterion: the peer (for example its labels) or
// the destination port. It returns nil unless the packet was denied at the end of a tier.
func NearMisses(prog *policy.Program, p Packet, r *Result) (out []Miss) {
	if r.Allowed || len(r.Stages) == 0 {
		return nil
	}
	s := &r.Stages[len(r.Stages)-1]
	path := PathOf(prog, s)
	if s.Reason != ByTier || path == nil {
		return nil
	}
	w := way{prog: prog, pkt: p}
	for i := range path.Tiers {
		if path.Tiers[i].Name != s.Tier {
			continue
		}
		for _, id := range path.Tiers[i].Chains {
			for _, rule := range rulesFor(prog, id, &p) {
				m := Miss{Chain: id, Index: rule.Index}
				m.Wants, m.Peer = w.mismatch(rule, id.Direction)
				if rule.Action != policy.Allow || m.Wants == "" {
					continue
				}
				if out = append(out, m); len(out) == maxMisses {
					return out
				}
			}
		}
	}
	return out
}

// mismatch describes the only criterion of the rule that the packet does not match, or returns "" if there are several.
// If that criterion is the peer, it also returns the peer's address.
func (w *way) mismatch(r policy.Rule, d policy.Direction) (string, netip.Addr) {
	other, at, addr := &r.Src, "from ", w.pkt.Src
	if d == policy.Egress {
		other, at, addr = &r.Dst, "to ", w.pkt.Dst
	}
	peer := *other
	if other.Domains = nil; peer.Domains != nil && w.matches(&r, &w.pkt) {
		return at + peer.Domains.String(), netip.Addr{}
	}
	*other = peer
	other.Net, other.NotNet, other.In, other.NotIn = netip.Prefix{}, netip.Prefix{}, nil, nil
	if w.matches(&r, &w.pkt) {
		return at + w.describe(&peer), addr
	}
	*other = peer
	ports := r.Dst.Ports
	if r.Dst.Ports = nil; len(ports) == 0 || !w.matches(&r, &w.pkt) {
		return "", netip.Addr{}
	}
	var names []string
	for _, p := range ports {
		name := fmt.Sprint(p.First)
		if p.Last != p.First {
			name = fmt.Sprintf("%d to %d", p.First, p.Last)
		}
		names = append(names, name)
	}
	return "at port " + strings.Join(names, ", "), netip.Addr{}
}

// describe returns the networks and selectors that a rule's peer matches, as text.
func (w *way) describe(m *policy.Peer) string {
	var parts []string
	for _, n := range []struct {
		not string
		net netip.Prefix
	}{{"", m.Net}, {"not ", m.NotNet}} {
		if n.net.IsValid() {
			parts = append(parts, n.not+n.net.String())
		}
	}
	for _, id := range m.In {
		parts = append(parts, w.prog.Origins[id])
	}
	for _, id := range m.NotIn {
		parts = append(parts, "not "+w.prog.Origins[id])
	}
	return strings.Join(parts, " and ")
}

// PathOf returns the policies that were evaluated at a stage. It returns nil if the interface has no endpoint, and for
// stages other than workload, host and forward policy.
func PathOf(prog *policy.Program, s *Stage) *policy.Path {
	ep, ok := prog.Endpoints[s.Interface]
	if !ok || ep.ID != s.Endpoint {
		ep, ok = prog.Endpoints["*"]
	}
	if !ok {
		return nil
	}
	switch s.Point {
	case WorkloadIngress, HostIngress:
		return &ep.Ingress
	case WorkloadEgress, HostEgress:
		return &ep.Egress
	case ForwardIngress:
		return &ep.ForwardIngress
	case ForwardEgress:
		return &ep.ForwardEgress
	}
	return nil
}
