package lookup

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/internal/nlmsg"
)

// Flow is the part of a packet that routing rules can match.
type Flow struct {
	From, To netip.Addr
	In       string // empty if the host sends the packet
	Protocol uint8
	Port     uint16
}

// Rule is a routing rule with a selector that Route does not evaluate.
type Rule struct {
	Priority int
	Selector string // as in ip-rule(8)
}

// UnevaluatedRules returns the routing rules that may match a flow although Route does not take them into account. It
// omits the rules of WireGuard and of egress addresses.
func (k *Kernel) UnevaluatedRules(f Flow) (out []Rule, err error) {
	all, err := nlmsg.RetryDump(func() ([]netlink.Rule, error) { return k.nl.RuleList(family(f.To)) })
	if errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP) { // a kernel without policy routing
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list routing rules: %w", err)
	}
	for i := range all {
		if r := &all[i]; r.Protocol != route.DefaultProtocol && selectorOf(r) != "" && (r.Invert || mayMatch(r, f)) {
			out = append(out, Rule{r.Priority, selectorOf(r)})
		}
	}
	return out, nil
}

// selectorOf returns the first selector of a rule that a route lookup has no value for, or "".
func selectorOf(r *netlink.Rule) string {
	switch {
	case r.Mark != 0 || r.Mask != nil && *r.Mask != 0:
		return "fwmark"
	case r.Dport != nil:
		return "dport"
	case r.Sport != nil:
		return "sport"
	case r.IPProto != 0:
		return "ipproto"
	case r.UIDRange != nil:
		return "uidrange"
	case r.Tos != 0:
		return "tos"
	}
	return ""
}

// mayMatch reports whether the flow matches all selectors of a rule for which it has a value.
func mayMatch(r *netlink.Rule, f Flow) bool {
	within := func(n *net.IPNet, a netip.Addr) bool { return n == nil || n.Contains(a.AsSlice()) }
	return within(r.Src, f.From) && within(r.Dst, f.To) && (r.IifName == "" || r.IifName == f.In || r.IifName == "lo" && f.In == "") &&
		(r.IPProto == 0 || r.IPProto == int(f.Protocol)) && (r.Dport == nil || r.Dport.Start <= f.Port && f.Port <= r.Dport.End)
}
