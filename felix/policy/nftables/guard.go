package nftables

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
)

// The chains and sets of the encapsulation guard. The sets hold the allowed node addresses and the sources of dropped
// packets.
const (
	encapGuard    = "encap-guard"
	encapDrop     = "encap-drop"
	encapNodes4   = "encap-sources-4"
	encapNodes6   = "encap-sources-6"
	encapDropped4 = "encap-dropped-4"
	encapDropped6 = "encap-dropped-6"
)

// guard describes the encapsulated packets that this node accepts, per family.
type guard struct {
	families [2]model.EncapGuard
	host     []model.HostTunnel
}

// Guard drops encapsulated packets that are addressed to this node and do not come from a node, and encapsulated
// packets that workloads send. See iptables.EncapGuard for the reasons. It returns when the rules are programmed or
// have failed. Failed rules are retried in the background. The previous agent's guard is kept until the first call.
func (p *Policy) Guard(ctx context.Context, families [2]model.EncapGuard, host []model.HostTunnel) error {
	g := guard{families, slices.Clone(host)}
	s := p.add(step{change: func(s *ruleset) { s.guard(&g) }})
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.await(ctx, []*step{s}); err != nil {
		return err
	}
	if !s.done {
		return p.err
	}
	return p.table.refusals(map[string]bool{encapGuard: true, encapDrop: true, encapNodes4: true, encapNodes6: true})
}

// beginGuard declares the guard's sets and drop chain at startup, and adopts the previous agent's guard.
func (s *ruleset) beginGuard() {
	for _, x := range []set{
		{name: encapNodes4, kind: kindNet, family: policy.IPv4}, {name: encapNodes6, kind: kindNet, family: policy.IPv6},
		{name: encapDropped4, kind: kindRecent, family: policy.IPv4}, {name: encapDropped6, kind: kindRecent, family: policy.IPv6},
	} {
		if is := s.t.actual.sets[x.name]; is != nil && is.keyLen == x.keyLen() && x.kind == kindNet {
			x.members = map[string]string{}
			for key := range is.members {
				x.members[key] = ""
			}
		}
		s.t.setSet(&x)
	}
	s.put("/encap-drop", []*chain{{name: encapDrop, rules: []rule{
		{text: "meta nfproto ipv4 update @" + encapDropped4 + " { ip saddr }"},
		{text: "meta nfproto ipv6 update @" + encapDropped6 + " { ip6 saddr }"},
		{"counter drop", "encapsulated, and no node sent it"},
	}}})
	if _, s.guarding = s.t.actual.chains[encapGuard]; s.guarding {
		s.put("/encap-guard", []*chain{{name: encapGuard, adopt: true}})
	}
}

// usedByAdoptedGuard reports whether the previous agent's guard is still active and may refer to the set. The kernel
// refuses to delete a set that a rule refers to.
func (t *table) usedByAdoptedGuard(set string) bool {
	c := t.chains[encapGuard]
	return c != nil && c.adopt && strings.HasPrefix(set, "encap-")
}

func (s *ruleset) guard(g *guard) {
	if c := s.t.chains[encapGuard]; c != nil && c.adopt {
		s.t.all() // prune the sets of the adopted guard
	}
	c := &chain{name: encapGuard}
	for i, f := range []policy.Family{policy.IPv4, policy.IPv6} {
		x, v := s.t.sets[[]string{encapNodes4, encapNodes6}[i]], &g.families[i]
		s.members(x, v.Sources)
		packets := fmt.Sprintf("meta nfproto ipv%d meta l4proto ", f)
		if v.IPIP && f == policy.IPv4 {
			var exempt []string
			for _, t := range g.host {
				var ends []string
				if t.Remote.IsValid() {
					ends = append(ends, "ip saddr "+t.Remote.String())
				}
				if t.Local.IsValid() {
					ends = append(ends, "ip daddr "+t.Local.String())
				}
				exempt = append(exempt, and(ends...))
			}
			s.addGuardRules(c, x, "IPIP", packets+"4", v.PodsIPIP, exempt)
		}
		if v.VXLANPort != 0 {
			var exempt []string
			if v.VXLANVNI != 0 { // RFC 7348, section 5. A packet too short to have a VNI does not match.
				exempt = []string{fmt.Sprintf("@th,96,24 != %#x", v.VXLANVNI)}
			}
			s.addGuardRules(c, x, "VXLAN", fmt.Sprintf("%s17 th dport %d", packets, v.VXLANPort), v.PodsVXLAN, exempt)
		}
	}
	if s.guarding = len(c.rules) > 0; s.guarding {
		s.put("/encap-guard", []*chain{c})
	} else {
		s.put("/encap-guard", nil)
	}
	s.hosts()
}

// addGuardRules appends the rules for one encapsulation, which the expression packets matches. pods allows workloads to
// send such packets. Packets that match an element of exempt belong to the host's own tunnel devices, and skip the
// source check.
func (s *ruleset) addGuardRules(c *chain, nodes *set, protocol, packets string, pods bool, exempt []string) {
	add := func(fallback bool, comment string, parts ...string) {
		r := rule{and(parts...), comment}
		if c.rules = append(c.rules, r); fallback {
			c.fallback = append(c.fallback, r)
		}
	}
	if !pods {
		add(true, protocol+" of a pod's own making", s.link("iifname", frame.Workloads), packets, "counter drop")
	}
	for _, m := range exempt {
		add(true, protocol+" for a device of the host's own", packets, m, "return")
	}
	add(false, protocol+" that no node sent", packets, "fib daddr type local", netKey(ip(nodes.family)+" saddr", nodes.family), "!= @"+nodes.name, "goto", encapDrop)
	c.fallback = append(c.fallback, rule{and(packets, "fib daddr type local goto", encapDrop), protocol + " that no node sent"})
}

// members replaces the members of a set with nets. It skips prefixes that another prefix contains, because the ranges
// in a set must not overlap.
func (s *ruleset) members(x *set, nets []netip.Prefix) {
	want := map[string]bool{}
	for _, n := range nets {
		covers := func(o netip.Prefix) bool { return o.Bits() < n.Bits() && o.Contains(n.Addr()) }
		if !slices.ContainsFunc(nets, covers) {
			want[x.memberKey(policy.Member{Prefix: n.Masked()})] = true
		}
	}
	for key := range x.members {
		if !want[key] {
			s.t.removeMember(x.name, key)
		}
	}
	for key := range want {
		s.t.setMember(x.name, key, "")
	}
}

// Dropped returns the number of encapsulated packets that Guard dropped because their source is not a node. It also
// returns the sources seen in the last hour, sorted.
func (p *Policy) Dropped(ctx context.Context) (packets uint64, from []netip.Addr) {
	// On an error the count is 0. Status reports problems with the table.
	_ = p.kernel.Count(ctx, encapDrop, func(_, _ string, n, _ uint64) { packets += n })
	if packets == 0 {
		return 0, nil
	}
	for _, name := range []string{encapDropped4, encapDropped6} {
		keys, err := p.kernel.Members(ctx, name)
		if err != nil {
			continue
		}
		for _, key := range keys {
			if a, ok := netip.AddrFromSlice([]byte(key)); ok {
				from = append(from, a)
			}
		}
	}
	slices.SortFunc(from, netip.Addr.Compare)
	return packets, from
}
