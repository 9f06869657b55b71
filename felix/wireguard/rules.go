package wireguard

import (
	"errors"
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/route"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

const relayMark = model.WireGuardRelayMark

// ruleSpec is the input of the routing rules.
type ruleSpec struct {
	priority int // as configured; 0 if it is not set
	device   string
}

func listRules(family int) ([]netlink.Rule, error) {
	rules, err := nlmsg.RetryDump(func() ([]netlink.Rule, error) { return netlink.RuleList(addressFamily(family)) })
	if errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("list routing rules: %w", err)
	}
	return rules, nil
}

func isOwnRule(r netlink.Rule) bool {
	return r.Protocol == route.DefaultProtocol && (r.Table == routeTable || r.Table == unix.RT_TABLE_MAIN && r.Mark == relayMark)
}

// ownRules returns the routing rules of a family that this package has added.
func ownRules(family int) ([]netlink.Rule, error) {
	rules, err := listRules(family)
	return slices.DeleteFunc(rules, func(r netlink.Rule) bool { return !isOwnRule(r) }), err
}

// priorityAmong returns the configured priority. Without one it returns the default, or a lower number that precedes
// the foreign rules. The kernel puts a rule without a priority first, and such a rule could bypass the tunnel.
func (s ruleSpec) priorityAmong(rules []netlink.Rule) int {
	if s.priority != 0 {
		return s.priority
	}
	priority := model.DefaultWireGuardRulePriority
	for _, r := range rules {
		if r.Protocol != route.DefaultProtocol && r.Table != unix.RT_TABLE_LOCAL && r.Priority > 1 {
			priority = min(priority, r.Priority-1)
		}
	}
	return priority
}

// rules returns "not fwmark WireGuardMark lookup routeTable". For IPv4 a rule for the reverse path check of a packet with
// relayMark precedes it. That lookup has the packet's output link as its input link (__fib_validate_source), and must
// find the uplink on which the packet arrived.
func (s ruleSpec) rules(family, priority int) (out []*netlink.Rule) {
	add := func(priority, table int, mark, mask uint32) *netlink.Rule {
		r := netlink.NewRule()
		r.Family, r.Priority, r.Table, r.Protocol, r.Mark, r.Mask = addressFamily(family), priority, table, route.DefaultProtocol, mark, &mask
		out = append(out, r)
		return r
	}
	if family == 0 {
		add(priority-1, unix.RT_TABLE_MAIN, relayMark, relayMark|model.WireGuardMark).IifName = s.device
	}
	add(priority, routeTable, model.WireGuardMark, model.WireGuardMark).Invert = true
	return out
}

// writeRules adds the missing routing rules, and then removes this package's other rules.
func (t *tunnel) writeRules(spec ruleSpec) error {
	if spec == t.rules {
		return nil
	}
	t.rules = ruleSpec{}
	all, err := listRules(t.family)
	if err != nil {
		return err
	}
	priority := spec.priorityAmong(all)
	stale := slices.DeleteFunc(all, func(r netlink.Rule) bool { return !isOwnRule(r) })
	for _, want := range spec.rules(t.family, priority) {
		before := len(stale)
		stale = slices.DeleteFunc(stale, func(r netlink.Rule) bool {
			return r.Priority == want.Priority && r.Table == want.Table && r.Invert == want.Invert && r.Mark == want.Mark && r.IifName == want.IifName
		})
		if len(stale) == before {
			if err := netlink.RuleAdd(want); err != nil {
				return fmt.Errorf("add the routing rule: %w", err)
			}
		}
	}
	if err := deleteRules(stale, t.family); err != nil {
		return err
	}
	t.rules = spec
	return nil
}

func deleteRules(rules []netlink.Rule, family int) error {
	for _, r := range rules {
		r.Family = addressFamily(family)
		if err := netlink.RuleDel(&r); err != nil && !errors.Is(err, unix.ENOENT) {
			return fmt.Errorf("remove the routing rule at priority %d: %w", r.Priority, err)
		}
	}
	return nil
}
