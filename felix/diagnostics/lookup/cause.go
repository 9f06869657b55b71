package lookup

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Cause is the routing rule and the route that end a lookup.
type Cause struct {
	Rule *Rule // nil if no rule leads to a route
	// Route is the route of Rule.Table. It is the zero Prefix if the rule itself rejects the packet.
	Route netip.Prefix
	// Rejects is blackhole, unreachable or prohibit, or empty.
	Rejects string
}

// Foreign reports whether a foreign rule ends the lookup.
func (c Cause) Foreign() bool { return c.Rule != nil && c.Rule.Foreign() }

// Lookup is like Route, but takes all selectors of routing rules into account, and finds the cause of the result.
// The kernel decides. The rules are evaluated only to name the one that did.
func (k *Kernel) Lookup(f Flow) (w Result, err error) {
	rules, err := k.Rules(f.To)
	if err != nil {
		return w, err
	}
	query, _ := queryFor(rules, f)
	if w, err = k.route(query); err != nil {
		return w, err
	}
	if w.Refused != "" && w.Sysctl == "" {
		return w, k.explainRefusal(rules, query, &w)
	}
	for r := range matching(rules, query) {
		if r.Table == w.table && w.Route.Bits() > r.suppress {
			w.Cause = Cause{Rule: r, Route: w.Route}
			break
		}
	}
	if w.Cause.Foreign() && w.Table != 0 && !w.Local {
		main, err := k.tableRoute(unix.RT_TABLE_MAIN, f.To)
		if err != nil {
			return w, err
		}
		w.Diverted = main == nil || !leadsTo(main, w.link, w.Neighbour, f.To)
	}
	return w, nil
}

// queryFor returns a flow with a protocol that RTM_GETROUTE accepts, and that matches the same rules as f. If there
// is none, it also returns a rule that differs.
func queryFor(rules []*Rule, f Flow) (query Flow, differs *Rule) {
	protocols := queryProtocols(f.To)
	if f.Protocol == 0 || slices.Contains(protocols, f.Protocol) {
		return f, nil
	}
	query = f
	for _, query.Protocol = range slices.Backward(protocols) {
		i := slices.IndexFunc(rules, func(r *Rule) bool { return r.matches(f) != r.matches(query) })
		if i < 0 {
			return query, nil
		}
		differs = rules[i]
	}
	return query, differs
}

// explainRefusal sets the cause of a failed lookup, for which the kernel returns only an errno.
func (k *Kernel) explainRefusal(rules []*Rule, f Flow, w *Result) (err error) {
	var found *netlink.Route
	if w.Cause, found, err = k.evaluate(rules, f); err != nil {
		return err
	}
	switch c := w.Cause; {
	case c.Rejects != "" && !c.Route.IsValid():
		w.Refused = c.Rule.String() + " rejects the packet"
	case c.Rejects != "":
		w.Refused = fmt.Sprintf("the route \"%s %s\" rejects the packet", c.Rejects, c.Route)
	case found == nil || f.In == "" || w.errno != unix.EINVAL && w.errno != unix.EXDEV:
	default:
		return k.explainReversePath(rules, f, found, w)
	}
	return nil
}

// explainReversePath describes a failed source check, which looks up the opposite flow as if it arrived on the output
// interface (__fib_validate_source in net/ipv4/fib_frontend.c).
func (k *Kernel) explainReversePath(rules []*Rule, f Flow, forward *netlink.Route, w *Result) error {
	back := Flow{From: f.To, To: f.From, Protocol: f.Protocol, FromPort: f.Port, Port: f.FromPort, TOS: f.TOS}
	if out, err := k.link(forward.LinkIndex); err == nil && forward.Type == unix.RTN_UNICAST {
		back.In = out.Name
	}
	if validMark(f.In) {
		back.Mark = f.Mark
	}
	cause, found, err := k.evaluate(rules, back)
	w.Cause, w.ReversePath = cause, true
	switch {
	case found != nil && found.Type == unix.RTN_LOCAL:
		w.Refused = fmt.Sprintf("packets from %s are dropped on %s because that is an address of this node", f.From, f.In)
	case found == nil || cause.Rejects != "":
		w.Refused = fmt.Sprintf("packets from %s are dropped on %s because there is no return route (rp_filter)", f.From, f.In)
	default:
		w.Refused = fmt.Sprintf("packets from %s are dropped on %s because the return route uses another interface (rp_filter)", f.From, f.In)
	}
	return err
}

// evaluate follows the rules through the routing tables (fib_rules_lookup in net/core/fib_rules.c).
func (k *Kernel) evaluate(rules []*Rule, f Flow) (Cause, *netlink.Route, error) {
	for r := range matching(rules, f) {
		if r.Table == 0 {
			return Cause{Rule: r, Rejects: rejections[r.action]}, nil, nil
		}
		found, err := k.tableRoute(r.Table, f.To)
		if err != nil {
			return Cause{}, nil, err
		}
		if found == nil || found.Type == unix.RTN_THROW {
			continue
		}
		if c := (Cause{r, prefix(found.Dst, f.To), rejections[uint8(found.Type)]}); c.Rejects != "" || c.Route.Bits() > r.suppress {
			return c, found, nil
		}
	}
	return Cause{}, nil, nil
}

// tableRoute returns the longest match in one table, or nil. It reads the table, because RTM_GETROUTE cannot skip the
// rules.
func (k *Kernel) tableRoute(table int, to netip.Addr) (*netlink.Route, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, fmt.Errorf("open a netlink socket: %w", err)
	}
	defer h.Close()
	_ = h.SetStrictCheck(true) // without it the library filters, instead of the kernel
	best, err := nlmsg.RetryDump(func() (best *netlink.Route, err error) {
		bits := -1
		err = h.RouteListFilteredIter(family(to), &netlink.Route{Table: table}, netlink.RT_FILTER_TABLE, func(r netlink.Route) bool {
			if p := prefix(r.Dst, to); p.Contains(to) && r.Tos == 0 && (p.Bits() > bits || p.Bits() == bits && r.Priority < best.Priority) {
				best, bits = &r, p.Bits()
			}
			return true
		})
		return best, err
	})
	if err != nil && !errors.Is(err, unix.ENOENT) { // the table does not exist
		return nil, fmt.Errorf("list the routes of table %s: %w", TableName(table), err)
	}
	return best, nil
}

// leadsTo reports whether a route has a next hop with the interface and the neighbour.
func leadsTo(r *netlink.Route, link int, neighbour, to netip.Addr) bool {
	hops := append([]*netlink.NexthopInfo{{LinkIndex: r.LinkIndex, Gw: r.Gw, Via: r.Via}}, r.MultiPath...)
	return slices.ContainsFunc(hops, func(h *netlink.NexthopInfo) bool {
		next := to
		if h.Gw != nil {
			next = addr(h.Gw)
		}
		if via, ok := h.Via.(*netlink.Via); ok {
			next = addr(via.Addr)
		}
		return h.LinkIndex == link && next == neighbour
	})
}
