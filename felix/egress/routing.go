package egress

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	fib "github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

// read returns the routing rules, neighbour entries and routes of the family.
func (s *routeSocket) read() ([]object, error) {
	f, l := s.family, s.links
	out, err := s.list()
	if err != nil {
		return nil, err
	}
	rules, err := nlmsg.RetryDump(func() ([]netlink.Rule, error) { return netlink.RuleList(f.number()) })
	if err != nil && !errors.Is(err, unix.EAFNOSUPPORT) && !errors.Is(err, unix.EOPNOTSUPP) {
		return nil, fmt.Errorf("list routing rules: %w", err)
	}
	for _, r := range rules {
		if r.Protocol != fib.DefaultProtocol {
			continue
		}
		if g, ok := parseGuard(&r); ok {
			out = append(out, g)
		} else if n := slot(r.Table - tableBase); n >= 1 && n <= slotReturn && r.Mark == n.mark() {
			out = append(out, rule{n, r.Priority})
		} else if n == slotReturn && r.Dst != nil {
			out = append(out, aliasRule{r.Priority})
		}
	}
	neighbours, err := nlmsg.RetryDump(func() ([]netlink.Neigh, error) { return netlink.NeighList(0, f.number()) })
	if err != nil {
		return nil, fmt.Errorf("list neighbours: %w", err)
	}
	for _, n := range neighbours {
		if addr, ok := netip.AddrFromSlice(n.IP); ok && n.State == netlink.NUD_PERMANENT && l.name(n.LinkIndex) != "" {
			out = append(out, neighbour{l.name(n.LinkIndex), addr.Unmap(), n.HardwareAddr.String()})
		}
	}
	return out, nil
}

// write applies changes of neighbour entries, routes and routing rules, and calls done after each. It continues
// after an error, and returns the first.
func (s *routeSocket) write(changes []change, done func(change)) (err error) {
	for _, c := range changes {
		if failed := s.apply(c); failed == nil {
			done(c)
		} else if err == nil {
			err = failed
		}
	}
	return err
}

var errNoLink = errors.New("routes and neighbour entries wait for their link")

func (s *routeSocket) apply(c change) error {
	switch next := c.next.(type) {
	case route:
		if next.device != "" && s.links.index[next.device] == 0 {
			return errNoLink
		}
		return s.replace(next)
	case rule:
		return describe(netlink.RuleAdd(next.message(s.family)), unix.EEXIST, "add the routing rule for table %d", next.slot.table())
	case aliasRule:
		return describe(netlink.RuleAdd(next.message(s.family)), unix.EEXIST, "add the routing rule for %s", model.EgressAliases[s.family])
	case guard:
		return describe(netlink.RuleAdd(next.message(s.family)), unix.EEXIST, "add the routing rule for %s", next.addr)
	case neighbour:
		if s.links.index[next.device] == 0 {
			return errNoLink
		}
		return describe(netlink.NeighSet(next.message(s.links)), nil, "add the neighbour %s on %s", next.addr, next.device)
	}
	switch old := c.old.(type) {
	case route:
		return s.remove(old)
	case rule:
		return describe(netlink.RuleDel(old.message(s.family)), unix.ENOENT, "remove the routing rule for table %d", old.slot.table())
	case aliasRule:
		return describe(netlink.RuleDel(old.message(s.family)), unix.ENOENT, "remove the routing rule for %s", model.EgressAliases[s.family])
	case guard:
		return describe(netlink.RuleDel(old.message(s.family)), unix.ENOENT, "remove the routing rule for %s", old.addr)
	case neighbour:
		return describe(netlink.NeighDel(old.message(s.links)), unix.ENOENT, "remove the neighbour %s from %s", old.addr, old.device)
	}
	return nil
}

// describe adds the failed action to an error. It returns nil for the error harmless.
func describe(err, harmless error, format string, args ...any) error {
	if err == nil || errors.Is(err, harmless) {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
}

func (r rule) message(f family) *netlink.Rule {
	out, mask := netlink.NewRule(), uint32(markSlots)
	out.Family, out.Priority, out.Table, out.Protocol = f.number(), r.priority, r.slot.table(), fib.DefaultProtocol
	out.Mark, out.Mask = r.slot.mark(), &mask
	return out
}

func (r aliasRule) message(f family) *netlink.Rule {
	out, to := rule{slotReturn, r.priority}.message(f), model.EgressAliases[f]
	out.Mark, out.Mask, out.Dst = 0, nil, &net.IPNet{IP: to.Addr().AsSlice(), Mask: net.CIDRMask(to.Bits(), to.Addr().BitLen())}
	return out
}

func (n neighbour) message(l links) *netlink.Neigh {
	mac, _ := net.ParseMAC(n.mac) // the kernel refuses an entry without one
	return &netlink.Neigh{LinkIndex: l.index[n.device], State: netlink.NUD_PERMANENT, IP: n.addr.AsSlice(), HardwareAddr: mac}
}
