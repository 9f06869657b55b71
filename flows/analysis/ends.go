package analysis

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// name identifies a workload, a node or a network without its labels.
type name struct {
	kind            flows.Type
	namespace, name string
	domains         domain.Names
	controller      string // see flows.Identity.WorkloadKind
}

func nameOf(id *flows.Identity) name {
	return name{id.Type, id.Namespace, id.Name, domain.Join(id.Domains...), id.WorkloadKind()}
}

func (n name) identity() *flows.Identity {
	return &flows.Identity{Type: n.kind, Namespace: n.namespace, Name: n.name, Kind: n.controller, Domains: slices.Collect(n.domains.All())}
}

// subject stands for the pods of a workload that no selector distinguishes, such as those of successive rollouts.
type subject struct {
	flows.Identity // without the labels that no selector uses
	placeholder    placeholder
	link           string
	recorded       bool
	// successor is set if the workload has running pods, but none with these labels.
	successor *subject
	// present is set if pods with these labels run, or would be created now. addrs has the addresses of one of them.
	present bool
	addrs   []netip.Addr
	probes  []uint16 // see Pod.Probes
	rollout
}

// stage returns the stage in which the subject's policies are evaluated.
func (s *subject) stage(point trace.Point) trace.Stage {
	return trace.Stage{Point: point, Interface: s.link, Endpoint: model.PolicyEndpointID{Namespace: s.Namespace, Name: s.link}}
}

// templated reports whether all pods of the workload come from one template, so that their labels change together.
func (s *subject) templated() bool {
	return s.before != nil || s.Kind != "" && s.Kind != "Job"
}

// end stands for the addresses of an End that have the same verdicts.
type end struct {
	subject *subject // nil unless it is a pod
	network int      // the longest prefix of evaluator.prefixes that has the addresses
	node    string   // empty outside the cluster, or if unknown
}

type ownedAddress struct {
	owner *flows.Identity
	addr  netip.Addr
}

type podAddress struct {
	subject *subject
	addr    netip.Addr
}

// selectorText returns a text that contains every label key that can affect a verdict.
func selectorText(versions []*inputs) string {
	texts := map[string]bool{}
	for _, in := range versions {
		for _, p := range inputsOf[model.Policy](in) {
			texts[p.Subject.Selector] = true
			for _, r := range slices.Concat(p.Ingress, p.Egress) {
				texts[r.Source.Selector+r.Source.NotSelector+r.Destination.Selector+r.Destination.NotSelector] = true
			}
		}
		for _, s := range in.services {
			for key := range s.Selector {
				texts[key] = true
			}
		}
	}
	return strings.Join(slices.Collect(maps.Keys(texts)), " ")
}

// findSubjects creates the subjects of all running and recorded pods, and finds their nodes.
func (e *evaluator) findSubjects(records []flows.Record, versions []*inputs) {
	selectors := selectorText(versions)
	byID, used := map[flows.ID]*subject{}, map[string]bool{}
	unused := func(key, _ string) bool {
		if _, ok := used[key]; !ok {
			used[key] = strings.Contains(selectors, key)
		}
		return !used[key]
	}
	add := func(id *flows.Identity, addresses []netip.Addr, node string, local bool) *subject {
		s := e.subjectOf[id]
		if s == nil {
			s = &subject{Identity: *id}
			s.Kind = id.WorkloadKind()
			s.Labels = maps.Clone(id.Labels)
			maps.DeleteFunc(s.Labels, unused)
			hash := flows.IDOf(&s.Identity)
			if byID[hash] == nil {
				s.link = fmt.Sprint(model.WorkloadPrefix, len(e.subjects))
				s.placeholder, byID[hash], e.subjects = e.placeholderOf(s.link), s, append(e.subjects, s)
			}
			s, e.subjectOf[id] = byID[hash], byID[hash]
		}
		for _, a := range addresses {
			if e.podAddresses[a] = true; local {
				e.nodeOf[podAddress{s, a}] = node
			}
		}
		return s
	}
	running := map[name][]*subject{}
	for i := range e.cluster.Pods {
		p := &e.cluster.Pods[i]
		s := add(&p.Identity, p.Addresses, p.Node, true)
		s.present = true
		s.probes = p.Probes
		if len(p.Addresses) > 0 {
			s.addrs = p.Addresses
		}
		running[nameOf(&p.Identity)] = append(running[nameOf(&p.Identity)], s)
	}
	for i := range records {
		r := &records[i]
		if r.Source.Type == flows.Workload {
			add(r.Source.Identity, r.Source.Addresses, r.Node, r.Reporter == flows.Src).recorded = true
		}
		if r.Dest.Type == flows.Workload {
			add(r.Dest.Identity, r.Dest.Addresses, r.Node, r.Reporter == flows.Dst).recorded = true
		}
	}
	for _, s := range e.subjects {
		if now := running[nameOf(&s.Identity)]; len(now) > 0 && !slices.Contains(now, s) {
			s.successor = now[0]
		}
	}
	if len(versions) == 2 {
		e.findRollouts(versions[0], versions[1], func(id *flows.Identity) *subject { return add(id, nil, "", false) })
	}
}

func (e *evaluator) placeholderOf(key string) placeholder {
	if _, ok := e.placeholders[key]; !ok {
		e.placeholders[key] = newPlaceholder(1 + len(e.placeholders))
	}
	return e.placeholders[key]
}

func (e *evaluator) addPrefix(p netip.Prefix) {
	if _, ok := e.prefixes.Get(p.Masked()); !ok && p.IsValid() {
		e.prefixes.Insert(p.Masked(), e.prefixes.Size())
	}
}

func (e *evaluator) endOf(id *flows.Identity, a netip.Addr) end {
	x, ok := e.ends[ownedAddress{id, a}]
	if !ok {
		x.subject = e.subjectOf[id]
		x.network, _ = e.prefixes.Lookup(a)
		if x.node = e.nodeOf[podAddress{x.subject, a}]; id.Type == flows.Node {
			x.node = id.Name
		}
		e.ends[ownedAddress{id, a}] = x
	}
	return x
}

// sample is an end with one of its addresses.
type sample struct {
	end
	addr netip.Addr
}

// samples appends up to two addresses of each end. With two, one differs from the address of the flow's other end.
func (e *evaluator) samples(out []sample, x flows.End, ipv6 bool) []sample {
	addresses := x.Addresses
	if len(addresses) == 0 && ipv6 {
		addresses = []netip.Addr{netip.IPv6Unspecified()}
	} else if len(addresses) == 0 {
		addresses = []netip.Addr{netip.IPv4Unspecified()}
	}
	for _, a := range addresses {
		s := sample{e.endOf(x.Identity, a), a}
		same := func(o sample) bool { return o.end == s.end }
		if first := slices.IndexFunc(out, same); first < 0 || !slices.ContainsFunc(out[first+1:], same) {
			out = append(out, s)
		}
	}
	return out
}
