package balancer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// family is an IP family, as model.FamilyIndex returns it.
type family int

const (
	ipv4 family = iota
	ipv6
)

// pick returns the value for the family.
func pick[T any](f family, v4, v6 T) T { return [2]T{v4, v6}[f] }

func (f family) String() string { return pick(f, "IPv4", "IPv6") }

// chain is an nftables chain. hook is empty for a regular chain. Empty rules are omitted.
type chain struct {
	name, hook string
	rules      []string
}

func regular(name string, rules ...string) chain { return chain{name: name, rules: rules} }

func base(name, hook string, rules ...string) chain { return chain{name, hook, rules} }

// dialect writes the rules of one family. It replaces the words that begin with $.
type dialect struct{ *strings.Replacer }

// newDialect needs the interface index of the tunnel device.
func newDialect(f family, device int) dialect {
	ip := pick(f, "ip", "ip6")
	probe := fmt.Sprintf(" @th,32,16 %#x @th,64,32 %#x", probeID, probeMagic)
	return dialect{strings.NewReplacer(
		"$ip", ip,
		"$addr", pick(f, "ipv4_addr", "ipv6_addr"),
		"$ttl", pick(f, "ip ttl", "ip6 hoplimit"),
		"$frontend", ip+" daddr . meta l4proto . th dport",
		"$flow", ip+" saddr . th sport . "+ip+" daddr . th dport",
		"$tcp", "meta l4proto 6",
		"$udp", "meta l4proto 17",
		"$syn", "tcp flags & 0x17 == 0x2",
		"$midstream", "tcp flags & 0x17 != 0x2",
		"$error", pick(f, "icmp type { 3, 11, 12 }", "icmpv6 type 1-4"),
		"$probe", pick(f, "icmp type 8", "icmpv6 type 128")+probe,
		"$reply", pick(f, "icmp type 0", "icmpv6 type 129")+probe,
		"$pod", `"`+model.WorkloadPrefix+`*"`,
		"$tunnel", `"`+model.BalancerDevice+`"`,
		"$device", fmt.Sprint("device ", device),
		"$own", fmt.Sprintf("%#x", numbers.ExemptMark),
	)}
}

func (d dialect) chains(chains ...chain) (out []owned.Object) {
	for _, c := range chains {
		rules := slices.DeleteFunc(slices.Clone(c.rules), func(rule string) bool { return rule == "" })
		if c.hook != "" && len(rules) == 0 { // even an empty base chain costs each packet a call
			continue
		}
		for i := range rules {
			rules[i] = d.Replace(rules[i])
		}
		out = append(out, owned.Chain(c.name, c.hook, rules...))
	}
	return out
}

func when(on bool, format string, args ...any) string {
	if !on {
		return ""
	}
	return fmt.Sprintf(format, args...)
}

// list returns values as an anonymous set.
func list[T any](values []T) string {
	return "{ " + strings.ReplaceAll(strings.Trim(fmt.Sprint(values), "[]"), " ", ", ") + " }"
}

// objectName joins values to the name of a chain or set.
func objectName(parts ...any) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(fmt.Sprintln(parts...)), "-"), ":", "_")
}
