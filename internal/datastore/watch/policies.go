package watch

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// policyGather is how long Run waits for changes that come together.
const policyGather = 2 * time.Millisecond

// Policies turns what a source knows of policy into inputs (model.PolicyInput), and hands on each change (I8): nothing of it
// goes by way of a Snapshot. It is safe for concurrent use.
//
// Updates are published one after the other, by Run or by Flush.
type Policies struct {
	node    string
	publish func(*PolicyUpdate)
	noticed func()                             // Problems answers otherwise now; called with mu held
	iface   func(namespace, pod string) string // Options.Interface
	wake    chan struct{}                      // capacity 1

	publishing sync.Mutex // held while an update is published; taken before mu
	batch      sync.Mutex // held by Batch and Take; taken between the two

	mu      sync.Mutex
	changes changeSet
	pending []string
	behind  bool // PolicyUpdate.Behind
	settled bool // pending was set at least once
	told    bool // pending and behind were published as they are

	// begun counts the calls of WatchStarted. published is its value before the last completed Flush.
	begun, published uint64

	refs       map[model.PolicyID]references
	services   map[model.ServiceID]int // policies that name it
	accounts   int                     // policies that ask for labels of service accounts
	nodeRules  int                     // policies that select nodes
	slices     map[model.ServiceID]map[string][]model.ServiceEndpoint
	hosts      map[string]hostEndpoint // HostEndpoints
	nodes      map[string]model.Node
	nodeIPs    map[string]nodeIPs // of nodes whose objects come without their status
	autoHost   bool
	autoCreate autoCreate
	leakGrace  time.Duration
	interfaces map[string][]netip.Addr
	felix      map[string]felixConfiguration // by node; "" is the default
	spoofing   bool
	pods       map[podKey]*localPod
	expected   map[podKey]*expectedPod // pods of other nodes, none of them in pods
	announced  announcements
	problems   map[model.Object]model.Problem

	withDomains map[model.Object]bool // the policies and network sets that have DNS names
}

type podKey struct{ namespace, name string }

// references are what a policy needs beyond pods.
type references struct {
	services []model.ServiceID
	accounts bool
	nodes    bool
}

// nodeIPs are the addresses of a Node's status.
type nodeIPs struct{ internal, others []netip.Addr }

// NewPolicies makes Policies that know nothing. publish is called with each update, and without a lock that setters take;
// noticed, which must not wait nor call back, whenever the result of Problems or HasDomains changes.
func NewPolicies(opt Options, publish func(*PolicyUpdate), noticed func()) *Policies {
	p := &Policies{
		node: opt.Node, iface: opt.Interface, publish: publish, noticed: noticed,
		leakGrace: DefaultLeakGrace, wake: make(chan struct{}, 1), changes: changeSet{},
		refs: map[model.PolicyID]references{}, services: map[model.ServiceID]int{}, slices: map[model.ServiceID]map[string][]model.ServiceEndpoint{},
		hosts: map[string]hostEndpoint{}, nodes: map[string]model.Node{}, nodeIPs: map[string]nodeIPs{}, felix: map[string]felixConfiguration{},
		pods: map[podKey]*localPod{}, expected: map[podKey]*expectedPod{}, problems: map[model.Object]model.Problem{},
		withDomains: map[model.Object]bool{},
	}
	p.mergeFelix()
	return p
}

// Run publishes updates until ctx is cancelled. The first comes when SetPending was called. What changes is gathered for a
// moment.
func (p *Policies) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.wake:
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(policyGather):
		}
		p.Flush()
	}
}

// Flush publishes what has changed, without waiting for more. When it returns, all that setters were told before the call is
// published.
func (p *Policies) Flush() {
	p.publishing.Lock()
	defer p.publishing.Unlock()
	p.mu.Lock()
	begun := p.begun
	p.mu.Unlock()
	if u := p.Take(); u != nil {
		p.publish(u)
	}
	p.mu.Lock()
	p.published = begun
	p.mu.Unlock()
}

// WatchStarted records the start of a watch that policies have requested. Call it after SetPending.
func (p *Policies) WatchStarted() {
	defer p.lock()()
	p.begun++
}

// WatchesPublished reports whether the receiver has an update that is newer than the start of every watch. Such an
// update has the watch's objects, or lists it as pending. If the result is false, another update follows.
func (p *Policies) WatchesPublished() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.published == p.begun {
		return true
	}
	p.told = false
	p.changed()
	return false
}

// Take returns what has changed since it was last called, or nil. Flush calls it; tests do
// so instead.
func (p *Policies) Take() *PolicyUpdate {
	defer p.Batch()()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.settled || len(p.changes) == 0 && p.told {
		return nil
	}
	p.told = true
	u := &PolicyUpdate{changes: p.changes.take(), Pending: p.pending, Behind: p.behind}
	p.changes = changeSet{} // a map does not shrink, and the first batch is large
	return u
}

// Batch keeps what is set until end is called in one update: half of an edit may allow what neither version does.
func (p *Policies) Batch() (end func()) {
	p.batch.Lock()
	return p.batch.Unlock
}

func (p *Policies) changed() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// lock locks for a setter; what it returns unlocks and wakes Run.
func (p *Policies) lock() func() {
	p.mu.Lock()
	return func() {
		p.mu.Unlock()
		p.changed()
	}
}

// SetPending says which watches were not read yet.
func (p *Policies) SetPending(names []string) {
	defer p.lock()()
	names = slices.Sorted(slices.Values(names))
	if p.settled && slices.Equal(p.pending, names) {
		return
	}
	p.pending, p.settled, p.told = names, true, false
}

// SetBehind says whether watches were interrupted and may still have to tell what they missed.
func (p *Policies) SetBehind(behind bool) {
	defer p.lock()()
	if p.behind != behind {
		p.behind, p.told = behind, false
	}
}

// Set takes a version of an object that is in force from now on. Kinds that do not concern
// policy are passed over.
func (p *Policies) Set(o *Object) {
	defer p.lock()()
	p.trackDomains(o.Key, o.HasDomains())
	switch v := o.value.(type) {
	case nothing:
		p.remove(o.Key)
	case model.Policy:
		p.refer(v.ID, referencesOf(&v))
		p.changes.set(v)
	case model.PolicyInput: // a Tier or a NetworkSet
		p.changes.set(v)
	case hostEndpoint:
		p.hosts[o.Key.Name] = v
		p.refer(hostReferrer(o.Key), references{accounts: slices.ContainsFunc(v.endpoint.Profiles, isAccountProfile)})
		p.showHost(o.Key.Name)
		p.showHashedHost(o.Key.Name, v.node)
	case kubeControllers:
		p.autoCreate = v.autoCreate
		p.setAutoHost(v.autoHost)
		p.leakGrace = v.leakGrace
	case model.Node:
		p.nodes[v.Name] = v
		p.showNode(v.Name)
	case felixConfiguration:
		p.felix[v.node] = v
		p.mergeFelix()
	}
}

// Remove takes an object out of force.
func (p *Policies) Remove(key model.Object) {
	defer p.lock()()
	p.trackDomains(key, false)
	p.remove(key)
}

func (p *Policies) remove(key model.Object) {
	switch key.Kind {
	case v3.KindTier, v3.KindNetworkSet, v3.KindGlobalNetworkSet:
		p.changes.remove(key)
	case v3.KindHostEndpoint:
		node := p.hosts[key.Name].node
		delete(p.hosts, key.Name)
		p.refer(hostReferrer(key), references{})
		p.showHost(key.Name)
		p.showHashedHost(key.Name, node)
	case v3.KindKubeControllersConfiguration:
		p.autoCreate = autoCreate{}
		p.setAutoHost(false)
		p.leakGrace = DefaultLeakGrace
	case KindNode:
		delete(p.nodes, key.Name)
		p.showNode(key.Name)
	case v3.KindFelixConfiguration:
		node, _ := strings.CutPrefix(key.Name, nodeConfiguration)
		if key.Name == defaultConfiguration {
			node = ""
		}
		delete(p.felix, node)
		p.mergeFelix()
	default:
		id := model.PolicyID{Kind: model.PolicyKind(key.Kind), Namespace: key.Namespace, Name: key.Name}
		p.refer(id, references{})
		p.changes.remove(key)
	}
}

// PolicyObject reports whether objects of the kind are taken by Set.
func PolicyObject(kind string) bool {
	switch kind {
	case v3.KindTier, v3.KindNetworkSet, v3.KindGlobalNetworkSet, v3.KindHostEndpoint, v3.KindKubeControllersConfiguration,
		KindNode, v3.KindFelixConfiguration:
		return true
	}
	switch model.PolicyKind(kind) {
	case model.PolicyKubernetes, model.PolicyCluster, model.PolicyNamespaced, model.PolicyGlobal,
		model.PolicyStagedKubernetes, model.PolicyStagedNamespaced, model.PolicyStagedGlobal:
		return true
	}
	return false
}

// hostReferrer returns the key of a HostEndpoint in Policies.refs.
func hostReferrer(key model.Object) model.PolicyID {
	return model.PolicyID{Kind: model.PolicyKind(key.Kind), Name: key.Name}
}

// referencesOf lists what a policy names.
func referencesOf(m *model.Policy) references {
	// A selector can name the labels of service accounts by Calico's prefix, too.
	byAccount := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(s, "pcsa.") })
	}
	r := references{accounts: m.Subject.ServiceAccountSelector != "" || byAccount(m.Subject.Selector)}
	for _, rules := range [][]model.Rule{m.Ingress, m.Egress} {
		for i := range rules {
			for _, e := range []*model.EntityRule{&rules[i].Source, &rules[i].Destination} {
				r.nodes = r.nodes || e.NodeSelector != ""
				r.accounts = r.accounts || e.ServiceAccountSelector != "" || byAccount(e.Selector, e.NotSelector)
				if e.Service != nil {
					r.services = append(r.services, *e.Service)
				}
			}
		}
	}
	slices.SortFunc(r.services, compareService)
	r.services = slices.Compact(r.services)
	return r
}

func compareService(a, b model.ServiceID) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}

// refer notes what a policy names now.
func (p *Policies) refer(id model.PolicyID, now references) {
	was := p.refs[id]
	for _, s := range was.services {
		if p.services[s]--; p.services[s] == 0 {
			delete(p.services, s)
		}
	}
	for _, s := range now.services {
		p.services[s]++
	}
	count := func(n *int, was, now bool) {
		if was {
			*n--
		}
		if now {
			*n++
		}
	}
	count(&p.accounts, was.accounts, now.accounts)
	count(&p.nodeRules, was.nodes, now.nodes)
	if len(now.services) == 0 && !now.accounts && !now.nodes {
		delete(p.refs, id)
	} else {
		p.refs[id] = now
	}
}

// Named says what policies name that is not watched otherwise: Services, sorted, and whether
// the labels of service accounts.
func (p *Policies) Named() (services []model.ServiceID, accounts bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.SortedFunc(maps.Keys(p.services), compareService), p.accounts > 0
}

// NeedsNodeIPs reports whether every address of every node counts: some policy selects nodes, or rules in force
// here select endpoints anywhere (endpoints), among which each node is one.
func (p *Policies) NeedsNodeIPs(endpoints bool) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.nodeRules > 0 || p.autoHost && endpoints
}

// SetNodeIPs says which addresses the status of a Node lists (NodeIPs) whose object comes without it.
func (p *Policies) SetNodeIPs(node string, internal, others []netip.Addr) {
	defer p.lock()()
	p.nodeIPs[node] = nodeIPs{internal, others}
	p.showNode(node)
}

// RemoveNodeIPs forgets what SetNodeIPs said.
func (p *Policies) RemoveNodeIPs(node string) {
	defer p.lock()()
	delete(p.nodeIPs, node)
	p.showNode(node)
}

// nodeOf is a Node with all that is known of it.
func (p *Policies) nodeOf(name string) (n model.Node, ok bool) {
	n, ok = p.nodes[name]
	if ips, told := p.nodeIPs[name]; told {
		n.InternalIPs, n.OtherIPs = ips.internal, ips.others
	}
	return n, ok
}

// showNode says what the Node of a name is now, and the HostEndpoint that comes of it by itself.
func (p *Policies) showNode(name string) {
	if n, ok := p.nodeOf(name); ok {
		p.changes.set(model.PolicyNode{Name: name, Labels: n.Labels, Addresses: append(n.Addresses(), n.OtherIPs...)})
	} else {
		p.changes.remove(model.PolicyNode{Name: name}.Key())
	}
	p.showHost(name + autoSuffix)
}

// SetNamespace adds or changes a namespace that has an object.
func (p *Policies) SetNamespace(n model.Namespace) {
	defer p.lock()()
	p.changes.set(n)
}

// RemoveNamespace forgets a namespace.
func (p *Policies) RemoveNamespace(name string) {
	defer p.lock()()
	p.changes.remove(model.Namespace{Name: name}.Key())
}

// SetServiceAccount adds or changes a service account.
func (p *Policies) SetServiceAccount(a model.ServiceAccount) {
	defer p.lock()()
	p.changes.set(a)
}

// RemoveServiceAccount forgets a service account.
func (p *Policies) RemoveServiceAccount(namespace, name string) {
	defer p.lock()()
	p.changes.remove(model.ServiceAccount{Namespace: namespace, Name: name}.Key())
}

// SetSlice adds or changes an EndpointSlice, by its name, of a Service.
func (p *Policies) SetSlice(id model.ServiceID, name string, endpoints []model.ServiceEndpoint) {
	defer p.lock()()
	if p.slices[id] == nil {
		p.slices[id] = map[string][]model.ServiceEndpoint{}
	}
	p.slices[id][name] = endpoints
	p.showService(id)
}

// RemoveSlice forgets an EndpointSlice.
func (p *Policies) RemoveSlice(id model.ServiceID, name string) {
	defer p.lock()()
	delete(p.slices[id], name)
	if len(p.slices[id]) == 0 {
		delete(p.slices, id)
		p.changes.remove(id.Object())
		return
	}
	p.showService(id)
}

func (p *Policies) showService(id model.ServiceID) {
	out := model.ServiceEndpoints{ID: id}
	of := p.slices[id]
	for _, name := range slices.Sorted(maps.Keys(of)) {
		out.Endpoints = append(out.Endpoints, of[name]...)
	}
	p.changes.set(out)
}

// SetInterfaces says which addresses the interfaces of this node have, to find those of
// HostEndpoints that name addresses only.
func (p *Policies) SetInterfaces(of map[string][]netip.Addr) {
	defer p.lock()()
	if reflect.DeepEqual(p.interfaces, of) {
		return
	}
	p.interfaces = maps.Clone(of)
	for name, h := range p.hosts {
		if h.node == p.node && h.iface == "" {
			p.showHost(name)
		}
	}
}

func (p *Policies) setAutoHost(on bool) {
	if p.autoHost == on {
		return
	}
	p.autoHost = on
	for name := range p.nodes {
		p.showHost(name + autoSuffix)
	}
}

// showHost says what the HostEndpoint of a name is now: the object, or else the one that
// comes by itself.
func (p *Policies) showHost(name string) {
	id := model.PolicyEndpointID{Kind: model.EndpointHost, Name: name}
	problem := model.Problem{Object: model.Object{Kind: v3.KindHostEndpoint, Name: name}, Field: ".spec.expectedIPs"}
	h, ok := p.hosts[name]
	if node, auto := strings.CutSuffix(name, autoSuffix); auto && p.autoHost {
		h, ok = p.defaultHost(node)
	}
	if !ok {
		p.changes.remove(id.Object())
		p.notice(problem)
		return
	}
	ep := h.endpoint
	if h.node == p.node {
		names := h.interfacesOf(p.interfaces)
		if len(names) > 1 {
			ep.OtherInterfaces = names[1:]
		}
		if len(names) > 0 {
			ep.Interface = names[0]
		} else if p.interfaces != nil {
			problem.Message = "are on no interface of node " + p.node + ", so nothing is protected; list an address of the interface, or set interfaceName"
		}
	}
	p.notice(problem)
	p.changes.set(ep)
}

// mergeFelix publishes the policy part of this node's FelixConfiguration.
func (p *Policies) mergeFelix() {
	settings := mergeFelixConfigurations(p.felix, p.node)
	p.changes.set(settings.host)
	if settings.spoofing != p.spoofing {
		p.spoofing = settings.spoofing
		for _, l := range p.pods {
			if len(l.AllowedSources) > 0 {
				p.showPod(l)
			}
		}
	}
}

// Problems are those that no single object has: they come of how objects and this node fit
// together. They are sorted.
func (p *Policies) Problems() []model.Problem {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.SortedFunc(maps.Values(p.problems), compareProblem)
}

// LeakGrace is how long an address is kept whose pod nobody knows; 0 means for ever.
func (p *Policies) LeakGrace() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.leakGrace
}
