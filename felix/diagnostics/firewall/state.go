package firewall

import (
	"cmp"
	"slices"

	"github.com/causeway-net/causeway/felix/policy/trace"
)

// State is the metadata that rules attach to a packet. Chains are named as in Finding.Where.
type State struct {
	Mark, ConnMark Mark
	MarkedBy       string // the last chain that changed Mark
	// NoTrack is the chain that exempts the packet from conntrack. MayNoTrack is one that may do so.
	NoTrack, MayNoTrack string
	// TOSChanged is set if a rule may have changed the DSCP.
	TOSChanged bool
}

// Untracked reports whether the packet certainly bypasses conntrack, and therefore NAT.
func (s *State) Untracked() bool { return s.NoTrack != "" }

// conntrackPriority is NF_IP_PRI_CONNTRACK (linux/netfilter_ipv4.h). notrack has no effect in a later chain.
const conntrackPriority = -200

// noTrack executes NOTRACK, CT --notrack or notrack.
func (w *walk) noTrack(c *chain) {
	switch s := &w.state; {
	case w.base.Prio >= conntrackPriority || s.Untracked():
	case w.conditional():
		s.MayNoTrack = cmp.Or(s.MayNoTrack, c.String())
	default:
		s.NoTrack, s.MayNoTrack = c.String(), ""
	}
}

// conditional reports whether the packet may not reach the current statement.
func (w *walk) conditional() bool { return w.uncertain > 0 || w.mayAccept }

// ctState returns the packet's value for "ct state".
func (w *walk) ctState() string {
	switch {
	case w.state.Untracked():
		return "untracked"
	case w.rules.Invalid:
		return "invalid"
	case w.rules.Established:
		return "established"
	}
	return "new"
}

// AtRouting returns the state with which the kernel routes a packet. The marks of nat chains count only after
// Translate or ReadNAT.
//
// The host's own packet is routed before the output hook. It is routed again only after a chain of type route, or of
// the table mangle, changes its mark, or after DNAT.
func (r *Rules) AtRouting(p trace.Packet) State {
	var before, routed State
	s := r.traverse(p, []string{firstHook(&p)}, func(c *chain, w *walk, _ verdict, _ bool) {
		if c.reroutes() && w.state.Mark != before.Mark || c.isNAT() && p.FirstDst.IsValid() {
			routed = w.state
		}
		before = w.state
	})
	if p.In == "" {
		s.Mark, s.MarkedBy = routed.Mark, routed.MarkedBy
	}
	return s
}

// beforeNAT returns the state with which a packet reaches the nat chains, as if it were tracked.
func (r *Rules) beforeNAT(p trace.Packet) (s State) {
	r.traverse(p, []string{firstHook(&p)}, func(c *chain, w *walk, _ verdict, _ bool) {
		if c.beforeDNAT() && !c.isNAT() {
			s.Mark, s.ConnMark = w.state.Mark, w.state.ConnMark
		}
	})
	return s
}

// AtExit returns the state of a packet after all hooks.
func (r *Rules) AtExit(p trace.Packet) State {
	return r.traverse(p, r.hooksOf(p), func(*chain, *walk, verdict, bool) {})
}

func firstHook(p *trace.Packet) string {
	if p.In == "" {
		return "output"
	}
	return "prerouting"
}

func (c *chain) isNAT() bool { return c.Type == "nat" || c.program != "" && c.Table == "nat" }

func (c *chain) reroutes() bool { return c.Type == "route" || c.program != "" && c.Table == "mangle" }

// traverse evaluates the base chains of the hooks in order, and passes the packet's state from each to the next.
func (r *Rules) traverse(p trace.Packet, hooks []string, each func(c *chain, w *walk, end verdict, sure bool)) State {
	s, bases := State{ConnMark: r.ConnMark, NoTrack: r.NoTrack}, r.bases
	if !r.allHooks {
		s.Mark, s.ConnMark = unknownMark, unknownMark
	}
	if r.dnat != nil && !r.Established && !r.Invalid {
		bases = slices.Concat(bases, r.dnat.bases)
		slices.SortStableFunc(bases, func(a, b *chain) int { return cmp.Compare(a.Prio, b.Prio) })
	}
	for _, hook := range hooks {
		for _, c := range bases {
			if !c.sees(hook, &p) || c.isNAT() && s.Untracked() {
				continue
			}
			at := p
			if (c.beforeDNAT() || c.isNAT()) && p.FirstDst.IsValid() {
				at.Dst, at.DstPort = p.FirstDst, p.FirstDstPort
			}
			w := walk{rules: r, pkt: &at, base: c, state: s}
			if c.isNAT() {
				w.rules, w.services = r.dnat, &services{}
			}
			if hook == "postrouting" || hook != "prerouting" && c.Prio >= 0 {
				w.state.Mark = s.Mark.either(Mark{s.Mark.Value, r.OwnMarks})
			}
			end, sure := w.evaluate(c)
			each(c, &w, end, sure)
			s = w.state
		}
	}
	return s
}
