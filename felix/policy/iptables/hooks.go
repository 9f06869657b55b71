package iptables

import (
	"fmt"
	"slices"
	"strings"
)

// hookLines are the rules wanted in one foreign chain: at its start, after kube-proxy's jumps, and at its end.
type hookLines struct{ head, middle, tail []line }

func (h *hookLines) all() []line { return slices.Concat(h.head, h.middle, h.tail) }

func (h *hookLines) empty() bool { return h == nil || len(h.head)+len(h.middle)+len(h.tail) == 0 }

// atEnd returns the same rules in the same order, after all foreign rules.
func (h *hookLines) atEnd() *hookLines { return &hookLines{tail: h.all()} }

// SetAppend moves all hooks behind the foreign rules of their chains, or back (chainInsertMode). The hooks of a table
// move in one transaction, so no packet misses them (I2).
func (r *Reconciler) SetAppend(on bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.appendHooks != on {
		r.appendHooks = on
		r.wanted++
		r.loop.Poke()
	}
}

// kubeProxyChains are the filter chains that kube-proxy calls from FORWARD (iptablesJumpChains in
// pkg/proxy/iptables/proxier.go). They reject connections to Services without endpoints, and drop those that
// loadBalancerSourceRanges or a traffic policy Local exclude. The last two are called from INPUT in IPVS mode.
var kubeProxyChains = []string{"KUBE-PROXY-FIREWALL", "KUBE-FORWARD", "KUBE-SERVICES", "KUBE-EXTERNAL-SERVICES", "KUBE-IPVS-FILTER", "KUBE-NODE-PORT"}

// jumpsToKubeProxy reports whether a saved rule jumps to one of kubeProxyChains.
func jumpsToKubeProxy(spec string) bool {
	i := strings.LastIndex(spec, "-j ")
	return i >= 0 && slices.Contains(kubeProxyChains, spec[i+len("-j "):])
}

// inPlace reports whether f holds exactly the hooks of h, at their positions.
func (h *hookLines) inPlace(f *foreignChain) bool {
	return slices.EqualFunc(f.hooks, h.after(f).hooks, func(have, want actualHook) bool {
		return have.position == want.position && have.digest == want.digest
	})
}

// editHooks returns the commands that correct the hooks of one foreign chain. It deletes rules by content, not by
// number: if another program has changed the chain meanwhile, the command fails or still deletes our rule.
func editHooks(chain string, f *foreignChain, h *hookLines) []string {
	var commands []string
	for _, old := range f.hooks {
		commands = append(commands, "-D "+chain+" "+old.spec)
	}
	for i, hook := range h.after(f).hooks {
		if i < len(h.head)+len(h.middle) {
			commands = append(commands, fmt.Sprintf("-I %s %d %s", chain, hook.position+1, hook.spec))
		} else {
			commands = append(commands, "-A "+chain+" "+hook.spec)
		}
	}
	return commands
}

// after returns the state of the chain after the commands of editHooks.
func (h *hookLines) after(f *foreignChain) *foreignChain {
	out := &foreignChain{rules: f.rules - len(f.hooks), kubeProxy: f.kubeProxy}
	if h == nil {
		return out
	}
	insert := func(lines []line, position int) {
		for i, l := range lines {
			out.hooks = append(out.hooks, actualHook{position + i, l.digest, l.spec()})
		}
		out.rules += len(lines)
	}
	insert(h.head, 0)
	insert(h.middle, len(h.head)+f.kubeProxy)
	insert(h.tail, out.rules)
	return out
}
