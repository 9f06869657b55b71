package nftables

import (
	"fmt"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/frame"
	"github.com/causeway-net/causeway/internal/model"
)

// dialect is what rules of policy need to know to become rules of nftables.
type dialect struct {
	marks policy.Marks
	nflog bool // report denied packets by NFLOG to felix/diagnostics/denied
}

func setBits(bits uint32) string   { return fmt.Sprintf("meta mark set meta mark or %#x", bits) }
func clearBits(bits uint32) string { return fmt.Sprintf("meta mark set meta mark and %#x", ^bits) }

// and joins the parts of a rule.
func and(parts ...string) string {
	return strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), " ")
}

// policyChain names the chain of a policy, and chain6 the chain that it leaves IPv6 to.
func (d dialect) policyChain(id policy.ChainID) string { return "p-" + frame.PolicyHash(id, d.marks) }

func (d dialect) chain6(id policy.ChainID) string { return d.policyChain(id) + "-6" }

// ifaceChain names a chain of an interface. A hash is longer than any interface's name.
func ifaceChain(prefix, name string) string {
	if !identifier(name) {
		return prefix + frame.Hash(name)
	}
	return prefix + name
}

// chainsOf makes the chains of a policy; v6 is nil where IPv6 meets no rule.
func (d dialect) chainsOf(c *policy.Chain) (v4, v6 *chain) {
	leave := rule{text: "meta nfproto ipv6 return", comment: c.ID.String()}
	if rules := d.rules(nil, c.ID, c.IPv6, policy.IPv6); len(rules) > 0 {
		v6 = &chain{name: d.chain6(c.ID), rules: rules}
		leave.text = "meta nfproto ipv6 goto " + v6.name
	}
	return &chain{name: d.policyChain(c.ID), rules: d.rules([]rule{leave}, c.ID, c.IPv4, policy.IPv4)}, v6
}

func (d dialect) rules(out []rule, id policy.ChainID, from []policy.Rule, f policy.Family) []rule {
	for i := range from {
		for _, text := range d.rule(&from[i], f) {
			out = append(out, rule{text, remark(id, &from[i])})
		}
	}
	return out
}

// remark tells who reads the table which rule of which policy a rule comes of.
func remark(id policy.ChainID, r *policy.Rule) string { return fmt.Sprintf("%d %s", r.Index, id) }

// spread is up to how many ports or ranges become a rule each. More are a set of the rule's
// own, which nft asks the kernel for whenever anything changes.
const spread = 4

// rule makes the rules of nftables that r comes to.
func (d dialect) rule(r *policy.Rule, f policy.Family) []string {
	if r.NotProtocol != 0 && r.NotProtocol == r.Protocol || r.Dst.Domains != nil {
		return nil // matches nothing
	}
	head, ok := d.match(r, f)
	if !ok {
		return nil
	}
	end := d.action(r)
	var out []string
	for _, src := range portMatches("th sport", r.Src.Ports) {
		for _, dst := range portMatches("th dport", r.Dst.Ports) {
			out = append(out, and(head, src, dst, end))
		}
	}
	return out
}

func portRange(p model.PortRange) string {
	if p.First == p.Last {
		return fmt.Sprint(p.First)
	}
	return fmt.Sprintf("%d-%d", p.First, p.Last)
}

// portMatches are the ways to match ports, one of which must; no ports are one empty match.
func portMatches(what string, ports []model.PortRange) []string {
	if len(ports) == 0 {
		return []string{""}
	}
	var list []string
	for _, p := range ports {
		list = append(list, portRange(p))
	}
	if len(list) > spread {
		return []string{what + " { " + strings.Join(list, ", ") + " }"}
	}
	for i := range list {
		list[i] = what + " " + list[i]
	}
	return list
}

// maxNotPorts is how many excluded ranges are compared one by one. Each takes two of a rule's 128 expressions
// (NFT_RULE_MAXEXPRS, net/netfilter/nf_tables_api.c). More are a set.
const maxNotPorts = 16

// notPortMatches returns matches that all hold if the port is in none of the ranges.
func notPortMatches(what string, ports []model.PortRange) []string {
	if len(ports) > maxNotPorts {
		return portMatches(what+" !=", ports)
	}
	var out []string
	for _, p := range ports {
		// Always a range: nft 1.0.6 makes one comparison of "sport != 80 dport != 81", which is false only
		// for packets that have both ports.
		out = append(out, fmt.Sprintf("%s != %d-%d", what, p.First, p.Last))
	}
	return out
}

func (d dialect) action(r *policy.Rule) string {
	switch r.Action {
	case policy.Allow:
		return "counter " + setBits(d.marks.Accept) + " return"
	case policy.Pass:
		return "counter " + setBits(d.marks.Pass) + " return"
	case policy.Deny:
		return "counter " + d.deny()
	case policy.Return:
		if r.Would == policy.Deny && d.nflog {
			return "counter goto " + stagedChain
		}
		return "counter return"
	case policy.Log:
		limit := ""
		if r.Log.Limit != "" {
			limit = fmt.Sprintf("limit rate %s burst %d packets ", r.Log.Limit, r.Log.Burst)
		}
		return fmt.Sprintf("%scounter log prefix \"%s \" level notice", limit, plain(r.Log.Prefix))
	}
	return "counter" // policy.Count
}

// ip begins what is asked about addresses.
func ip(f policy.Family) string {
	if f == policy.IPv6 {
		return "ip6"
	}
	return "ip"
}

// match is everything that r asks for, but its lists of ports that one of must match. ok is false when nothing can.
func (d dialect) match(r *policy.Rule, f policy.Family) (text string, ok bool) {
	var m []string
	ends := []struct {
		peer       *policy.Peer
		addr, port string
	}{{&r.Src, ip(f) + " saddr", "th sport"}, {&r.Dst, ip(f) + " daddr", "th dport"}}
	for _, e := range ends {
		if n := e.peer.Net; n.IsValid() && n.Bits() > 0 {
			m = append(m, e.addr+" "+n.Masked().String())
		}
		if n := e.peer.NotNet; n.IsValid() {
			if n.Bits() == 0 {
				return "", false
			}
			m = append(m, e.addr+" != "+n.Masked().String())
		}
	}
	if r.Protocol != 0 {
		m = append(m, fmt.Sprintf("meta l4proto %d", r.Protocol))
	} else if r.NotProtocol != 0 {
		m = append(m, fmt.Sprintf("meta l4proto != %d", r.NotProtocol))
	}
	m = append(m, icmp(r.ICMP, f, false)...)
	m = append(m, icmp(r.NotICMP, f, true)...)
	for _, e := range ends {
		ask := func(not string, ids []policy.SetID, port bool) {
			for _, id := range ids {
				what := e.addr
				switch k, _, _ := policy.KindOf(id); {
				case port:
					what += " . meta l4proto . " + e.port
				case k == policy.SetNet:
					what = netKey(e.addr, f)
				}
				m = append(m, what+" "+not+"@"+setName(id))
			}
		}
		ask("", e.peer.In, false)
		ask("!= ", e.peer.NotIn, false)
		m = append(m, notPortMatches(e.port, e.peer.NotPorts)...)
		ask("", e.peer.InPort, true)
		ask("!= ", e.peer.NotInPort, true)
	}
	if r.Confirmed {
		m = append(m, "ct status confirmed")
	}
	return and(m...), true
}

func icmp(m *policy.ICMPMatch, f policy.Family, not bool) []string {
	if m == nil {
		return nil
	}
	name := "icmp"
	if f == policy.IPv6 {
		name = "icmpv6"
	}
	unless := ""
	if not {
		unless = "!= "
	}
	switch {
	case m.AnyCode:
		return []string{fmt.Sprintf("%s type %s%d", name, unless, m.Type)}
	case not: // as one field: neither alone may differ
		return []string{fmt.Sprintf("%s type . %s code != { %d . %d }", name, name, m.Type, m.Code)}
	}
	return []string{fmt.Sprintf("%s type %d %s code %d", name, m.Type, name, m.Code)}
}
