package firewall

import (
	"encoding/json"
	"slices"

	"github.com/causeway-net/causeway/felix/policy/trace"
)

// Bypasses returns the iptables chains with a foreign rule that may accept the packet before Causeway's policy rules see
// it, as chainInsertMode Append permits. It evaluates addresses, interfaces, ports and the conntrack state, and assumes
// that all other matches can succeed.
func (r *Rules) Bypasses(p trace.Packet) (out []string) {
	for _, hook := range r.hooksOf(p) {
		for _, c := range r.bases {
			if own := slices.IndexFunc(c.rules, callsPolicy); own > 0 && c.sees(hook, &p) {
				w := &walk{rules: r, pkt: &p, base: c}
				out = append(out, w.accepting(c, c.rules[:own], 0)...)
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// callsPolicy excludes the chain that accepts VXLAN, which also exists while nftables enforces policy.
func callsPolicy(rule []statement) bool {
	name, chain := target(rule)
	return name == "policy" && string(chain) != `"cali-vxlan"`
}

// accepting returns the chains in which the given rules of c may end the base chain without a drop.
func (w *walk) accepting(c *chain, rules [][]statement, level int) (out []string) {
	for _, rule := range rules {
		name, arg := target(rule)
		if !slices.Contains([]string{"accept", "return", "jump", "goto", "drop", "reject"}, name) {
			continue
		}
		matches := w.mayMatch(rule[:len(rule)-1])
		if matches == no {
			continue
		}
		if name == "accept" || c == w.base && c.Policy != "drop" && (name == "return" || name == "goto") {
			out = append(out, c.String())
		}
		var to struct{ Target string }
		if json.Unmarshal(arg, &to) == nil && level < maxJumpDepth {
			if next := w.rules.chains[c.sibling(to.Target)]; next != nil {
				out = append(out, w.accepting(next, next.rules, level+1)...)
			}
		}
		if matches == yes && name != "jump" {
			break
		}
	}
	return out
}

func (w *walk) mayMatch(matches []statement) truth {
	all := yes
	for _, s := range matches {
		if arg, ok := s["match"]; !ok {
			all = unsure
		} else if all = min(all, w.match(arg)); all == no {
			break
		}
	}
	return all
}

// target returns the last statement of a rule.
func target(rule []statement) (string, json.RawMessage) {
	if len(rule) > 0 {
		for name, arg := range rule[len(rule)-1] {
			return name, arg
		}
	}
	return "", nil
}
