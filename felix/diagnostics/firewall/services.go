package firewall

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/trace"
)

// Backend is a possible DNAT destination of a connection to a Service.
type Backend struct {
	To          netip.AddrPort
	Masqueraded bool // masqueraded to a node address
}

// Translation is the result of the DNAT rules for the first packet of a connection.
type Translation struct {
	// Backends are the possible destinations. The kernel usually selects one of them at random.
	Backends []Backend
	// Doubt names a chain with a rule that cannot be evaluated and that may change the destination or the masquerading.
	Doubt string
	// IPVS is set if the destination is an IPVS virtual service. It may have no backends.
	IPVS bool
	// Admitted is set if the packet passed kube-proxy's iptables rules for loadBalancerSourceRanges, or there are none.
	Admitted bool
	// Service is set if kube-proxy's rules have the backends, rather than another program's.
	Service bool
	// ClusterCIDR is set if kube-proxy masquerades the packet because its source is outside of this range.
	ClusterCIDR netip.Prefix

	external bool // the packet entered kube-proxy's chain for node ports, external IPs and LoadBalancer addresses
}

// Translate evaluates the nat chains of iptables and nftables, and IPVS. r must come from ReadAllHooks.
func (r *Rules) Translate(ctx context.Context, p trace.Packet) (Translation, error) {
	servers, virtual := ipvsService(p)
	return r.translate(ctx, p, servers, virtual)
}

func (r *Rules) translate(ctx context.Context, p trace.Packet, servers []netip.AddrPort, virtual bool) (Translation, error) {
	if err := r.ReadNAT(ctx, p); err != nil {
		return Translation{}, err
	}
	s, nat := &services{}, r.dnat
	state := r.beforeNAT(p)
	if len(nat.foreign) > 0 {
		s.Doubt = "table " + nat.foreign[0][0] + " nat"
	}
	for _, c := range nat.bases {
		s.base, s.skipped = c.String(), ""
		(&walk{rules: nat, pkt: &p, base: c, state: state, services: s}).chain(c, 0)
		s.Service = s.Service || c.Table == kubeProxyTable && len(s.Backends) > 0
		if len(s.Backends) > 0 && s.Doubt == "" { // only the first translation applies
			return s.Translation, nil
		}
	}
	s.IPVS = virtual
	for _, to := range servers {
		s.addBackend(&p, to)
	}
	if virtual {
		s.Doubt = cmp.Or(s.Doubt, s.markDoubt)
	}
	return s.Translation, nil
}

// ReadNAT reads the nat chains that the packet meets before it is routed. Rules keeps them, so it serves one packet.
func (r *Rules) ReadNAT(ctx context.Context, p trace.Packet) (err error) {
	if r.dnat == nil {
		r.dnat, err = r.readNAT(ctx, firstHook(&p), &p)
	}
	return err
}

// readNAT returns the nat chains of a hook in the order of their priorities.
func (r *Rules) readNAT(ctx context.Context, hook string, p *trace.Packet) (*Rules, error) {
	nat := &Rules{chains: maps.Clone(r.chains), tables: r.tables, bases: slices.Clone(r.proxyNAT), NoHostEndpoints: true}
	family := map[bool]iptables.Family{true: iptables.IPv4, false: iptables.IPv6}[p.Dst.Is4()]
	if err := nat.readIPTables(ctx, []iptables.Family{family}, []iptables.Table{iptables.NAT}); err != nil {
		return nil, err
	}
	read := map[nft.Table]bool{}
	for _, base := range r.nat {
		c := newChain(base)
		if !c.sees(hook, p) {
			continue
		}
		if !read[base.Table] {
			read[base.Table] = true
			if _, err := nat.readNFTable(base.Table); err != nil {
				return nil, err
			}
		}
		if c = nat.chains[c.sibling(c.Name)]; c != nil {
			nat.bases = append(nat.bases, c)
		}
	}
	nat.bases = slices.DeleteFunc(nat.bases, func(c *chain) bool { return !c.sees(hook, p) })
	slices.SortStableFunc(nat.bases, func(a, b *chain) int { return cmp.Compare(a.Prio, b.Prio) })
	return nat, nil
}

// services collects the DNAT destinations that a walk encounters. A nil *services collects nothing.
type services struct {
	Translation
	base       string // the base chain that is being evaluated
	masquerade bool
	// The following fields name a chain with a rule that cannot be evaluated, or are empty. The walk is inside the
	// verdict of that rule, is past a verdict that may have ended it, or is past a possible masquerade mark.
	inside, skipped, markDoubt string
}

// destination is the argument of a dnat statement. Addr is a string or, for random selection, a map whose values are
// addresses or address and port pairs.
type destination struct {
	Addr json.RawMessage `json:"addr"`
	Port uint16          `json:"port,omitempty"`
}

// all returns the possible destinations. Port 0 means that the port is not translated.
func (d *destination) all() (out []netip.AddrPort) {
	var one netip.Addr
	if json.Unmarshal(d.Addr, &one) == nil {
		return []netip.AddrPort{netip.AddrPortFrom(one, d.Port)}
	}
	var choice struct {
		Map struct {
			Data struct{ Set [][2]json.RawMessage }
		}
	}
	_ = json.Unmarshal(d.Addr, &choice) // any other form yields no destination
	for _, pair := range choice.Map.Data.Set {
		var both struct{ Concat [2]json.RawMessage }
		port := d.Port
		if json.Unmarshal(pair[1], &one) != nil && (json.Unmarshal(pair[1], &both) != nil || json.Unmarshal(both.Concat[0], &one) != nil || json.Unmarshal(both.Concat[1], &port) != nil) {
			continue
		}
		out = append(out, netip.AddrPortFrom(one, port))
	}
	return out
}

// add records the destinations of a dnat statement.
func (s *services) add(p *trace.Packet, arg json.RawMessage) {
	var d destination
	if s == nil || json.Unmarshal(arg, &d) != nil {
		return
	}
	all := slices.DeleteFunc(d.all(), func(to netip.AddrPort) bool { return !to.Addr().IsValid() })
	if len(all) == 0 { // a range, or a named map
		s.unreadable()
	}
	s.Doubt = cmp.Or(s.Doubt, s.inside, s.skipped, s.markDoubt)
	if s.inside != "" {
		return
	}
	for _, to := range all {
		s.addBackend(p, netip.AddrPortFrom(to.Addr(), cmp.Or(to.Port(), p.DstPort)))
	}
}

func (s *services) addBackend(p *trace.Packet, to netip.AddrPort) {
	// Hairpin traffic is masqueraded, because a pod drops packets that arrive with its own source address.
	b := Backend{To: to, Masqueraded: s.masquerade || to.Addr() == p.Src}
	if !slices.Contains(s.Backends, b) {
		s.Backends = append(s.Backends, b)
	}
}

// unreadable records a chain, target or map that may translate the packet and cannot be evaluated.
func (s *services) unreadable() {
	if s != nil {
		s.Doubt = cmp.Or(s.Doubt, s.inside, s.base)
	}
}

// enter starts a statement of a rule in c. The rule may be uncertain, or apply to a random share of the connections. In
// both cases its masquerade mark does not apply to the rules that follow. The argument of leave is true if the
// statement ends the chain.
func (s *services) enter(c *chain, uncertain, random bool) (leave func(over bool)) {
	if s == nil || !uncertain && !random {
		return func(bool) {}
	}
	masquerade, inside := s.masquerade, s.inside
	if uncertain {
		s.inside = cmp.Or(inside, c.String())
	}
	return func(over bool) {
		if uncertain && over {
			s.skipped = cmp.Or(s.skipped, s.inside)
		}
		if uncertain && s.masquerade != masquerade {
			s.markDoubt = cmp.Or(s.markDoubt, s.inside)
		}
		s.masquerade, s.inside = masquerade, inside
	}
}

// masqueradeChains mark a packet for masquerading: kube-proxy's, and that of the CNI plugin portmap.
var masqueradeChains = []string{"KUBE-MARK-MASQ", "CNI-HOSTPORT-SETMARK"}

func (s *services) masquerades() bool { return s != nil && s.masquerade }

// jumped records a jump to a chain.
func (s *services) jumped(chain string) {
	if s != nil {
		s.masquerade = s.masquerade || slices.Contains(masqueradeChains, chain)
		s.Service = s.Service || isServiceChain(chain)
		s.Admitted = s.Admitted || strings.HasPrefix(chain, "KUBE-EXT-")
		s.external = s.external || s.Admitted || strings.HasPrefix(chain, "external-")
	}
}

// marked records that a rule set the packet mark. In kube-proxy's table that always means masquerading.
func (s *services) marked(c *chain) {
	if s != nil && c.Table == kubeProxyTable {
		s.masquerade = true
	}
}

// choiceMap is a verdict map whose key is a random number or a hash.
type choiceMap struct {
	Key  struct{ Numgen, Jhash json.RawMessage }
	Data struct{ Set [][2]json.RawMessage }
}

// isChoice reports whether the argument of a vmap statement is a choiceMap.
func (s *services) isChoice(arg json.RawMessage) bool {
	var m choiceMap
	return s != nil && json.Unmarshal(arg, &m) == nil && (m.Key.Numgen != nil || m.Key.Jhash != nil)
}

// followAllBranches evaluates every branch of a choiceMap.
func (s *services) followAllBranches(w *walk, c *chain, arg json.RawMessage, level int) {
	var m choiceMap
	_ = json.Unmarshal(arg, &m) // isChoice has parsed it
	for _, pair := range m.Data.Set {
		var to statement
		_ = json.Unmarshal(pair[1], &to)
		for name, target := range to {
			leave := w.enter(c, false, true)
			_, over := w.verdict(c, name, target, level)
			leave(over)
		}
	}
}
