package egress

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

func (f family) scope() rtnl.Scope {
	return rtnl.Scope{IPv6: f == ipv6, FirstTable: numbers.FirstEgressTable, LastTable: numbers.LastEgressTable}
}

// routingObject is a route, a routing rule or a neighbour entry.
type routingObject struct{ rtnl.Object }

func (o routingObject) key() key {
	k := key{kind: kindNeighbour, routing: o.Key()}
	switch x := o.Object.(type) {
	case rtnl.Route:
		k.kind = kindRoute
	case rtnl.Rule:
		k.kind = kindRule
		if x.Table == slotGuards.table() {
			k.kind = kindGuard
		}
	}
	return k
}

// routingPart returns nil unless o is a routingObject.
func routingPart(o object) rtnl.Object {
	r, _ := o.(routingObject)
	return r.Object
}

// throw returns a route that leaves a destination to the next routing rule.
func (s slot) throw(to netip.Prefix) object {
	return routingObject{rtnl.NewRoute(s.table(), to, rtnl.Throw)}
}

// slotRule returns the routing rule that selects the table of a slot by the packet's mark.
func (p *planner) slotRule(s slot) rtnl.Rule {
	return rtnl.Rule{IPv6: p.family == ipv6, Priority: p.config.RulePriority, Table: s.table(), Mark: s.mark(), Mask: markSlots}
}

// aliasRule returns the routing rule that selects the table of slotReturn for the aliases. A holder's reverse path check
// and its ICMP errors need a route to them without a mark.
func (p *planner) aliasRule() object {
	return routingObject{rtnl.Rule{IPv6: p.family == ipv6, Priority: p.config.RulePriority, Table: slotReturn.table(), To: model.EgressAliases[p.family]}}
}

// writeRouting applies changes of routingObjects, and records the successful ones.
func (s *stack) writeRouting(conn *rtnl.Conn, changes []change) error {
	converted := make([]rtnl.Change, len(changes))
	for i, c := range changes {
		converted[i] = rtnl.Change{Old: routingPart(c.old), New: routingPart(c.next)}
	}
	return conn.Write(converted, func(i int) { s.ledger.record(changes[i]) })
}
