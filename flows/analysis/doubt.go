package analysis

import (
	"cmp"
	"maps"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/model"
)

// Doubt is the reason for which a flow's verdict is uncertain.
type Doubt string

// The doubts. With UnknownPort, DeletedNamespace, Midstream, UnknownName and MoreNames the flow has no verdict.
const (
	UnknownEnd       Doubt = "unknown-end"
	UnknownPort      Doubt = "unknown-port"
	DeletedNamespace Doubt = "deleted-namespace"
	Midstream        Doubt = "midstream"
	MoreAddresses    Doubt = "more-addresses"
	SourcePort       Doubt = "source-port"
	UnknownInterface Doubt = "unknown-interface"
	Relabelled       Doubt = "relabelled"
	UnknownName      Doubt = "unknown-name"
	MoreNames        Doubt = "more-names"
	Renamed          Doubt = "renamed"
	UndeclaredPort   Doubt = "undeclared-port"
	HeadlessService  Doubt = "headless-service"
	OtherEndpoints   Doubt = "other-endpoints"
	TrafficPolicy    Doubt = "traffic-policy"
	HostNetwork      Doubt = "host-network"
)

var doubtTexts = map[Doubt]string{
	UnknownEnd:       "the labels of one end were not recorded",
	UnknownPort:      "the ports were not recorded",
	DeletedNamespace: "the namespace was deleted, so its labels are unknown",
	Midstream:        "first seen midstream, so the direction may be reversed",
	MoreAddresses:    "rules match addresses, and not all were recorded",
	SourcePort:       "a rule matches source ports, which are not recorded",
	UnknownInterface: "assumed to use the interface of a host endpoint",
	Relabelled:       "the recorded labels and the running pods' labels give different results",
	UnknownName:      "rules match DNS names, and the source's answers were not read",
	MoreNames:        "rules match DNS names, and not all were recorded",
	Renamed:          "the change removes the source, and policy denies this flow to each workload that it adds",
	UndeclaredPort:   "the new pods do not declare the port that the flow would use",
	HeadlessService:  "the destination leaves a headless Service, so its name may not resolve",
	OtherEndpoints:   "the Service gets other endpoints, which no pod's labels show",
	TrafficPolicy:    "externalTrafficPolicy changes the source address that policy sees",
	HostNetwork:      "the new pods use the host's network",
}

// Text describes the doubt.
func (d Doubt) Text() string { return doubtTexts[d] }

// exposure describes the rules that a connection meets, before or after the change. Added Allow rules are no change.
type exposure struct{ changed, byAddress bool }

func (x *exposure) add(o exposure) {
	x.changed, x.byAddress = x.changed || o.changed, x.byAddress || o.byAddress
}

// doubts finds the connections that the change could concern in ways that their records do not show.
type doubts struct {
	*evaluator
	listeners listeners
	deleted   map[string]bool // namespaces
	// edited is indexed by policy.Direction. It is set if the change may alter the rules of an arbitrary pod.
	edited  [2]bool
	ofHop   map[*hop]exposure
	ofChain map[policy.ChainID]exposure
}

func newDoubts(e *evaluator, edits []Edit, records []flows.Record) *doubts {
	d := &doubts{evaluator: e, listeners: findListeners(records), deleted: map[string]bool{}, ofHop: map[*hop]exposure{}, ofChain: map[policy.ChainID]exposure{}}
	for _, s := range e.subjects {
		if e.cluster.deleted(e.rulesets[0].inputs, s.Namespace) {
			d.deleted[s.Namespace] = true
		}
	}
	for _, x := range edits {
		for _, r := range e.rulesets {
			if v := r.byKey[x.Object]; v != nil && x.effective() {
				p, isPolicy := v.(model.Policy)
				d.edited[policy.Ingress] = d.edited[policy.Ingress] || !isPolicy || p.ForIngress
				d.edited[policy.Egress] = d.edited[policy.Egress] || !isPolicy || p.ForEgress
			}
		}
	}
	return d
}

func (c *Cluster) deleted(in *inputs, namespace string) bool {
	return !c.Standalone && namespace != "" && in.byKey[model.Namespace{Name: namespace}.Key()] == nil
}

// about returns the doubt about a connection, if any. usable reports whether its evaluation has a meaning.
func (d *doubts) about(c connection, before []*hop, e effect) (doubt Doubt, usable bool) {
	hops := before
	byName := d.nameDoubt(c, before)
	differs := e.lost.Denied || e.doubt != ""
	for _, target := range e.targets {
		after := d.path(nil, target)
		byName = cmp.Or(byName, d.nameDoubt(target, after))
		differs = differs || !slices.Equal(before, after)
		hops = slices.Concat(hops, after)
	}
	unknownSource, unknownDest := anonymous(c.Source) && !c.assumed, anonymous(c.Dest) && !c.assumed
	switch {
	case byName != "":
		doubt = byName
	case unknownSource && d.edited[policy.Egress], unknownDest && d.edited[policy.Ingress]:
		return UnknownEnd, d.cluster.Standalone && exact(c)
	case (unknownSource || unknownDest) && !(d.cluster.Standalone && exact(c)):
		doubt = UnknownEnd
	case c.Port.Other:
		doubt = UnknownPort
	case d.deleted[c.Source.Namespace] || d.deleted[c.Dest.Namespace]:
		doubt = DeletedNamespace
	case d.listeners.reversed(c.Record):
		doubt = Midstream
	case slices.ContainsFunc(hops, func(h *hop) bool { return h.results[0].SourcePort || h.results[1].SourcePort }):
		doubt, usable = SourcePort, true
	case slices.ContainsFunc(hops, func(h *hop) bool { return h.guessed }):
		doubt, usable = UnknownInterface, true
	case c.to.addr.IsUnspecified() && d.exposure(hops).byAddress: // only the name was kept
		doubt = MoreAddresses
	case (c.Source.More || c.Dest.More) && !c.assumed && d.exposure(hops).byAddress:
		doubt, usable = MoreAddresses, true
	default:
		return "", true
	}
	if !differs && !d.exposure(hops).changed {
		doubt = ""
	}
	return doubt, usable
}

// exact reports whether the addresses and the port are known. A standalone node needs no more of a remote pod.
func exact(c connection) bool {
	return !c.Port.Other && !c.from.addr.IsUnspecified() && !c.to.addr.IsUnspecified()
}

func (d *doubts) exposure(hops []*hop) (sum exposure) {
	for _, h := range hops {
		x, ok := d.ofHop[h]
		if !ok {
			x.changed = h.results[0].Allowed != h.results[1].Allowed
			for _, stage := range slices.Concat(h.results[0].Stages, h.results[1].Stages, h.last) {
				x.add(d.stageExposure(&stage))
			}
			d.ofHop[h] = x
		}
		sum.add(x)
	}
	return sum
}

func (d *doubts) stageExposure(stage *trace.Stage) (x exposure) {
	var paths [2]policy.Path
	for i, r := range d.rulesets {
		if p := trace.PathOf(r.program, stage); p != nil {
			paths[i] = *p
		} else {
			ep := r.program.Endpoints[stage.Interface]
			paths[i].Tiers = slices.Concat(ep.UntrackedIngress.Tiers, ep.UntrackedEgress.Tiers, ep.PreDNAT.Tiers)
		}
	}
	x.changed = !pathOnlyOpens(&paths[0], &paths[1], d.rulesets[1].program)
	for _, tier := range slices.Concat(paths[0].Tiers, paths[1].Tiers) {
		for _, id := range tier.Chains {
			x.add(d.chainExposure(id))
		}
	}
	return x
}

func (d *doubts) chainExposure(id policy.ChainID) exposure {
	x, ok := d.ofChain[id]
	if !ok {
		before, after := d.rulesets[0], d.rulesets[1]
		was, now := before.program.Chains[id], after.program.Chains[id]
		x.changed = !chainOnlyOpens(&was, &now)
		x.byAddress = len(chainPrefixes(was))+len(chainPrefixes(now)) > 0
		for _, set := range was.Sets() {
			x.changed = x.changed || !maps.Equal(before.program.Sets[set], after.program.Sets[set])
		}
		for _, set := range append(was.Sets(), now.Sets()...) {
			x.byAddress = x.byAddress || before.hasNetworks[set] || after.hasNetworks[set]
		}
		d.ofChain[id] = x
	}
	return x
}
