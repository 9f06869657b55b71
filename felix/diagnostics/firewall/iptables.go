package firewall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/internal/numbers"
)

// hooks maps the built-in iptables chains to netfilter hooks.
var hooks = map[string]string{"INPUT": "input", "FORWARD": "forward", "OUTPUT": "output", "PREROUTING": "prerouting", "POSTROUTING": "postrouting"}

// priorities has the hook priorities of the tables that run before filter (linux/netfilter_ipv4.h).
var priorities = map[iptables.Table]int{iptables.Raw: -300, iptables.Mangle: -150, iptables.NAT: -100}

// readIPTables adds the given tables of both iptables backends, because a packet traverses both.
func (r *Rules) readIPTables(ctx context.Context, families []iptables.Family, tables []iptables.Table) error {
	cache := optionCache{}
	for _, f := range families {
		for _, t := range tables {
			for _, b := range []iptables.Backend{iptables.NFT, iptables.Legacy} {
				err := r.readTable(ctx, cache, f, b, t)
				if errors.Is(err, iptables.ErrForeign) {
					r.foreign = append(r.foreign, [2]string{familyName(f), string(t)})
					continue
				}
				if err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func familyName(f iptables.Family) string {
	return map[iptables.Family]string{iptables.IPv4: "ip", iptables.IPv6: "ip6"}[f]
}

func (r *Rules) readTable(ctx context.Context, cache optionCache, f iptables.Family, b iptables.Backend, t iptables.Table) error {
	family := familyName(f)
	if b == iptables.NFT && r.tables != nil && !r.tables[[2]string{family, string(t)}] {
		return nil
	}
	saved, err := iptables.Saved(ctx, f, b, t)
	if err != nil {
		return err
	}
	program := family + "tables-" + string(b)
	for name, s := range saved {
		c := &chain{Family: family, Table: string(t), Name: name, program: program, Hook: hooks[name], Prio: priorities[t], Policy: strings.ToLower(s.Default)}
		for _, rule := range s.Rules {
			c.rules = append(c.rules, cache.translate(family, name, rule))
		}
		r.chains[c.sibling(name)] = c
		if c.Hook != "" {
			r.bases = append(r.bases, c)
		}
	}
	return nil
}

// plainModules are the match modules that have no effect apart from their options.
var plainModules = []string{"addrtype", "comment", "connmark", "conntrack", "mark", "multiport", "nfacct", "recent", "sctp", "set", "state", "statistic", "tcp", "udp"}

// nonTerminating are the targets after which evaluation continues with the next rule.
var nonTerminating = []string{
	"AUDIT", "CHECKSUM", "CLASSIFY", "CONNSECMARK", "CT", "HL", "LOG", "NFLOG", "SECMARK", "SET", "TCPMSS", "TRACE", "TTL", "ULOG",
}

// option is one option of an iptables rule, with its value.
type option struct {
	family, module, name, value string
	not, ours                   bool
	service                     bool // the rule is in one of kube-proxy's chains of a Service or an endpoint
}

// optionCache holds translated options. In large rulesets most rules differ only in their addresses.
type optionCache map[option][]statement

// translate converts an iptables rule to nftables statements.
func (s optionCache) translate(family, chain string, r iptables.SavedRule) (out []statement) {
	o := option{family: family, ours: r.Ours, service: isServiceChain(chain)}
	for i := 0; i < len(r.Args); i++ {
		o.name, o.value = r.Args[i], ""
		if o.name == "!" {
			o.not = true
			continue
		}
		if o.name == "-j" && i+1 < len(r.Args) {
			if s := action(r.Args[i+1], r.Args[i+2:]); s != nil {
				return append(out, s)
			}
		}
		if o.name == "--match-set" && i+2 < len(r.Args) {
			out = append(out, statement{"ipset": fmt.Appendf(nil, `{"set": %q, "flags": %q, "not": %t}`, r.Args[i+1], r.Args[i+2], o.not)})
			i, o.not = i+2, false
			continue
		}
		if o.name == "--tcp-flags" && i+2 < len(r.Args) {
			out = append(out, newStatement("tcp flags", tcpFlagsMatch{parseTCPFlags(r.Args[i+1]), parseTCPFlags(r.Args[i+2]), o.not}))
			i, o.not = i+2, false
			continue
		}
		if o.name == "-m" && i+1 < len(r.Args) {
			o.module = r.Args[i+1]
		}
		if i+1 < len(r.Args) && o.name != "--comment" {
			o.value = r.Args[i+1]
		}
		stmts, known := s[o]
		if !known {
			stmts = o.statements()
			if o.name != "-s" && o.name != "-d" {
				s[o] = stmts
			}
		}
		out = append(out, stmts...)
		if o.name == "-j" || o.name == "-g" {
			return out // the remaining arguments are options of the target
		}
		if o.takesValue() {
			i++
		}
		o.not = false
	}
	return out
}

// action converts a target that changes the packet or its state. It returns nil for other targets.
func action(target string, options []string) statement {
	switch {
	case target == "DNAT":
		return dnat(options)
	case target == "MARK":
		return newStatement("set mark", markTarget(packetMark, options))
	case target == "CONNMARK":
		return newStatement("set mark", markTarget(connMark, options))
	case target == "NOTRACK", target == "CT" && slices.Contains(options, "--notrack"):
		return newStatement("notrack", nil)
	case target == "DSCP", target == "TOS":
		return newStatement("set tos", nil)
	}
	return nil
}

// valueOf returns the argument of an option, or "".
func valueOf(options []string, name string) string {
	if i := slices.Index(options, name); i >= 0 && i+1 < len(options) {
		return options[i+1]
	}
	return ""
}

// dnat converts the options of the DNAT target to a dnat statement.
func dnat(options []string) statement {
	text := valueOf(options, "--to-destination")
	to, _ := netip.ParseAddrPort(text)
	if a, err := netip.ParseAddr(text); err == nil {
		to = netip.AddrPortFrom(a, 0)
	}
	return statement{"dnat": fmt.Appendf(nil, `{"addr": %q, "port": %d}`, to.Addr(), to.Port())}
}

// takesValue reports whether the option is supported and consumes the next argument.
func (o option) takesValue() bool {
	return slices.Contains([]string{
		"-i", "-o", "-s", "-d", "-p", "--dport", "--dports", "--sport", "--sports", "--ctstate", "--state", "--dst-type", "--src-type", "--comment", "-m", "--mark", "--nfacct-name",
	}, o.name)
}

// statements converts the option to nftables statements.
func (o option) statements() (out []statement) {
	add := func(name string, arg any) { out = append(out, newStatement(name, arg)) }
	match := func(left, right any) {
		add("match", object{"op": map[bool]string{false: "==", true: "!="}[o.not], "left": left, "right": right})
	}
	header := func(protocol, field string) any {
		return object{"payload": object{"protocol": protocol, "field": field}}
	}
	list := func(values string) any { return object{"set": strings.Split(strings.ToLower(values), ",")} }
	if o.service && (o.module == "statistic" || o.module == "recent") && o.name != "-j" {
		// kube-proxy selects an endpoint at random, or by session affinity. --set only records the client.
		if o.name == "--mode" || o.name == "--rcheck" {
			add("choice", nil)
		}
		return out
	}
	switch o.name {
	case "-i", "-o":
		match(meta(map[string]string{"-i": "iifname", "-o": "oifname"}[o.name]), strings.Replace(o.value, "+", "*", 1))
	case "-s", "-d":
		addr, bits, _ := strings.Cut(o.value, "/")
		match(header(o.family, map[string]string{"-s": "saddr", "-d": "daddr"}[o.name]), object{"prefix": object{"addr": addr, "len": bits}})
	case "-p":
		match(meta("l4proto"), o.value)
	case "--dport", "--dports", "--sport", "--sports":
		var ports []any
		for text := range strings.SplitSeq(o.value, ",") {
			first, last, _ := strings.Cut(text, ":")
			ports = append(ports, object{"range": []string{first, cmp.Or(last, first)}})
		}
		match(header("th", strings.TrimSuffix(o.name[2:], "s")), ports)
	case "--ctstate", "--state":
		match(object{"ct": object{"key": "state"}}, list(o.value))
	case "--dst-type", "--src-type":
		match(object{"fib": object{"result": "type", "flags": map[string]string{"--dst-type": "daddr", "--src-type": "saddr"}[o.name]}}, list(o.value))
	case "--mark":
		switch value, mask, ok := parseMark(o.value); {
		case !ok:
			add("unknown match", nil)
		case o.ours && value == numbers.ExemptMark && mask == value:
			add("egress mark", nil)
		default:
			add("mark", markMatch{Of: map[bool]markName{false: packetMark, true: connMark}[o.module == "connmark"], Value: value, Mask: mask, Not: o.not})
		}
	case "--comment", "--nfacct-name":
	case "-m":
		if !slices.Contains(plainModules, o.value) {
			add(o.value, nil)
		}
	case "-j", "-g":
		switch {
		case o.ours && strings.HasPrefix(o.value, iptables.Prefix):
			add("policy", o.value)
		case o.ours && o.value == "ACCEPT":
			add("own accept", nil)
		case slices.Contains([]string{"ACCEPT", "DROP", "REJECT", "RETURN"}, o.value):
			add(strings.ToLower(o.value), nil)
		case slices.Contains(nonTerminating, o.value):
		default:
			add(map[string]string{"-j": "jump", "-g": "goto"}[o.name], object{"target": o.value})
		}
	default:
		add("option "+o.name, nil)
	}
	return out
}
