package rtnl

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/numbers"
)

// AllRules returns the routing rules of all protocols. A kernel without the family or without rules has none.
func AllRules(v6 bool) ([]netlink.Rule, error) {
	rules, err := nlmsg.RetryDump(func() ([]netlink.Rule, error) { return netlink.RuleList(int(addressFamily(v6))) })
	if err != nil && !errors.Is(err, unix.EAFNOSUPPORT) && !errors.Is(err, unix.EOPNOTSUPP) {
		return nil, fmt.Errorf("list routing rules: %w", err)
	}
	return rules, nil
}

// Rules returns the routing rules of a scope.
func Rules(s Scope) (out []Object, err error) {
	all, err := AllRules(s.IPv6)
	for _, r := range all {
		inMain := s.MainMark != 0 && r.Table == unix.RT_TABLE_MAIN && r.Mark == s.MainMark
		if r.Protocol != numbers.RouteProtocol || !s.HasTable(r.Table) && !inMain {
			continue
		}
		rule := Rule{
			IPv6: s.IPv6, Priority: r.Priority, Table: r.Table, Invert: r.Invert, Mark: r.Mark,
			From: Prefix(r.Src), To: Prefix(r.Dst), In: r.IifName, Out: r.OifName,
		}
		if r.Mask != nil {
			rule.Mask = *r.Mask
		}
		out = append(out, rule)
	}
	return out, err
}

func (r Rule) message() *netlink.Rule {
	out := netlink.NewRule()
	out.Family = int(addressFamily(r.IPv6))
	out.Protocol = numbers.RouteProtocol
	out.Priority = r.Priority
	out.Table = r.Table
	out.Invert = r.Invert
	out.Src, out.Dst = IPNet(r.From), IPNet(r.To)
	out.IifName, out.OifName = r.In, r.Out
	if r.Mask != 0 {
		out.Mark, out.Mask = r.Mark, &r.Mask
	}
	return out
}

func (r Rule) add(*Conn) error    { return netlink.RuleAdd(r.message()) }
func (r Rule) remove(*Conn) error { return netlink.RuleDel(r.message()) }

// Prefix converts a network of the netlink library. It returns the zero Prefix for nil.
func Prefix(n *net.IPNet) netip.Prefix {
	if n == nil {
		return netip.Prefix{}
	}
	addr, _ := netip.AddrFromSlice(n.IP)
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(addr.Unmap(), bits)
}

// IPNet is the inverse of Prefix.
func IPNet(p netip.Prefix) *net.IPNet {
	if !p.IsValid() {
		return nil
	}
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}
