package egressresolver

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Take returns the changes since the last call, or nil if there are none.
func (r *Resolver) Take() *model.EgressUpdate {
	if r.stalePlans {
		for name, n := range r.namespaces {
			r.replan(name, n)
		}
	}
	if !r.configured {
		return nil
	}
	was := &r.published
	u := &model.EgressUpdate{Ranges: was.Ranges, Problems: was.Problems}
	for name := range r.stalePods {
		put(&u.Pods, was.Pods, name, r.entry(name))
	}
	for a := range r.staleAddrs {
		put(&u.Clients, was.Clients, netip.PrefixFrom(a, a.BitLen()), r.client(a))
	}
	if r.staleRanges {
		r.updateRanges(u)
	}
	if r.staleProblems {
		u.Problems = r.problems()
	}
	r.stalePlans, r.staleProblems, r.staleRanges = false, false, false
	r.stalePods, r.staleAddrs = map[model.PodName]bool{}, map[netip.Addr]bool{} // clear would keep the memory
	u.PodsKnown, u.ClientsKnown = r.known()
	if len(u.Pods)+len(u.Clients) == 0 && u.PodsKnown == was.PodsKnown && u.ClientsKnown == was.ClientsKnown &&
		slices.Equal(u.Problems, was.Problems) && reflect.DeepEqual(u.Ranges, was.Ranges) {
		return nil
	}
	was.Ranges, was.Problems, was.PodsKnown, was.ClientsKnown = u.Ranges, u.Problems, u.PodsKnown, u.ClientsKnown
	return u
}

// put adds an entry to changes and to published, unless it is published already. A nil value deletes.
func put[K comparable, V any](changes *map[K]*V, published map[K]*V, key K, value *V) {
	if reflect.DeepEqual(published[key], value) {
		return
	}
	if *changes == nil {
		*changes = map[K]*V{}
	}
	if (*changes)[key] = value; value == nil {
		delete(published, key)
	} else {
		published[key] = value
	}
}

// known returns PodsKnown and ClientsKnown. If the gateways are refused, this node's clients are blocked with a reason.
// That does not prove that the clients on other nodes are gone.
func (r *Resolver) known() (pods, clients bool) {
	c := &r.config
	if !r.Enabled() || !r.synced.Namespaces {
		return false, false
	}
	pods = r.published.PodsKnown || r.synced.LocalPods && !c.GatewaysRead.Pending && !c.PoliciesRead.Pending && len(r.waiting) == 0
	return pods, c.GatewaysRead.Complete() && !c.PoliciesRead.Pending && (r.synced.RemotePods || !r.NeedsRemotePods())
}

// entry returns the entry of a local pod, or nil while its selection is unknown.
func (r *Resolver) entry(name model.PodName) *model.EgressPod {
	delete(r.waiting, name)
	p := r.local[name]
	if p == nil || !r.Enabled() || !r.namespaces[name.Namespace].exists {
		return nil
	}
	old := r.published.Pods[name]
	if old != nil && old.UID != p.UID {
		old = nil
	}
	behind := r.synced.Behind || r.synced.GatewaysBehind && p.group != nil
	switch {
	case old == nil && behind, p.group != nil && p.group.plan.pending:
		r.waiting[name] = true
		return nil
	case p.group == nil:
		return &model.EgressPod{UID: p.UID, StaticUID: p.StaticUID}
	}
	return &model.EgressPod{UID: p.UID, StaticUID: p.StaticUID, Rules: p.group.plan.rules(name.String())}
}

// client returns the entry of a pod address, or nil if its pod may use no address of this node.
func (r *Resolver) client(a netip.Addr) *model.EgressClient {
	p := r.owner(a)
	if p == nil || p.group == nil || len(p.group.plan.held[family(a)]) == 0 {
		return nil
	}
	// The objects do not show in which of its pods a migrating virtual machine runs, so each pod's node may send.
	var nodes []string
	for _, other := range r.claims[a] {
		if other.sharesWith(p) && other.Node != p.Node && other.Node != r.node {
			nodes = append(nodes, other.Node)
		}
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	if p.Node != r.node {
		nodes = slices.Insert(nodes, 0, p.Node)
	}
	if len(nodes) == 0 {
		return nil
	}
	c := &model.EgressClient{Node: nodes[0], Addresses: p.group.plan.held[family(a)]}
	c.OtherNodes = append(c.OtherNodes, nodes[1:]...)
	return c
}

func podObject(p *pod) model.Object {
	return model.Object{Kind: "Pod", Namespace: p.Namespace, Name: p.Name}
}

func namespaceObject(p *pod) model.Object { return model.Object{Kind: "Namespace", Name: p.Namespace} }

// problems returns the problems of the local pods and their namespaces, or of the ranges, sorted.
func (r *Resolver) problems() []model.Problem {
	found := map[model.Problem]bool{}
	add := func(o model.Object, f fault, ignored bool) {
		if f.message == "" {
			return
		}
		if !ignored {
			f.message += " (the traffic is dropped until then)"
		}
		found[model.Problem{Object: o, Field: ".metadata.annotations[" + f.annotation + "]", Message: f.message, Ignored: ignored}] = true
	}
	check := func(o model.Object, s Selection, enabled bool, need model.EgressSupport) {
		for _, f := range s.unused() {
			add(o, f, true)
		}
		if by := s.deciding(); by != "" && !enabled {
			add(o, fault{by, `is ignored; set egressIPSupport of the FelixConfiguration "default" to ` + string(need)}, true)
		}
	}
	for _, p := range r.local {
		check(podObject(p), p.Selection, r.config.Support == model.EgressPerNamespaceOrPod, model.EgressPerNamespaceOrPod)
		check(namespaceObject(p), r.namespaces[p.Namespace].selection, r.Enabled(), model.EgressPerNamespace)
		if p.group != nil {
			_, o := r.effective(p)
			add(o, p.group.plan.fault, false)
		}
	}
	for _, x := range r.config.Ranges {
		add(x.Gateway, r.planRange(x).fault, false)
	}
	return slices.SortedFunc(maps.Keys(found), func(a, b model.Problem) int { return cmp.Compare(a.String(), b.String()) })
}
