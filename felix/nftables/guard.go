package nftables

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/frame"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// The guard of encapsulation: chains, sets of the nodes that may send, and of those whose packets were dropped.
const (
	encapGuard    = "encap-guard"
	encapDrop     = "encap-drop"
	encapNodes4   = "encap-sources-4"
	encapNodes6   = "encap-sources-6"
	encapDropped4 = "encap-dropped-4"
	encapDropped6 = "encap-dropped-6"
)

// guard is which encapsulated packets this node accepts.
type guard struct {
	families [2]model.EncapGuard
	host     []model.HostTunnel
}

// Guard drops encapsulated packets to this node that no node sent, and all that workloads send, as iptables.EncapGuard
// does; see there for the reasons. It returns when that is in force, or with the reason why it is not; it is
// retried nevertheless. Until the first call the guard of an earlier agent stays.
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

// beginGuard keeps the guard of an earlier agent.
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

// ofAdoptedGuard reports whether the guard of an earlier agent is in force and may use the set, which the kernel then
// refuses to delete.
func (t *table) ofAdoptedGuard(set string) bool {
	c := t.chains[encapGuard]
	return c != nil && c.adopt && strings.HasPrefix(set, "encap-")
}

func (s *ruleset) guard(g *guard) {
	if c := s.t.chains[encapGuard]; c != nil && c.adopt {
		s.t.all() // prunes its sets
	}
	c := &chain{name: encapGuard}
	for i, f := range []policy.Family{policy.IPv4, policy.IPv6} {
		x, v := s.t.sets[[]string{encapNodes4, encapNodes6}[i]], &g.families[i]
		s.members(x, v.Sources)
		packets := fmt.Sprintf("meta nfproto ipv%d meta l4proto ", f)
		if v.IPIP && f == policy.IPv4 {
			var others []string
			for _, t := range g.host {
				var ends []string
				if t.Remote.IsValid() {
					ends = append(ends, "ip saddr "+t.Remote.String())
				}
				if t.Local.IsValid() {
					ends = append(ends, "ip daddr "+t.Local.String())
				}
				others = append(others, and(ends...))
			}
			s.look(c, x, "IPIP", packets+"4", v.PodsIPIP, others)
		}
		if v.VXLANPort != 0 {
			var others []string
			if v.VXLANVNI != 0 { // RFC 7348, section 5. What is too short to tell does not match
				others = []string{fmt.Sprintf("@th,96,24 != %#x", v.VXLANVNI)}
			}
			s.look(c, x, "VXLAN", fmt.Sprintf("%s17 th dport %d", packets, v.VXLANPort), v.PodsVXLAN, others)
		}
	}
	if s.guarding = len(c.rules) > 0; s.guarding {
		s.put("/encap-guard", []*chain{c})
	} else {
		s.put("/encap-guard", nil)
	}
	s.hosts()
}

// look guards packets of one kind, but others, which are for devices that are not ours.
func (s *ruleset) look(c *chain, nodes *set, what, packets string, pods bool, others []string) {
	add := func(fallback bool, comment string, parts ...string) {
		r := rule{and(parts...), comment}
		if c.rules = append(c.rules, r); fallback {
			c.fallback = append(c.fallback, r)
		}
	}
	if !pods {
		add(true, what+" of a pod's own making", s.link("iifname", frame.Workloads), packets, "counter drop")
	}
	for _, m := range others {
		add(true, what+" for a device of the host's own", packets, m, "return")
	}
	add(false, what+" that no node sent", packets, "fib daddr type local", netKey(ip(nodes.family)+" saddr", nodes.family), "!= @"+nodes.name, "goto", encapDrop)
	c.fallback = append(c.fallback, rule{and(packets, "fib daddr type local goto", encapDrop), what + " that no node sent"})
}

// members gives a set these prefixes, but those that others hold: ranges of one set must not overlap.
func (s *ruleset) members(x *set, nets []netip.Prefix) {
	want := map[string]bool{}
	for _, n := range nets {
		held := func(o netip.Prefix) bool { return o.Bits() < n.Bits() && o.Contains(n.Addr()) }
		if !slices.ContainsFunc(nets, held) {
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

// Dropped counts the encapsulated packets that Guard has dropped because no node sent them, and lists their sources of
// the last hour, sorted.
func (p *Policy) Dropped(ctx context.Context) (packets uint64, from []netip.Addr) {
	// Where it fails there is nothing to tell; the table's own trouble is reported by Status.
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
