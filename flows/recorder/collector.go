package recorder

import (
	"strings"

	"cmp"
	"github.com/causeway-net/causeway/internal/model"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/flows/table"
	"github.com/causeway-net/causeway/internal/status"
)

// period is a table with the time of its start.
type period struct {
	*table.Table
	from flows.Millis
}

// collector adds observations to the current tables. It does no I/O and is not safe for concurrent use.
type collector struct {
	node        string
	leases      *leases
	verdicts    verdicts
	connections connections
	denials     denials
	current     period // since the last write to the store
	recent      period // since the last segment for followers; without followers it has no table
	totals      map[status.FlowClass]*flows.Counters
}

func newCollector(node string, policy Policy, names Names, from flows.Millis) *collector {
	c := &collector{
		node:     node,
		leases:   newLeases(),
		current:  period{table.New(), from},
		totals:   map[status.FlowClass]*flows.Counters{},
		verdicts: verdicts{policy: policy, names: names, byKey: map[uint64]cachedVerdict{}, known: map[uint64][]*hashedVerdict{}},
		denials:  denials{attempts: map[uint64]flows.Millis{}},
	}
	c.connections = connections{record: c.record, tracked: map[uint64]tracked{}}
	return c
}

// record adds an observation if it has a local pod, a Service or a verdict of a host endpoint.
func (c *collector) record(o observation) bool {
	if o.Dest.IsLoopback() {
		return false
	}
	source := c.leases.owner(o.Source, o.Owned)
	dest := c.leases.owner(o.Dest, o.Owned)
	// The host's other connections are recorded only if a rule decides on them.
	always := o.Denied || o.Service.IsValid() || source.is(flows.Workload) || dest.is(flows.Workload)
	if !always && !c.verdicts.beyondPods {
		return false
	}
	o.SourceID, o.DestID = source.id, dest.id
	verdict := c.verdicts.of(&o, source, dest)
	if !always && len(verdict.Decisions) == 0 {
		return false
	}
	if missedMachine(&o, dest, verdict.Decisions) {
		return true
	}
	o.Verdict = verdict.id
	c.current.Add(&o.Row, &verdict.Verdict)
	if c.recent.Table != nil {
		c.recent.Add(&o.Row, &verdict.Verdict)
	}
	// A packet that is denied at its source does not count at its destination.
	atSource := o.Denied && (dest.id == 0 || deniesEgress(verdict.Decisions))
	c.count(source, "egress", atSource, &o.Counters)
	if !atSource {
		c.count(dest, "ingress", o.Denied, &o.Counters)
	}
	return true
}

// missedMachine reports whether an unanswered connection to a local virtual machine contradicts the rules. It has left
// this node while the machine was on another, which has recorded its denial. It must not appear as allowed here.
func missedMachine(o *observation, dest local, decisions []flows.Decision) bool {
	if o.Answered || o.Denied || !dest.is(flows.Workload) || !strings.HasPrefix(dest.Owner, model.KindVirtualMachine) {
		return false
	}
	return len(decisions) == 1 && decisions[0].Reason == flows.ByChangedRules
}

func deniesEgress(decisions []flows.Decision) bool {
	return len(decisions) > 0 && decisions[0].Egress && decisions[0].Denied
}

func (c *collector) count(end local, direction string, denied bool, by *flows.Counters) {
	if end.id == 0 {
		return
	}
	class := status.FlowClass{Namespace: end.Namespace, Direction: direction, Action: "allow"}
	if denied {
		class.Action = "deny"
	}
	total := c.totals[class]
	if total == nil {
		total = new(flows.Counters)
		c.totals[class] = total
	}
	total.Add(by)
}

func (c *collector) listTotals() (out []status.FlowTotal) {
	for class, t := range c.totals {
		out = append(out, status.FlowTotal{FlowClass: class, Connections: t.Started, Packets: t.Packets + t.ReplyPackets, Bytes: t.Bytes + t.ReplyBytes})
	}
	slices.SortFunc(out, func(a, b status.FlowTotal) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Direction, b.Direction), cmp.Compare(a.Action, b.Action))
	})
	return out
}

func (c *collector) addGap(g flows.Gap) {
	c.current.AddGap(g)
	if c.recent.Table != nil {
		c.recent.AddGap(g)
	}
}

// segment returns the content of a period that ends now.
func (c *collector) segment(p period, now flows.Millis) *flows.Segment {
	s := p.Segment()
	s.Node = c.node
	s.From = min(p.from, now) // the clock may have been set back
	s.To = now
	c.leases.addTo(s)
	return s
}

// rotate ends the current period. The recent one must be empty.
func (c *collector) rotate(now flows.Millis) *flows.Segment {
	s := c.segment(c.current, now)
	c.current = period{c.current.Next(), now}
	c.leases.prune(now)
	namespaces := map[string]bool{}
	for _, identity := range s.Identities {
		namespaces[identity.Namespace] = true
	}
	maps.DeleteFunc(c.totals, func(class status.FlowClass, _ *flows.Counters) bool { return !namespaces[class.Namespace] })
	return s
}
