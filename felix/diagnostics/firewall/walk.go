package firewall

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/model"
)

// verdict is the result of a chain for a packet.
type verdict uint8

const (
	continues verdict = iota
	accepts
	drops
)

// truth is the three-valued result of a match.
type truth uint8

const (
	no truth = iota
	unsure
	yes
)

// walk evaluates one packet against one base chain.
type walk struct {
	rules *Rules
	pkt   *trace.Packet
	base  *chain
	state State
	// uncertain counts the enclosing rules that may not match.
	uncertain int
	// mayAccept and mayDrop record the verdicts of rules whose match was uncertain.
	mayAccept, mayDrop bool
	services           *services // nil unless DNAT destinations are collected
	refusal            Refusal   // of the last drop verdict
}

// evaluate returns the verdict of a base chain, and whether it is certain.
func (w *walk) evaluate(c *chain) (end verdict, sure bool) {
	if end = w.chain(c, 0); end == continues && c.Policy == "drop" {
		end = drops
	}
	if end == drops {
		return end, !w.mayAccept
	}
	return end, !w.mayDrop
}

// markUncertain records the verdict of a rule that may or may not match.
func (w *walk) markUncertain(end verdict) {
	w.mayAccept = w.mayAccept || end != drops
	w.mayDrop = w.mayDrop || end != accepts
}

// maxJumpDepth is the maximum nesting of chains (NFT_JUMP_STACK_SIZE).
const maxJumpDepth = 16

func (w *walk) chain(c *chain, level int) verdict {
	if c != nil && c.load != nil && c.load() == nil {
		c.load = nil
	}
	if c == nil || c.load != nil || level > maxJumpDepth {
		w.markUncertain(continues)
		w.services.unreadable()
		return continues
	}
	for _, rule := range c.rules {
		masqueraded := w.services.masquerades()
		end, over := w.rule(c, rule, level)
		if !masqueraded && w.services.masquerades() && testsClusterCIDR(c.Name) {
			w.services.ClusterCIDR = cmp.Or(w.services.ClusterCIDR, clusterCIDROf(rule))
		}
		if over {
			return end
		}
	}
	return continues
}

// rule evaluates one rule. over is true if the rule certainly ends the evaluation of its chain.
func (w *walk) rule(c *chain, rule []statement, level int) (end verdict, over bool) {
	matches, random := yes, false // random: the rule matches only some of the connections
	for _, s := range rule {
		for name, arg := range s {
			sure := yes
			switch name {
			case "match":
				sure = w.match(arg)
			case "lookup":
				name, arg, sure = w.lookup(c, arg)
			case "ipset":
				sure = w.ipset(arg)
			case "mark":
				sure = w.matchMark(c, arg)
			case "tcp flags":
				sure = w.matchTCPFlags(arg)
			case "egress mark":
				sure = truthOf(w.rules.Exempt)
			case "choice":
				random = true
			case "vmap":
				if w.services.isChoice(arg) {
					name = "branches"
				} else {
					name, arg, sure = w.vmap(arg)
				}
			case "counter", "log", "comment", "notrack", "mangle", "set mark", "set tos":
			case "accept", "drop", "reject", "return", "jump", "goto", "policy", "own accept", "dnat":
			default: // limit, xt, …
				sure = unsure
			}
			if matches = min(matches, sure); matches == no {
				return continues, false
			}
			leave := w.enter(c, matches == unsure, random)
			end, over := w.verdict(c, name, arg, level)
			leave(over)
			if over && matches == yes && !random {
				return end, true
			}
			if over {
				w.markUncertain(end)
			}
		}
	}
	return continues, false
}

// enter starts a statement of a rule that may be uncertain, or apply to a random share of the connections. The argument
// of leave is true if the statement ends the chain.
func (w *walk) enter(c *chain, uncertain, random bool) (leave func(over bool)) {
	inner := w.services.enter(c, uncertain, random)
	if !uncertain && !random {
		return inner
	}
	w.uncertain++
	return func(over bool) {
		w.uncertain--
		inner(over)
	}
}

// verdict executes a verdict statement. over is false if evaluation continues with the chain's next rule.
func (w *walk) verdict(c *chain, name string, arg json.RawMessage, level int) (end verdict, over bool) {
	switch name {
	case "accept":
		return accepts, true
	case "own accept":
		if !w.rules.SkipOwn {
			return accepts, true
		}
	case "drop", "reject":
		w.refusal = refusalOf(c, name)
		return drops, true
	case "set mark":
		w.setMark(c, arg)
		w.services.marked(c)
	case "set tos":
		w.state.TOSChanged = true
	case "notrack":
		w.noTrack(c)
	case "branches":
		w.services.followAllBranches(w, c, arg, level)
		return accepts, true
	case "return":
		return continues, true
	case "dnat":
		w.services.add(w.pkt, arg)
		return accepts, true
	case "policy": // a jump to our policy chains, which the caller has already evaluated as allowing the packet
		switch workload := strings.HasPrefix(w.pkt.In, trace.WorkloadPrefix) || strings.HasPrefix(w.pkt.Out, trace.WorkloadPrefix); {
		case c.Table != string(iptables.Filter): // outside the filter table they do not accept
		case w.rules.SkipOwn, !workload && w.rules.NoHostEndpoints:
		case !workload:
			w.markUncertain(accepts)
		case w.pkt.In == "", w.pkt.Out != "": // host-to-pod and forwarded traffic continues to the following rules
		case !w.rules.Returned:
			return accepts, true
		}
	case "jump", "goto":
		var to struct{ Target string }
		_ = json.Unmarshal(arg, &to)
		w.services.jumped(to.Target)
		end = w.chain(w.rules.chains[c.sibling(to.Target)], level+1)
		return end, end != continues || name == "goto"
	}
	return continues, false
}

// match evaluates {"op": …, "left": …, "right": …}.
func (w *walk) match(arg json.RawMessage) truth {
	var m struct {
		Op          string
		Left, Right json.RawMessage
	}
	if json.Unmarshal(arg, &m) != nil {
		return unsure
	}
	is, known := w.value(m.Left)
	if !known {
		return unsure
	}
	t := equal(is, m.Right)
	if w.pkt.FirstDst.IsValid() && !w.rules.Established && bytes.Contains(m.Left, []byte(`"ct"`)) {
		t = max(t, equal("dnat", m.Right)) // iptables lists it among the states
	}
	switch m.Op {
	case "==", "in":
		return t
	case "!=":
		return yes - t
	}
	return unsure
}

// vmap looks up the packet in an anonymous verdict map.
func (w *walk) vmap(arg json.RawMessage) (name string, target json.RawMessage, sure truth) {
	var m struct {
		Key  json.RawMessage
		Data struct{ Set [][2]json.RawMessage }
	}
	is, known := "", false
	if json.Unmarshal(arg, &m) == nil {
		is, known = w.value(m.Key)
	}
	if !known {
		w.markUncertain(continues)
		w.services.unreadable()
		return "", nil, no
	}
	for _, pair := range m.Data.Set {
		if t := equal(is, pair[0]); t != no {
			var s statement
			_ = json.Unmarshal(pair[1], &s)
			for name, target := range s {
				return name, target, t
			}
		}
	}
	return "", nil, no
}

// value returns the packet's value for the left side of a match, in nft's notation.
func (w *walk) value(left json.RawMessage) (is string, known bool) {
	var l struct {
		Meta, Ct *struct{ Key string }
		Payload  *struct{ Protocol, Field string }
		Fib      *struct {
			Result string
			Flags  any
		}
	}
	if json.Unmarshal(left, &l) != nil {
		return "", false
	}
	p := w.pkt
	switch {
	case l.Ct != nil && l.Ct.Key == "state":
		return w.ctState(), true
	case l.Ct != nil && l.Ct.Key == "status":
		return "none", !p.FirstDst.IsValid()
	case l.Fib != nil && l.Fib.Result == "type" && strings.Contains(fmt.Sprint(l.Fib.Flags), "saddr"):
		return map[bool]string{true: "local", false: "unicast"}[p.In == ""], true
	case l.Fib != nil && l.Fib.Result == "type" && strings.Contains(fmt.Sprint(l.Fib.Flags), "daddr"):
		return map[bool]string{true: "local", false: "unicast"}[p.Out == "" || p.Out == "lo"], true
	case l.Fib != nil && l.Fib.Result == "oif" && strings.Contains(fmt.Sprint(l.Fib.Flags), "iif"): // reverse path check
		return fmt.Sprint(w.rules.ReturnInterface == p.In), w.rules.ReturnInterface != ""
	case l.Meta != nil:
		switch l.Meta.Key {
		case "iifname":
			return p.In, p.In != "*"
		case "oifname":
			return p.Out, p.Out != "*"
		case "l4proto":
			return protocol(p.Protocol)
		case protocolNumber:
			return fmt.Sprint(p.Protocol), p.Protocol != 0
		case "nfproto":
			return map[bool]string{true: "ipv4", false: "ipv6"}[p.Src.Is4()], true
		}
	case l.Payload != nil:
		switch l.Payload.Protocol + " " + l.Payload.Field {
		case "ip saddr", "ip6 saddr":
			return address(p.Src, l.Payload.Protocol)
		case "ip daddr", "ip6 daddr":
			return address(p.Dst, l.Payload.Protocol)
		case "th sport":
			return fmt.Sprint(p.SrcPort), p.SrcPort != 0
		case "th dport":
			return fmt.Sprint(p.DstPort), p.DstPort != 0
		}
	}
	return "", false
}

// address formats a for a match of the given family. An address of the other family yields a value that matches
// nothing.
func address(a netip.Addr, family string) (string, bool) {
	if a.Is4() != (family == "ip") {
		return "another family", true
	}
	return a.String(), !a.IsUnspecified()
}

// protocol returns nft's name for a protocol. The names of other protocols depend on /etc/protocols and are unknown.
func protocol(p uint8) (name string, known bool) {
	switch p {
	case model.ProtocolICMP:
		return "icmp", true
	case model.ProtocolTCP:
		return "tcp", true
	case model.ProtocolUDP:
		return "udp", true
	case model.ProtocolSCTP:
		return "sctp", true
	case model.ProtocolICMPv6:
		return "ipv6-icmp", true
	}
	return "", false
}

// equal compares a value with a value, list, prefix or range. The result for a named set is unsure.
func equal(is string, right json.RawMessage) truth {
	var one any
	if json.Unmarshal(right, &one) != nil {
		return unsure
	}
	return equalTo(is, one)
}

func equalTo(is string, to any) truth {
	switch to := to.(type) {
	case string:
		switch begin, wild := strings.CutSuffix(to, "*"); {
		case strings.HasPrefix(to, "@"):
			return unsure
		case to == is, wild && strings.HasPrefix(is, begin):
			return yes
		}
		return no
	case bool:
		return equalTo(is, fmt.Sprint(to))
	case float64:
		return equalTo(is, fmt.Sprintf("%.0f", to))
	case []any:
		best := no
		for _, x := range to {
			best = max(best, equalTo(is, x))
		}
		return best
	case map[string]any:
		if set, ok := to["set"]; ok {
			return equalTo(is, set)
		}
		if ends, ok := to["range"].([]any); ok && len(ends) == 2 {
			return within(is, fmt.Sprint(ends[0]), fmt.Sprint(ends[1]))
		}
		if prefix, ok := to["prefix"].(map[string]any); ok {
			n, err := netip.ParsePrefix(fmt.Sprintf("%v/%v", prefix["addr"], prefix["len"]))
			a, err2 := netip.ParseAddr(is)
			if err == nil && (err2 != nil || !n.Contains(a)) {
				return no
			}
			if err == nil {
				return yes
			}
		}
	}
	return unsure
}

// within reports whether an address or a number is in a range.
func within(is, first, last string) truth {
	inside := false
	if a, err := netip.ParseAddr(is); err == nil {
		from, _ := netip.ParseAddr(first)
		to, _ := netip.ParseAddr(last)
		inside = from.Compare(a) <= 0 && a.Compare(to) <= 0
	} else if n, err := strconv.Atoi(is); err == nil {
		from, _ := strconv.Atoi(first)
		to, _ := strconv.Atoi(last)
		inside = from <= n && n <= to
	}
	if inside {
		return yes
	}
	return no
}
