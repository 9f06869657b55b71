package egress

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// input is the desired state, with the keys that have changed since the last pass.
type input struct {
	self       string
	hasPods    bool
	snap       *model.Snapshot       // has this node; nil before the first
	addresses  []model.EgressAddress // of snap, and earlier ones that snap may lack; sorted
	uplink     int                   // the MTU in bytes; 0 if unknown
	selections map[model.PodName]*model.EgressPod
	ranges     []model.EgressRange
	clients    clients
	pods       map[model.AttachmentKey]*pod
	problems   []model.Problem

	podsKnown, clientsKnown bool
	recovering              bool // some pods lack their name
	attaching               bool // this agent has attached a pod

	changedPods map[model.AttachmentKey]bool
}

// pod is an attached pod.
type pod struct {
	model.Endpoint
	restored bool // a previous agent attached it
	known    bool // rules is valid
	rules    []model.EgressRule
}

// String returns namespace/name, or the first address of a pod without a name.
func (p *pod) String() string {
	if p.Pod == "" && len(p.Addresses) > 0 {
		return p.Addresses[0].String()
	}
	return p.name().String()
}

func (p *pod) name() model.PodName { return model.PodName{Namespace: p.Namespace, Name: p.Pod} }

// unknownSelection is the rule of a pod whose object was not read.
const unknownSelection = "the pod's egress selection is unknown; check that the agent can read the Pod, its Namespace and the gateways"

// effectiveRules returns the rules for the families that the pod has.
func (p *pod) effectiveRules() (out []model.EgressRule) {
	for _, a := range p.Addresses {
		if !p.known {
			out = append(out, model.EgressRule{To: familyOf(a).everything(), Blocked: unknownSelection})
		}
		out = append(out, rulesOf(p.rules, familyOf(a))...)
	}
	return out
}

func rulesOf(rules []model.EgressRule, f family) []model.EgressRule {
	return slices.DeleteFunc(slices.Clone(rules), func(r model.EgressRule) bool { return familyOf(r.To.Addr()) != f })
}

// match returns the rule for a destination, or the zero rule.
func match(rules []model.EgressRule, to netip.Addr) model.EgressRule {
	for _, r := range rules {
		if r.To.Contains(to) {
			return r
		}
	}
	return model.EgressRule{}
}

func newInput(self string, hasPods bool) input {
	return input{
		self: self, hasPods: hasPods, selections: map[model.PodName]*model.EgressPod{},
		clients: newClients(), pods: map[model.AttachmentKey]*pod{}, changedPods: map[model.AttachmentKey]bool{},
	}
}

func (in *input) enabled() bool { return in.snap != nil && in.snap.Felix.Egress.Enabled() }

func (in *input) addressesKnown() bool { return in.snap.EgressKnown && !in.snap.Saved }

// provisional reports whether a pod's selection may come from the previous agent's cache, which can be older than its
// rules in the kernel.
func (in *input) provisional(p *pod) bool { return p.restored && !in.podsKnown }

func (in *input) clearChanges() {
	clear(in.changedPods)
	clear(in.clients.changed)
	in.clients.nodesChanged = false
}

func (in *input) setSnapshot(snap *model.Snapshot) {
	previous := in.addresses
	in.snap, in.addresses = snap, snap.Egress
	in.attaching = in.attaching && in.enabled()
	if in.enabled() && !in.addressesKnown() { // I4
		in.addresses = slices.Concat(in.addresses, previous)
		slices.SortStableFunc(in.addresses, func(a, b model.EgressAddress) int { return a.Addr.Compare(b.Addr) })
		in.addresses = slices.CompactFunc(in.addresses, func(a, b model.EgressAddress) bool { return a.Addr == b.Addr })
	}
	for _, p := range in.pods {
		in.admit(p)
	}
}

func (in *input) update(u *model.EgressUpdate) {
	all := u.PodsKnown != in.podsKnown || !slices.EqualFunc(u.Ranges, in.ranges, func(a, b model.EgressRange) bool {
		return a.Source == b.Source && slices.Equal(a.Rules, b.Rules)
	})
	in.ranges, in.problems, in.podsKnown, in.clientsKnown = u.Ranges, u.Problems, u.PodsKnown, u.ClientsKnown
	for name, selection := range u.Pods {
		setOrDelete(in.selections, name, selection)
	}
	for source, client := range u.Clients {
		in.clients.setRemote(source, client)
	}
	if all || len(u.Pods) > 0 {
		for _, p := range in.pods {
			if all || u.Pods[p.name()] != nil {
				in.resolve(p)
			}
		}
	}
}

func setOrDelete[K comparable, V any](m map[K]*V, key K, value *V) {
	if value == nil {
		delete(m, key)
	} else {
		m[key] = value
	}
}

func (in *input) setRecovering(on bool) {
	in.recovering = on
	for _, p := range in.pods {
		in.resolve(p)
	}
}

func (in *input) attach(ep model.Endpoint, restored bool) {
	p := &pod{Endpoint: ep, restored: restored}
	if old := in.pods[ep.Key]; old != nil && old.PodUID == ep.PodUID && old.name() == p.name() { // a repeated ADD
		p.restored, p.known, p.rules = old.restored, old.known, old.rules
	}
	in.detach(ep.Key)
	in.pods[ep.Key], in.changedPods[ep.Key] = p, true
	in.attaching = in.attaching || !restored && in.enabled()
	in.resolve(p)
	in.admit(p)
}

func (in *input) detach(key model.AttachmentKey) {
	if p := in.pods[key]; p != nil {
		p.rules = nil
		in.admit(p)
	}
	delete(in.pods, key)
	in.changedPods[key] = true
}

// resolve updates the pod's rules. A pod keeps them when its object is deleted or replaced, because it may still run.
func (in *input) resolve(p *pod) {
	if rules, known := in.selection(p); known && (!p.known || !slices.Equal(rules, p.rules)) {
		p.rules, p.known, in.changedPods[p.Key] = rules, true, true
		in.admit(p)
	}
}

// admit makes a local pod a client of those of its egress addresses that this node holds. The datastore delivers only
// the clients on other nodes.
func (in *input) admit(p *pod) {
	for _, a := range p.Addresses {
		var held []netip.Addr
		for _, e := range in.addresses {
			uses := slices.ContainsFunc(p.rules, func(r model.EgressRule) bool { return r.Via == e.Addr })
			if uses && familyOf(e.Addr) == familyOf(a) && slices.Contains(e.Holders, in.self) {
				held = append(held, e.Addr)
			}
		}
		in.clients.setLocal(a, in.self, held)
	}
}

func (in *input) selection(p *pod) (rules []model.EgressRule, known bool) {
	switch {
	case !in.hasPods:
		return in.rangeRules(p.Addresses), in.podsKnown
	case p.Pod == "": // a container that Kubernetes has not started has no annotations
		return nil, !p.restored || !in.recovering
	}
	s := in.selections[p.name()]
	if s == nil || p.PodUID != "" && s.UID != "" && p.PodUID != s.UID && p.PodUID != s.StaticUID {
		return nil, false
	}
	return s.Rules, true
}

// rangeRules returns, for each address, the rules of its family from the longest range that contains it. An address
// outside all ranges is not steered.
func (in *input) rangeRules(addrs []netip.Addr) (out []model.EgressRule) {
	for _, a := range addrs {
		var longest model.EgressRange
		for _, r := range in.ranges {
			if r.Source.Contains(a) && r.Source.Bits() > longest.Source.Bits() {
				longest = r
			}
		}
		out = append(out, rulesOf(longest.Rules, familyOf(a))...)
	}
	return out
}

// settings is the part of the input that a pass needs outside the lock. It does not change.
type settings struct {
	snap           *model.Snapshot
	addresses      []model.EgressAddress
	uplink         int
	addressesKnown bool
	urgent         bool // the selections of all pods are known, or a new pod needs its rules
}

func (in *input) settings() settings {
	return settings{in.snap, in.addresses, in.uplink, in.addressesKnown(), in.podsKnown && !in.recovering || in.attaching}
}
