package analysis

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"

	"github.com/gaissmai/bart"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// sourcePort is assumed for every connection. It is ephemeral for both Linux and IANA.
const sourcePort = 53117

// evaluator follows recorded connections through their nodes, under one or two versions of the policies.
type evaluator struct {
	cluster  *Cluster
	rulesets []*ruleset

	subjects     []*subject
	subjectOf    map[*flows.Identity]*subject
	nodeOf       map[podAddress]string
	podAddresses map[netip.Addr]bool
	placeholders map[string]placeholder
	prefixes     bart.Table[int] // numbers every prefix that a rule or a set has
	ends         map[ownedAddress]end

	uplinks    map[route]string
	translates map[target]bool   // the node applied SNAT to connections to the target
	seenAs     map[target]sample // the node's address, as the target's node recorded it
	hops       map[hopKey]*hop
	// services has the destination before the DNAT of the source's node, for one of the source's connections.
	services map[client]netip.AddrPort

	ruleNames ruleNames
	lookups   map[lookup]flows.DNS
}

// route is a node's route to a remote address.
type route struct {
	node string
	to   netip.Addr
}

// target is a destination of connections from a node.
type target struct {
	from string
	dest *flows.Identity
	port flows.Port
	ipv6 bool
}

// client is a local source of connections to a target.
type client struct {
	source *flows.Identity
	target
}

func newEvaluator(report *flows.Report, c *Cluster, versions ...*inputs) (*evaluator, error) {
	if len(report.Records) == 0 {
		return nil, noRecords(report.Gaps)
	}
	e := &evaluator{
		cluster: c, subjectOf: map[*flows.Identity]*subject{}, nodeOf: map[podAddress]string{}, podAddresses: map[netip.Addr]bool{},
		placeholders: map[string]placeholder{}, ends: map[ownedAddress]end{}, uplinks: map[route]string{},
		translates: map[target]bool{}, seenAs: map[target]sample{}, hops: map[hopKey]*hop{}, services: map[client]netip.AddrPort{},
	}
	e.addPrefix(everywhere[0])
	e.addPrefix(everywhere[1])
	e.findSubjects(report.Records, versions)
	for _, in := range versions {
		r, err := e.compile(in)
		if err != nil {
			return nil, err
		}
		e.rulesets = append(e.rulesets, r)
	}
	e.ruleNames, e.lookups = findRuleNames(e.rulesets), findLookups(report.Records)
	for i := range report.Records {
		r := &report.Records[i]
		e.addUplink(r.Node, r.In, r.Source.Addresses)
		e.addUplink(r.Node, r.Out, r.Dest.Addresses)
		if r.SNAT {
			e.translates[target{r.Node, r.Dest.Identity, r.Port, r.IPv6}] = true
		}
		if r.Reporter == flows.Src && r.Service.Address.IsValid() {
			e.services[client{r.Source.Identity, target{r.Node, r.Dest.Identity, r.Port, r.IPv6}}] = r.Service.Address
		}
		if r.Reporter == flows.Dst && r.Source.Type == flows.Node && r.Source.Name != r.Node {
			e.seenAs[target{r.Source.Name, r.Dest.Identity, r.Port, r.IPv6}] = e.samples(nil, r.Source, r.IPv6)[0]
		}
	}
	return e, nil
}

func (e *evaluator) addUplink(node, uplink string, to []netip.Addr) {
	for i := 0; uplink != "" && i < len(to); i++ {
		e.uplinks[route{node, to[i]}] = uplink
	}
}

// connection is the part of a record between two ends.
type connection struct {
	*flows.Record
	from, to sample
	// port replaces the recorded port, unless it is zero.
	port flows.Port
	// assumed is set if an end that the record lacks was replaced by a candidate.
	assumed bool
	// dns is from the source's node, and rules match names. Both are empty if no rule has names.
	dns   flows.DNS
	names domain.Names
}

func (c connection) destPort() flows.Port { return cmp.Or(c.port, c.Port) }

// withPresentTemplates returns the connection with the labels of the present pods, for workloads with a template.
func (c connection) withPresentTemplates() connection {
	for _, s := range []*sample{&c.from, &c.to} {
		if s.subject != nil && s.subject.successor != nil && s.subject.templated() {
			s.subject = s.subject.successor
		}
	}
	return c
}

// relabelled returns the connection with the labels of the running pods.
func (c connection) relabelled() connection {
	for _, s := range []*sample{&c.from, &c.to} {
		if s.subject != nil && s.subject.successor != nil {
			s.subject = s.subject.successor
		}
	}
	return c
}

// connections splits records by the addresses that may have different verdicts. It omits packets with spoofed sources.
func (e *evaluator) connections(records []flows.Record) iter.Seq[connection] {
	return func(yield func(connection) bool) {
		var sources, dests []sample
		for i := range records {
			r := &records[i]
			if r.Denied && len(r.Decisions) > 0 && r.Decisions[0].Reason == trace.BySource.String() {
				continue
			}
			sources, dests = e.samples(sources[:0], r.Source, r.IPv6), e.samples(dests[:0], r.Dest, r.IPv6)
			for _, from := range sources {
				for _, to := range dests {
					reused := from.addr == to.addr && from.subject != to.subject && len(sources)+len(dests) > 2
					if !reused && !yield(e.withNames(connection{Record: r, from: from, to: to})) {
						return
					}
				}
			}
		}
	}
}

// side is an end as one node sees it.
type side struct {
	subject *subject
	network int
	local   bool
	uplink  string // towards a remote end, if recorded
}

type hopKey struct {
	node     string // empty if the result is the same on all nodes
	from, to side
	port     flows.Port
	service  netip.AddrPort
	names    domain.Names
}

// hop is the result of one node for a connection.
type hop struct {
	results []trace.Result // for each ruleset
	guessed bool           // see ruleset.link
	// last has the ingress stage of a local pod. The results lack it if an earlier stage denies the packet.
	last []trace.Stage
}

// path appends the hops of a connection. It includes nodes without a record, which an earlier denial may have hidden.
func (e *evaluator) path(out []*hop, c connection) []*hop {
	from, to, port := c.from, c.to, c.destPort()
	switch c.Reporter {
	case flows.Src:
		from.node = c.Node
	case flows.Dst:
		to.node = c.Node
	}
	elsewhere := func(s sample) bool { return s.node != c.Node && (s.subject != nil || s.node != "") }
	// After SNAT the source is a node that only forwarded the connection. With DNAT here, the source's node saw another
	// destination. In both cases that node's own record covers it.
	sent := target{from.node, c.Dest.Identity, c.Port, c.IPv6}
	if elsewhere(from) && !c.Service.Address.IsValid() && (from.subject != nil || !e.translates[sent]) {
		service := e.services[client{c.Source.Identity, sent}]
		out = append(out, e.hop(hopKey{node: from.node, from: side{local: true}, port: port, service: service, names: c.names}, from, to))
	}
	here := hopKey{c.Node, side{local: from.node == c.Node, uplink: c.In}, side{local: to.node == c.Node, uplink: c.Out}, port, c.Service.Address, ""}
	if here.from.local {
		here.names = c.names
	}
	out = append(out, e.hop(here, from, to))
	known := true
	if c.SNAT {
		from, known = e.seenAs[target{c.Node, c.Dest.Identity, c.Port, c.IPv6}]
	}
	if known && elsewhere(to) {
		out = append(out, e.hop(hopKey{node: to.node, to: side{local: true}, port: port}, from, to))
	}
	return out
}

func (e *evaluator) completeSide(s *side, node string, x sample) {
	s.network = x.network
	if s.local || !e.cluster.Standalone {
		s.subject = x.subject
	}
	if !s.local && s.uplink == "" {
		s.uplink = e.uplinks[route{node, x.addr}]
	}
}

func (e *evaluator) hop(k hopKey, from, to sample) *hop {
	e.completeSide(&k.from, k.node, from)
	e.completeSide(&k.to, k.node, to)
	toHost := k.to.local && k.to.subject == nil
	if !toHost && !slices.ContainsFunc(e.rulesets, func(r *ruleset) bool { return len(r.interfaces[k.node]) > 0 }) {
		k.node = ""
	}
	if h := e.hops[k]; h != nil {
		return h
	}
	p := trace.Packet{Src: from.addr, Dst: to.addr, Protocol: k.port.Protocol, FirstDst: k.service.Addr(), FirstDstPort: k.service.Port(), Names: k.names}
	if k.port.ICMP() {
		p.ICMPType, p.ICMPCode = uint8(k.port.Number>>8), uint8(k.port.Number)
	} else {
		p.SrcPort, p.DstPort = sourcePort, k.port.Number
	}
	h := &hop{}
	if fromHost := k.from.local && k.from.subject == nil; k.to.local && !toHost && !fromHost {
		h.last = []trace.Stage{k.to.subject.stage(trace.WorkloadIngress)}
	}
	for _, r := range e.rulesets {
		var guessedIn, guessedOut bool
		p.In, guessedIn = r.link(k.node, k.from)
		p.Out, guessedOut = r.link(k.node, k.to)
		h.results, h.guessed = append(h.results, r.trace(k.node, p, k.from.subject, k.to.subject)), h.guessed || guessedIn || guessedOut
	}
	e.hops[k] = h
	return h
}

// listener is a port of a destination.
type listener struct {
	name
	port flows.Port
}

// listeners has the TCP ports to which a handshake was recorded.
type listeners map[listener]bool

func findListeners(records []flows.Record) listeners {
	out := listeners{}
	for i := range records {
		if r := &records[i]; r.Port.Protocol == model.ProtocolTCP && r.Established > r.Midstream {
			out[listener{nameOf(r.Dest.Identity), r.Port}] = true
		}
	}
	return out
}

// reversed reports whether a record has only midstream connections, to a port that is not known as a server's.
func (l listeners) reversed(r *flows.Record) bool {
	return r.Midstream > 0 && r.Midstream >= r.Started && r.Port.Number >= 1024 && !r.Service.Address.IsValid() &&
		!l[listener{nameOf(r.Dest.Identity), r.Port}] &&
		!slices.ContainsFunc(r.Dest.Ports, func(p model.EndpointPort) bool { return p.Port == r.Port.Number })
}

// anonymous reports whether an end may be a pod whose labels were not recorded.
func anonymous(x flows.End) bool {
	return x.Type == flows.UnknownPod || isOthers(x) && len(x.Domains) == 0
}

func isOthers(x flows.End) bool { return x.Type == flows.Network && x.Name == flows.Others }
