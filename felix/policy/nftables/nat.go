package nftables

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// The chains for source NAT.
const (
	natChain     = "nat-postrouting"
	natOutgoing4 = "nat-outgoing-4"
	natOutgoing6 = "nat-outgoing-6"
)

// natBase runs after the source NAT of kube-proxy and iptables (priority 100), so that their masquerading takes
// precedence.
var natBase = base{hook: "postrouting", priority: 110, nat: true}

// SetNAT sets the source NAT rules for outgoing connections, like iptables.NATOutgoing. The previous agent's rules are
// kept until the first call.
func (p *Policy) SetNAT(v4, v6 model.OutgoingNAT) {
	p.add(step{change: func(s *ruleset) { s.nat([2]model.OutgoingNAT{v4, v6}) }})
}

// beginNAT adopts the previous agent's NAT chains.
func (s *ruleset) beginNAT() {
	var chains []*chain
	for _, name := range []string{natChain, natOutgoing4, natOutgoing6} {
		if is, exists := s.t.actual.chains[name]; exists {
			c := &chain{name: name, adopt: true}
			if is.base != (base{}) {
				c.base = &is.base
			}
			chains = append(chains, c)
		}
	}
	s.put("/nat", chains)
}

// nat generates the NAT chains. An existing base chain is kept even if it has no rules. The kernel translates
// established connections only while a chain of type nat exists (nf_nat_register_fn).
func (s *ruleset) nat(families [2]model.OutgoingNAT) {
	open := []rule{} // if the kernel rejects the NAT rules, packets pass untranslated
	root := &chain{name: natChain, base: &natBase, fallback: open}
	chains := []*chain{root}
	for i, f := range []policy.Family{policy.IPv4, policy.IPv6} {
		n := &families[i]
		if len(n.Sources) == 0 {
			continue
		}
		c := &chain{name: []string{natOutgoing4, natOutgoing6}[i], fallback: open}
		outInterface := ""
		if n.Interface != "" {
			outInterface = "oifname " + quoted(strings.Replace(n.Interface, "+", "*", 1))
		}
		for _, p := range n.Sources {
			root.rules = append(root.rules, rule{text: and(ip(f), "saddr", p.Masked().String(), outInterface, "jump", c.name)})
		}
		for _, p := range n.Exempt {
			c.rules = append(c.rules, rule{text: and(ip(f), "daddr", p.Masked().String(), "return")})
		}
		if n.VXLANPort != 0 {
			c.rules = append(c.rules, rule{text: fmt.Sprintf("meta l4proto 17 th dport %d return", n.VXLANPort)})
		}
		if n.Ports != (model.PortRange{}) {
			c.rules = append(c.rules, rule{text: "meta l4proto { 6, 17 } " + translate(f, n.Address, ":"+portRange(n.Ports))})
		}
		c.rules = append(c.rules, rule{text: translate(f, n.Address, "")})
		chains = append(chains, c)
	}
	if s.masqueradeTunnels { // without random ports, so that packets that have the tunnel's address are not changed
		for t := range model.Tunnel(model.Tunnels) {
			root.rules = append(root.rules, rule{text: and("oifname", quoted(t.Device()), "fib saddr type local masquerade")})
		}
	}
	if _, exists := s.t.actual.chains[natChain]; len(root.rules) == 0 && !exists {
		chains = nil
	}
	s.put("/nat", chains)
}

// translate returns the snat statement for source, or masquerade if source is the zero Addr. Ports are fully random.
// That makes it unlikely that two concurrent connections get the same port, which would drop the first packet of one.
func translate(f policy.Family, source netip.Addr, ports string) string {
	switch {
	case !source.IsValid() && ports == "":
		return "masquerade fully-random"
	case !source.IsValid():
		return fmt.Sprintf("masquerade to %s fully-random", ports)
	case source.Is6() && ports != "":
		return fmt.Sprintf("snat ip6 to [%s]%s fully-random", source, ports)
	}
	return fmt.Sprintf("snat %s to %s%s fully-random", ip(f), source, ports)
}
