package owned

import (
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Kind is the type of an Object.
type Kind uint8

// The kinds. The zero Object has none.
const (
	KindTable Kind = iota + 1
	KindSet
	KindChain
	KindElement
)

// Key identifies an Object in its table.
type Key struct {
	Kind   Kind
	Name   string // of the chain or set
	Member string // of an element, in the syntax of nft(8)
}

// Object is a table, a set, a chain with its rules, or an element. It is declared, or read from the kernel.
type Object struct {
	Key
	// definition is a table's flags, a set's type and flags, a base chain's hook, or an element's verdict.
	definition string
	// limits are the size and timeout with which a set is created. They are not read, so new limits need a new name.
	limits string

	rules   string // one on each line; empty in a chain that was read
	digest  string // the comment of each rule, which ends with their number; empty without rules
	earlier string // the comment and the number of rules from an earlier release; see Adopting
}

// altered is the digest of a chain whose rules were added, replaced or removed.
const altered = "altered"

// Active returns the table itself, without the flag dormant.
func Active() Object { return Object{Key: Key{Kind: KindTable}} }

// Chain returns a chain. hook has the form "filter hook forward priority 10", and is empty for a regular chain.
func Chain(name, hook string, rules ...string) Object {
	c := Object{Key: Key{Kind: KindChain, Name: name}, definition: hook, rules: strings.Join(rules, "\n")}
	if len(rules) > 0 {
		c.digest = counted(Digest(hook+c.rules), len(rules))
	}
	return c
}

// Digest returns 16 hex digits that identify a text. The rules of released versions have such digests as comments.
func Digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:8])
}

func counted(comment string, rules int) string { return fmt.Sprintf("%s/%d", comment, rules) }

// Adopting returns the chain, and permits the rules of an earlier release in its place, so that they keep their
// state. That release must have written the same rules, each with the given comment.
func (o Object) Adopting(comment string) Object {
	if o.HasRules() {
		o.earlier = counted(comment, strings.Count(o.rules, "\n")+1)
	}
	return o
}

// HasRules reports whether a chain has any rule.
func (o Object) HasRules() bool { return o.digest != "" }

// Intact reports whether a chain has rules, and has them as a Reconciler wrote them.
func (o Object) Intact() bool { return o.HasRules() && o.digest != altered }

// Satisfies reports whether an object in the kernel needs no write to become the declared one.
func (o Object) Satisfies(declared Object) bool {
	return o.Key == declared.Key && o.definition == declared.definition &&
		(o.digest == declared.digest || o.digest == altered && o.earlier != "" && o.earlier == declared.earlier)
}

// The flags of a set.
const (
	// Interval is for a set of addresses whose elements come from Ranges.
	Interval = "interval"
	// Dynamic is for a set that rules fill. Its elements are neither read nor removed.
	Dynamic = "dynamic"
)

// Set returns a set or verdict map. Its type is one type of nft(8), such as "ipv4_addr" or "ifname : verdict".
func Set(name, typ string, flags ...string) Object {
	if len(flags) > 0 {
		typ += " ; flags " + strings.Join(slices.Sorted(slices.Values(flags)), ", ")
	}
	return Object{Key: Key{Kind: KindSet, Name: name}, definition: typ}
}

// WithPort follows an address type in the type of a set whose members come from PortMember.
const WithPort = " . inet_proto . inet_service"

// PortMember returns the member for an address with a protocol and a port.
func PortMember(addr netip.Addr, protocol uint8, port uint16) string {
	return fmt.Sprintf("%s . %d . %d", addr, protocol, port)
}

// Element returns an element of a set. member is an address, a PortMember or a quoted interface name. verdict is empty
// unless the set is a map.
func Element(set, member, verdict string) Object {
	return Object{Key: Key{KindElement, set, member}, definition: verdict}
}

// Ranges returns the elements of an interval set. It merges prefixes that overlap or are adjacent. All prefixes must
// have one family.
func Ranges(set string, prefixes []netip.Prefix) (out []Object) {
	var first, last netip.Addr
	for _, p := range slices.SortedFunc(slices.Values(prefixes), func(a, b netip.Prefix) int { return a.Masked().Addr().Compare(b.Masked().Addr()) }) {
		if start := p.Masked().Addr(); len(out) > 0 && start.Prev().Compare(last) <= 0 {
			out = out[:len(out)-1]
		} else {
			first = start
		}
		if end := lastAddr(p); end.Compare(last) > 0 {
			last = end
		}
		out = append(out, rangeElement(set, first, last))
	}
	return out
}

func rangeElement(set string, first, last netip.Addr) Object {
	return Element(set, first.String()+"-"+last.String(), "")
}

func lastAddr(p netip.Prefix) netip.Addr {
	b := p.Addr().AsSlice()
	for i := range b {
		b[i] |= 0xff >> min(max(p.Bits()-8*i, 0), 8)
	}
	last, _ := netip.AddrFromSlice(b)
	return last
}
