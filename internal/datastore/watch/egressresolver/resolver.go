package egressresolver

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// Pod is a pod that has its own network and has not finished.
type Pod struct {
	model.PodName
	UID, StaticUID string // see model.LocalPod
	Node           string
	Created        time.Time
	Terminating    bool
	Addresses      []netip.Addr // from its status
	Selection      Selection
}

// Equal reports whether two versions of a pod are the same.
func (p *Pod) Equal(o *Pod) bool { return reflect.DeepEqual(p, o) }

// Synced describes the watches of pods and namespaces.
type Synced struct {
	Namespaces, LocalPods, RemotePods bool // all objects were read once
	// Behind is set after an interruption, while a new pod may be ahead of its namespace's annotations. GatewaysBehind
	// is the same for gateways and policies. New pods that depend on them get no entry meanwhile.
	Behind, GatewaysBehind bool
}

// podKey keeps the local and the remote pod of one name apart, because they come from different watches.
type podKey struct {
	model.PodName
	local bool
}

type pod struct {
	*Pod
	announced []netip.Addr // they apply until the status has addresses
	group     *group       // nil if the pod selects no gateway, or its namespace is unknown
}

type namespace struct {
	exists    bool // otherwise the entry only lists pods
	labels    map[string]string
	selection Selection
	pods      map[*pod]bool
	groups    map[Selection]*group
}

// group has the pods of one namespace with the same effective selection.
type group struct {
	selection Selection
	plan      plan
	pods      map[*pod]bool
}

// Resolver holds the inputs and the published results of one node. It is not safe for concurrent use.
type Resolver struct {
	node       string
	directory  bool
	configured bool
	config     Config
	synced     Synced
	namespaces map[string]*namespace
	pods       map[podKey]*pod
	local      map[model.PodName]*pod
	claims     map[netip.Addr][]*pod // the pods that have each address; see owner
	early      notifications

	// What Take must evaluate.
	stalePlans, staleProblems, staleRanges bool
	stalePods, waiting                     map[model.PodName]bool
	staleAddrs                             map[netip.Addr]bool

	// published is the sum of all updates.
	published model.EgressUpdate
}

// New returns a Resolver without inputs. With directory set, the clients are Config.Ranges and there are no pods.
func New(node string, directory bool) *Resolver {
	return &Resolver{
		node: node, directory: directory, synced: Synced{Namespaces: directory, LocalPods: directory, RemotePods: directory},
		namespaces: map[string]*namespace{}, pods: map[podKey]*pod{}, local: map[model.PodName]*pod{}, claims: map[netip.Addr][]*pod{},
		stalePods: map[model.PodName]bool{}, waiting: map[model.PodName]bool{}, staleAddrs: map[netip.Addr]bool{},
		published: model.EgressUpdate{Pods: map[model.PodName]*model.EgressPod{}, Clients: map[netip.Prefix]*model.EgressClient{}},
	}
}

// Enabled reports whether the last Config enables egress addresses.
func (r *Resolver) Enabled() bool { return r.config.Support != "" }

// NeedsRemotePods reports whether this node holds an address, and therefore needs the pods of other nodes.
func (r *Resolver) NeedsRemotePods() bool { return r.config.holds(r.node) }

// SetConfig replaces the configuration. No update is made before the first call.
func (r *Resolver) SetConfig(c Config) {
	if r.configured && reflect.DeepEqual(r.config, c) {
		return
	}
	regroup := c.Support != r.config.Support
	r.config, r.configured = c, true
	r.stalePlans, r.staleProblems, r.staleRanges = true, true, r.directory
	if regroup {
		for _, p := range r.pods {
			r.regroup(p)
		}
	}
}

// SetSynced sets the state of the watches.
func (r *Resolver) SetSynced(s Synced) {
	if s == r.synced {
		return
	}
	r.stalePlans = r.stalePlans || s.Namespaces != r.synced.Namespaces
	r.synced = s
	maps.Copy(r.stalePods, r.waiting)
}

// SetNamespace adds or changes a namespace. labels must not be changed afterwards.
func (r *Resolver) SetNamespace(name string, labels map[string]string, s Selection) {
	r.setNamespace(name, true, labels, s)
}

// RemoveNamespace removes a namespace. Its remaining pods have no entries.
func (r *Resolver) RemoveNamespace(name string) { r.setNamespace(name, false, nil, Selection{}) }

func (r *Resolver) setNamespace(name string, exists bool, labels map[string]string, s Selection) {
	n := r.namespace(name)
	relabelled, regroup := exists != n.exists || !maps.Equal(labels, n.labels), exists != n.exists || s != n.selection
	n.exists, n.labels, n.selection = exists, labels, s
	if relabelled {
		r.replan(name, n)
		r.stalePlans = r.stalePlans || slices.ContainsFunc(r.config.Gateways, func(g Gateway) bool { return g.Key.Namespace == name })
	}
	if regroup {
		for p := range n.pods {
			r.regroup(p)
		}
	}
	r.release(name)
}

func (r *Resolver) namespace(name string) *namespace {
	if r.namespaces[name] == nil {
		r.namespaces[name] = &namespace{}
	}
	return r.namespaces[name]
}

// release removes the entry of a namespace that has neither an object nor pods.
func (r *Resolver) release(name string) {
	if n := r.namespaces[name]; !n.exists && len(n.pods) == 0 {
		delete(r.namespaces, name)
	}
}

// SetPod adds or changes a pod. in must not be changed afterwards.
func (r *Resolver) SetPod(in *Pod, now time.Time) {
	key := podKey{in.PodName, in.Node == r.node}
	p := &pod{Pod: in}
	if old := r.pods[key]; old != nil && old.UID == in.UID && old.Node == in.Node {
		p.announced = old.announced
	}
	if early := r.early.take(in, now); early != nil {
		p.announced = early
	}
	if len(in.Addresses) > 0 {
		p.announced = nil
	}
	r.RemovePod(in.PodName, key.local)
	n := r.namespace(in.Namespace)
	if n.pods == nil {
		n.pods, n.groups = map[*pod]bool{}, map[Selection]*group{}
	}
	r.pods[key], n.pods[p] = p, true
	if key.local {
		r.local[in.PodName] = p
	}
	r.claim(p)
	r.regroup(p)
}

// RemovePod removes the pod of this node with that name, or the one of another node.
func (r *Resolver) RemovePod(name model.PodName, local bool) {
	key := podKey{name, local}
	p := r.pods[key]
	if p == nil {
		return
	}
	r.leave(p)
	r.unclaim(p)
	r.touch(p)
	delete(r.pods, key)
	if local {
		delete(r.local, name)
	}
	delete(r.namespaces[name.Namespace].pods, p)
	r.release(name.Namespace)
}

// effective returns the selection that applies to a pod, and the object that has it. The annotations of a pod and its
// namespace are never merged.
func (r *Resolver) effective(p *pod) (Selection, model.Object) {
	if r.config.Support == model.EgressPerNamespaceOrPod && p.Selection.deciding() != "" {
		return p.Selection, podObject(p)
	}
	return r.namespaces[p.Namespace].selection, namespaceObject(p)
}

// regroup moves a pod to the group of its effective selection.
func (r *Resolver) regroup(p *pod) {
	r.leave(p)
	r.touch(p)
	n := r.namespaces[p.Namespace]
	s, _ := r.effective(p)
	if !r.Enabled() || !n.exists || s.deciding() == "" {
		return
	}
	if n.groups[s] == nil {
		n.groups[s] = &group{selection: s, plan: r.planOf(p.Namespace, s), pods: map[*pod]bool{}}
	}
	p.group = n.groups[s]
	p.group.pods[p] = true
}

func (r *Resolver) leave(p *pod) {
	if g := p.group; g != nil {
		if delete(g.pods, p); len(g.pods) == 0 {
			delete(r.namespaces[p.Namespace].groups, g.selection)
		}
	}
	p.group = nil
}

// replan evaluates the groups of a namespace again.
func (r *Resolver) replan(name string, n *namespace) {
	for s, g := range n.groups {
		if now := r.planOf(name, s); !reflect.DeepEqual(now, g.plan) {
			g.plan = now
			for p := range g.pods {
				r.touch(p)
			}
		}
	}
}

// touch marks the results of a pod for the next Take.
func (r *Resolver) touch(p *pod) {
	if p.Node == r.node {
		r.stalePods[p.PodName], r.staleProblems = true, true
	}
	for _, a := range p.addresses() {
		r.staleAddrs[a] = true
	}
}
