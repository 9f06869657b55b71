package hop

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/diagnostics/lookup"
	"github.com/causeway-net/causeway/felix/features/egress"
	"github.com/causeway-net/causeway/internal/kernel/listener"
)

// flow returns the packet for a route lookup, without a mark. The owner of the sending socket is known only for a reply.
func (p *packet) flow() (f lookup.Flow, unknown lookup.Unknown) {
	f = lookup.Flow{From: p.q.From, To: p.q.To, In: p.In, Protocol: p.q.Protocol, FromPort: p.q.FromPort, Port: p.q.Port}
	if tunnel, _ := p.encapsulated(); p.In != "" || tunnel || p.isExempt() || p.isReply() && p.q.Port == 0 {
		return f, unknown
	}
	if p.isReply() {
		sockets, _ := listener.Sockets(p.q.Protocol) // the owner then stays unknown
		if i := slices.IndexFunc(sockets, func(s listener.Socket) bool { return s.Port() == p.q.FromPort && s.Accepts(p.q.From) }); i >= 0 {
			f.UID = sockets[i].UID
			return f, unknown
		}
	}
	return f, lookup.Unknown{UID: true}
}

// marks returns the state that the host's rules give the packet before it is routed, and the bits that Causeway adds.
func (p *packet) marks(ctx context.Context) (state firewall.State, own uint32, err error) {
	rules, err := p.kernel.Rules(p.q.To)
	if err != nil {
		return state, 0, err
	}
	if own, err = p.wireGuardMark(); err != nil {
		return state, 0, err
	}
	// A steered pod has a routing rule that drops its packets unless they have a mark.
	if p.In != "" && slices.ContainsFunc(rules, func(r *lookup.Rule) bool {
		return r.Own() && r.From.IsSingleIP() && (r.From.Addr() == p.q.From || r.From.Addr() == p.q.To)
	}) {
		own |= egress.DirectMark
	}
	t, err := p.unrouted()
	if err == nil && slices.ContainsFunc(rules, func(r *lookup.Rule) bool { return r.Foreign() && r.TestsMark() }) {
		err = p.rules.ReadNAT(ctx, t)
	}
	return p.rules.AtRouting(t), own, err
}

// lookUp sets p.fib, and warns of the rules whose match cannot be evaluated and would change the route.
func (p *packet) lookUp(ctx context.Context) error {
	state, own, err := p.marks(ctx)
	if err != nil {
		return err
	}
	f, unknown := p.flow()
	if p.role != noEgress { // the packet left the egress tunnel, whose sources have no return route
		f.From, f.In = netip.Addr{}, ""
	}
	if p.In == "" && state.Mark.Value != 0 && !p.q.First.IsValid() { // the socket needs a route before any rule sets a mark
		if p.fib, err = p.kernel.Lookup(f); err != nil || p.fib.Refused != "" {
			return err
		}
	}
	f.Mark, unknown.Mark, unknown.TOS = state.Mark.Value|own, state.Mark.Unknown&^own, state.TOSChanged
	if p.fib, err = p.kernel.Lookup(f); err != nil {
		return err
	}
	if p.fib.Cause.Foreign() && p.fib.Cause.Rule.TestsMark() && state.Mark.Value != 0 {
		p.marked = fmt.Sprintf("; %s sets the mark %#x", state.MarkedBy, state.Mark.Value)
	}
	doubts, err := p.kernel.Doubts(f, unknown, &p.fib)
	for _, d := range doubts {
		cause := map[string]string{
			"fwmark":   "the rules of " + state.MarkedBy + " that set the mark cannot be evaluated",
			"uidrange": "it depends on the user of the sending process",
			"tos":      "the host's firewall changes the DSCP",
		}[d.Selector]
		if cause == "" {
			cause = "its match on " + d.Selector + " cannot be evaluated"
		}
		p.Warn("route", "check whether the rule is meant for this traffic", "the foreign %s may divert or drop the packet: %s", d.Rule, cause)
		p.doubtful = true
	}
	return err
}

// unroutable records that the route drops the packet, unless an earlier step found that the route is uncertain.
func (p *packet) unroutable(remedy, format string, args ...any) {
	if p.stopped = true; p.doubtful {
		p.Warn("route", remedy, "unless that is so, "+format, args...)
		return
	}
	p.Stop("route", remedy, format, args...)
}

// selectedBy names the foreign rule that selects the route's table, or returns "".
func (p *packet) selectedBy(w *lookup.Result) string {
	if !w.Cause.Foreign() {
		return ""
	}
	return fmt.Sprintf(", in table %s, selected by the foreign %s%s", lookup.TableName(w.Cause.Rule.Table), w.Cause.Rule, p.marked)
}

// describeRefusedRoute returns the cause of a failed lookup, with the foreign rule that is involved.
func (p *packet) describeRefusedRoute(w *lookup.Result) string {
	switch c := w.Cause; {
	case !c.Foreign():
		return w.Refused
	case w.ReversePath && c.Route.IsValid():
		return fmt.Sprintf("%s: it is %s%s", w.Refused, c.Route, p.selectedBy(w))
	case w.ReversePath:
		return fmt.Sprintf("%s: the foreign %s rejects it", w.Refused, c.Rule)
	case c.Route.IsValid():
		return w.Refused + p.selectedBy(w)
	}
	return "the foreign " + w.Refused + p.marked
}

// checkDiversion reports a foreign rule that sends a packet for a pod or a node to another next hop than the main table.
func (p *packet) checkDiversion() {
	w := &p.fib
	if !w.Diverted {
		return
	}
	what := fmt.Sprintf("the foreign %s routes the packet to %s by table %s, out of %s", w.Cause.Rule, p.q.To, lookup.TableName(w.Table), w.Name)
	switch toNode := w.Neighbour != p.q.To && p.nodeAt(w.Neighbour) != ""; {
	case p.to != nil && p.to.Interface != w.Name:
		p.unroutable(p.ruleRemedy(w.Cause, p.q.To), "%s instead of the interface of %s%s", what, p.to.ID, p.marked)
	case p.to == nil && !toNode && (p.inAnyPool(p.q.To) || p.nodeAt(p.q.To) != ""):
		p.Warn("route", p.ruleRemedy(w.Cause, p.q.To), "%s, and it may not reach the destination from there%s", what, p.marked)
	}
}

// ruleRemedy describes how to exempt a destination from a foreign rule or a rejecting route. Both may protect or connect
// the node, so it never advises removing them. A throw route is safer than an earlier rule for the main table, which
// could precede the rules of WireGuard and of egress addresses.
func (p *packet) ruleRemedy(c lookup.Cause, to netip.Addr) string {
	exempt := netip.PrefixFrom(to, to.BitLen())
	for _, pool := range p.cfg.Snapshot().Pools {
		if pool.CIDR.Contains(to) {
			exempt = pool.CIDR
		}
	}
	switch {
	case !c.Route.IsValid():
		return fmt.Sprintf("if the rule is not meant for this traffic, exclude %s from it in the program that added it", exempt)
	case !c.Foreign() || lookup.TableName(c.Rule.Table) == "main" || c.Route.Bits() >= exempt.Bits():
		return fmt.Sprintf("if the route %s is not meant for this traffic, exclude %s from it in the program that added it", c.Route, exempt)
	}
	return fmt.Sprintf("if the rule is not meant for this traffic, exempt it: ip route add throw %s table %s, also in the configuration that fills the table",
		exempt, lookup.TableName(c.Rule.Table))
}

// Precedes describes a foreign rule that decides before one of Causeway's, whose priority is a field of the
// FelixConfiguration.
func Precedes(r *lookup.Rule, field string) (cause, remedy string) {
	remedy = fmt.Sprintf("give the foreign rule a higher priority number than %s of the FelixConfiguration", field)
	if r.Priority > 1 {
		remedy = fmt.Sprintf("set %s below %d in the FelixConfiguration, or give the foreign rule a higher number", field, r.Priority)
	}
	return fmt.Sprintf("the foreign %s precedes Causeway's", r), remedy
}
