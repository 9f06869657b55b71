// Package firewall evaluates a packet against the host's other rules, in nftables and in both iptables backends. A
// packet that policy accepts in one base chain can still be dropped by another. The package never changes rules.
//
// It supports the matches that common host firewalls use (firewalld, ufw, Docker, hand-written rules). Results that
// depend on other matches are reported as uncertain.
package firewall

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/trace"
)

// Finding is a base chain that drops or may drop a packet.
type Finding struct {
	Where string // "table inet firewalld, chain filter_FORWARD"
	Drops bool   // false if the result depends on an unsupported match or an unspecified packet field
	// Refusal is set if a rule of kube-proxy certainly drops the packet.
	Refusal Refusal
	// BeforeDNAT is set if the chain sees the destination before it is translated.
	BeforeDNAT bool
}

// Rules holds the host firewall's chains for forwarded, incoming and outgoing packets.
type Rules struct {
	bases  []*chain
	chains map[[4]string]*chain // see sibling
	// foreign lists the families and tables that iptables cannot print, because nft(8) added rules to them.
	foreign  [][2]string
	allHooks bool // includes prerouting and postrouting
	// tables has the nftables tables that contain chains, by family and name.
	tables map[[2]string]bool
	// nat has the native nftables base chains of type nat, without kube-proxy's. Translate reads their rules.
	nat      []nft.Chain
	proxyNAT []*chain // kube-proxy's base chains of type nat
	dnat     *Rules   // the nat chains of one hook; nil before ReadNAT

	// Returned is set if our iptables rules return, rather than accept, packets from pods to the host.
	Returned bool
	// NoHostEndpoints is set if there are no host endpoints. Our rules then ignore packets that are not from or to a pod.
	NoHostEndpoints bool
	// Established evaluates packets with conntrack state established instead of new.
	Established bool
	// Invalid evaluates packets with conntrack state invalid.
	Invalid bool
	// TCPFlags are the flags of a TCP packet, or 0 if they are unknown.
	TCPFlags TCPFlags
	// NoTrack names what exempts the packet from conntrack, if that is not one of these rules.
	NoTrack string
	// ConnMark is the connection's mark when the packet arrives.
	ConnMark Mark
	// OwnMarks are the bits of the packet's mark that Causeway may have set when the filter chains see it.
	OwnMarks uint32
	// SkipOwn evaluates packets as if our iptables rules accepted none of them.
	SkipOwn bool
	// Masqueraded is set if the packet has kube-proxy's masquerade mark.
	Masqueraded bool
	// Exempt is set for a packet with numbers.ExemptMark, such as those of the egress tunnel and of the balancer.
	Exempt bool
	// ReturnInterface is the interface of the route to the packet's source, or empty if unknown.
	ReturnInterface string
}

type chain struct {
	Family, Table, Name string
	Type, Hook, Policy  string
	Prio                int
	program             string // such as iptables-nft; empty for a native nftables chain
	rules               [][]statement
	load                func() error // reads rules on first use; nil once they are read
}

// statement is a statement of a rule in the form of libnftables-json(5).
type statement map[string]json.RawMessage

func newStatement(name string, arg any) statement {
	text, err := json.Marshal(arg)
	if err != nil {
		panic(err) // arg holds only strings, numbers, slices and maps
	}
	return statement{name: text}
}

// sibling returns the key of the named chain in the same table.
func (c *chain) sibling(name string) [4]string { return [4]string{c.program, c.Family, c.Table, name} }

// beforeDNAT reports whether a base chain runs before destination NAT.
func (c *chain) beforeDNAT() bool {
	const dstnat = -100 // NF_IP_PRI_NAT_DST, linux/netfilter_ipv4.h
	return (c.Hook == "prerouting" || c.Hook == "output") && c.Prio < dstnat
}

// sees reports whether a base chain is on the hook, for the packet's IP family.
func (c *chain) sees(hook string, p *trace.Packet) bool {
	return c.Hook == hook && c.Family != map[bool]string{true: "ip6", false: "ip"}[p.Src.Is4()]
}

func (c *chain) String() string {
	if c.program != "" {
		return fmt.Sprintf("%s, table %s, chain %s", c.program, c.Table, c.Name)
	}
	return fmt.Sprintf("table %s %s, chain %s", c.Family, c.Table, c.Name)
}

// Read reads the input, forward and output filter rules in the thread's network namespace. It skips the nftables tables
// named in own. A kernel without nf_tables is not an error.
func Read(ctx context.Context, own ...string) (*Rules, error) {
	r := &Rules{chains: map[[4]string]*chain{}}
	return r, r.read(ctx, []iptables.Family{iptables.IPv4, iptables.IPv6}, []iptables.Table{iptables.Filter}, own)
}

// ReadAllHooks is like Read for one IP family, but includes prerouting, postrouting and the raw and mangle tables.
// It also includes kube-proxy's nftables table, which is read on demand: use the result in the same network namespace.
func ReadAllHooks(ctx context.Context, v6 bool, own ...string) (*Rules, error) {
	r := &Rules{chains: map[[4]string]*chain{}, allHooks: true}
	family := iptables.IPv4
	if v6 {
		family = iptables.IPv6
	}
	return r, r.read(ctx, []iptables.Family{family}, []iptables.Table{iptables.Raw, iptables.Mangle, iptables.Filter}, own)
}

func (r *Rules) read(ctx context.Context, families []iptables.Family, of []iptables.Table, own []string) error {
	var chains []nft.Chain
	if err := nft.With(func(conn *nft.Conn) (err error) {
		chains, err = conn.Chains(nft.AnyFamily)
		return err
	}); err != nil && !nft.Unsupported(err) {
		return fmt.Errorf("list nftables chains: %w", err)
	}
	r.tables = map[[2]string]bool{}
	for _, c := range chains {
		r.tables[[2]string{c.Table.Family.String(), c.Table.Name}] = true
	}
	if err := r.readIPTables(ctx, families, of); err != nil {
		return err
	}
	if r.allHooks {
		r.addKubeProxy(chains)
		own = append(slices.Clone(own), kubeProxyTable)
	}
	tables := map[nft.Table]bool{}
	for _, c := range chains {
		if c.Type == "nat" && !slices.Contains(own, c.Table.Name) && !r.byIPTables(newChain(c)) {
			r.nat = append(r.nat, c)
		}
		routed := c.Hook == "forward" || c.Hook == "input" || c.Hook == "output"
		looked := c.Type != "nat" && (routed || r.allHooks && (c.Hook == "prerouting" || c.Hook == "postrouting")) && !slices.Contains(own, c.Table.Name)
		if looked && !r.byIPTables(newChain(c)) {
			tables[c.Table] = true
		}
	}
	for t := range tables {
		part, err := r.readNFTable(t)
		if err != nil {
			return err
		}
		for _, c := range part {
			if (c.Type == "filter" || c.Type == "route") && !r.byIPTables(c) {
				r.bases = append(r.bases, c)
			}
		}
	}
	slices.SortStableFunc(r.bases, func(a, b *chain) int { return cmp.Or(cmp.Compare(a.Prio, b.Prio), cmp.Compare(a.String(), b.String())) })
	return nil
}

// byIPTables reports whether a base chain was already read through iptables-nft. Its table may also have native chains.
func (r *Rules) byIPTables(c *chain) bool {
	return (c.Family == "ip" || c.Family == "ip6") && slices.Contains([]string{"filter", "mangle", "raw", "security", "nat"}, c.Table) &&
		hooks[c.Name] == c.Hook && !slices.Contains(r.foreign, [2]string{c.Family, c.Table})
}

// Evaluate returns the base chains that drop or may drop the packet. An unspecified address, port 0 and interface "*" count
// as unknown, so matches on them are uncertain.
func (r *Rules) Evaluate(p trace.Packet) []Finding {
	var out []Finding
	r.traverse(p, r.hooksOf(p), func(c *chain, w *walk, end verdict, sure bool) {
		if c.isNAT() || end != drops && sure {
			return
		}
		f := Finding{Where: c.String(), Drops: sure, BeforeDNAT: c.beforeDNAT()}
		if sure {
			f.Refusal = w.refusal
		}
		out = append(out, f)
	})
	return out
}

// EvaluatePrerouting is Evaluate for the chains of the hook prerouting with a priority from first to last.
func (r *Rules) EvaluatePrerouting(p trace.Packet, first, last int) []Finding {
	part := *r
	part.bases = slices.DeleteFunc(slices.Clone(r.bases), func(c *chain) bool {
		return c.Hook != "prerouting" || c.Prio < first || c.Prio > last
	})
	return part.Evaluate(p)
}

// hooksOf returns the netfilter hooks that the packet traverses, limited to those that were read.
func (r *Rules) hooksOf(p trace.Packet) (hooks []string) {
	switch {
	case p.In == "" && p.Out == "":
		return nil
	case p.In == "":
		hooks = []string{"output", "postrouting"}
	case p.Out == "":
		hooks = []string{"prerouting", "input"}
	default:
		hooks = []string{"prerouting", "forward", "postrouting"}
	}
	if !r.allHooks {
		hooks = slices.DeleteFunc(hooks, func(h string) bool { return strings.HasSuffix(h, "routing") })
	}
	return hooks
}
