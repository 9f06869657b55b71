package wireguard

import (
	"cmp"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/numbers"
)

// relayMark replaces numbers.WireGuardMark on an IPv4 packet of a remote pod that arrives in clear text and continues
// through the tunnel.
const relayMark = numbers.ExemptMark

// ruleSpec is the input of the routing rules.
type ruleSpec struct {
	priority int // as configured; 0 if it is not set
	device   string
}

// priorityAmong returns the configured priority. Without one it returns the default, or a lower number that precedes
// the foreign rules. The kernel puts a rule without a priority first, and such a rule could bypass the tunnel.
func (s ruleSpec) priorityAmong(rules []netlink.Rule) int {
	if s.priority != 0 {
		return s.priority
	}
	priority := numbers.WireGuardPriority
	for _, r := range rules {
		if r.Protocol != numbers.RouteProtocol && r.Table != unix.RT_TABLE_LOCAL && r.Priority > 1 {
			priority = min(priority, r.Priority-1)
		}
	}
	return priority
}

// rules returns "not fwmark WireGuardMark lookup WireGuardTable". For IPv4 a rule for the reverse path check of a packet with
// relayMark precedes it. That lookup has the packet's output link as its input link (__fib_validate_source), and must
// find the uplink on which the packet arrived.
func (s ruleSpec) rules(family, priority int) []rtnl.Object {
	const mark = numbers.WireGuardMark
	tunnel := rtnl.Rule{IPv6: family == 1, Priority: priority, Table: numbers.WireGuardTable, Invert: true, Mark: mark, Mask: mark}
	if tunnel.IPv6 {
		return []rtnl.Object{tunnel}
	}
	relay := rtnl.Rule{Priority: priority - 1, Table: unix.RT_TABLE_MAIN, Mark: relayMark, Mask: relayMark | mark, In: s.device}
	return []rtnl.Object{relay, tunnel}
}

// writeRules adds the missing routing rules, and then removes this package's other rules.
func (t *tunnel) writeRules(spec ruleSpec) error {
	if spec == t.rules {
		return nil
	}
	t.rules = ruleSpec{}
	conn, connErr := t.routing()
	all, allErr := rtnl.AllRules(t.family == 1)
	have, err := rtnl.Rules(scope(t.family))
	if err := cmp.Or(connErr, allErr, err); err != nil {
		return err
	}
	// After a failed addition the old rules stay, or the packets would bypass the tunnel.
	for _, c := range rtnl.Diff(have, spec.rules(t.family, spec.priorityAmong(all))) {
		if err := conn.Write([]rtnl.Change{c}, nil); err != nil {
			return err
		}
	}
	t.rules = spec
	return nil
}
