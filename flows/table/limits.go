package table

import (
	"hash/maphash"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/flows"
)

// class is a kind of row with its own limits. A scan or a flood is unanswered or denied, so it cannot displace the
// connections that work.
type class struct {
	rows       int32
	ofSource   int32 // rows of one source address
	ports      int32 // rows between two addresses
	outside    int32 // rows with an outside address
	outsideFor int32 // the same, for one local address and port
}

var (
	answered   = &class{rows: 49152, ofSource: 8192, ports: 512, outside: 8192, outsideFor: 1024}
	unanswered = &class{rows: 12288, ofSource: 2048, ports: 64, outside: 2048, outsideFor: 256}
	denied     = &class{rows: 4096, ofSource: 512, ports: 64, outside: 2048, outsideFor: 256}
	// A partial summary lacks the port or the remote address. A full summary lacks both.
	partialSummary = &class{rows: 2048, ofSource: 1024, ports: 64, outside: 1024, outsideFor: 64}
	fullSummary    = &class{rows: 1024, ofSource: 1024, ports: 64}
)

// The kinds of quota.
const (
	byPorts = iota + 1
	bySource
	byRows
	byOutside
	byOutsideFor
)

var (
	noVerdict   = &flows.Verdict{Decisions: []flows.Decision{{Reason: flows.NotEvaluated}}}
	noVerdictID = flows.IDOf(noVerdict)
)

// place returns the row for a key that the table lacks: a new one, or a summary. named is the verdict if it has DNS
// names, or 0. The names of one address do not compete for its ports.
func (t *Table) place(r *flows.Row, verdict *flows.Verdict, hash uint64, named flows.ID) *flows.Row {
	if verdict.Range.IsValid() {
		if row := t.placeInRange(r, verdict, verdict.Range); row != nil {
			return row
		}
	}
	key, c := r.Key, unanswered
	_, wasAnswered := t.answered[hash]
	switch {
	case key.Port.Other || key.Source.IsUnspecified() || key.Dest.IsUnspecified():
		c = partialSummary
	case r.Denied:
		c = denied
	case r.Answered || wasAnswered:
		c = answered
	}
	exceeded := t.charge(c, &key, named)
	if exceeded == 0 {
		return t.insert(key, hash, r)
	}
	if c != partialSummary {
		t.countSummarized(r)
	}
	if remote, ok := t.outsideEnd(key); ok && exceeded != byPorts && named == 0 {
		if row := t.placeInRange(r, verdict, netip.PrefixFrom(remote, remote.BitLen())); row != nil {
			return row
		}
	}
	// Each further step omits more of the key. The last one has no limit.
	partial := withoutRemote(key)
	if exceeded == byPorts {
		partial = withoutPort(key)
	}
	if row := t.summary(partialSummary, partial, r, named); row != nil {
		return row
	}
	if row := t.summary(fullSummary, withoutRemote(withoutPort(key)), r, named); row != nil {
		return row
	}
	t.head.Verdicts[noVerdictID] = noVerdict
	return t.summary(nil, withoutRemote(flows.Key{Source: key.Source, Port: flows.Port{Other: true}, Verdict: noVerdictID, Denied: key.Denied}), r, 0)
}

func (t *Table) countSummarized(r *flows.Row) {
	g := &t.summarized
	if g.Kind == "" {
		*g = flows.Gap{Kind: flows.Summarized, From: r.First.Time(), To: r.Last.Time()}
	}
	g.From = min(flows.MillisOf(g.From), r.First).Time()
	g.To = max(flows.MillisOf(g.To), r.Last).Time()
	g.Count += r.Started
}

// summary returns the row of a key, or nil if a new one would exceed a limit of the class.
func (t *Table) summary(c *class, key flows.Key, r *flows.Row, named flows.ID) *flows.Row {
	hash := maphash.Comparable(seed, key)
	if row := t.index[hash]; row != nil {
		return row
	}
	if exceeded := t.charge(c, &key, named); exceeded != 0 {
		return nil
	}
	return t.insert(key, hash, r)
}

// charge counts a new key in all its quotas. If one is used up, it counts nothing and returns the kind of that quota.
func (t *Table) charge(c *class, key *flows.Key, named flows.ID) (exceeded int) {
	if t.used == nil || c == nil {
		return 0
	}
	type quota struct {
		class        *class
		kind         int
		limit        int32
		source, dest netip.Addr
		port         flows.Port
		named        flows.ID
	}
	local := withoutRemote(*key)
	quotas := []quota{
		{class: c, kind: byPorts, limit: c.ports, source: key.Source, dest: key.Dest, named: named},
		{class: c, kind: bySource, limit: c.ofSource, source: key.Source},
		{class: c, kind: byRows, limit: c.rows},
		{class: c, kind: byOutside, limit: c.outside},
		{class: c, kind: byOutsideFor, limit: c.outsideFor, source: local.Source, dest: local.Dest, port: key.Port},
	}
	if !t.isOutside(key.Source, key.SourceID) && !t.isOutside(key.Dest, key.DestID) {
		quotas = quotas[:3]
	}
	for _, q := range quotas {
		if t.used[maphash.Comparable(seed, q)] >= q.limit {
			return q.kind
		}
	}
	for _, q := range quotas {
		t.used[maphash.Comparable(seed, q)]++
	}
	return 0
}

func (t *Table) isOutside(a netip.Addr, local flows.ID) bool {
	return local == 0 && !a.IsUnspecified() && !slices.ContainsFunc(t.head.Pools, func(p netip.Prefix) bool { return p.Contains(a) })
}

func withoutPort(key flows.Key) flows.Key {
	key.Port, key.Service = flows.Port{Protocol: key.Port.Protocol, Other: true}, netip.AddrPort{}
	return key
}

// withoutRemote removes the remote addresses, except the endpoint of a Service to which the node forwards.
func withoutRemote(key flows.Key) flows.Key {
	unspecified := netip.IPv4Unspecified()
	if key.Source.Is6() {
		unspecified = netip.IPv6Unspecified()
	}
	if key.DestID == 0 && (key.SourceID != 0 || !key.Service.IsValid()) {
		key.Dest = unspecified
	}
	if key.SourceID == 0 {
		key.Source = unspecified
	}
	return key
}
