package enforce

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

// pods combines Pod objects with this node's CNI attachments, and passes the resulting endpoints to the policy engine.
// It forwards all other policy inputs unchanged.
//
// All traffic of an attached pod is dropped until its Pod object is known. If the object is deleted, the attached pod
// keeps its policy (I4).
type pods struct {
	to watch.PolicySink // the engine
	// objects is true if the datastore has Pod and Namespace objects. Otherwise a pod is defined by its attachment and
	// has no labels, and a namespace exists while it has an attached pod.
	objects    bool
	recalled   bool // Set currently receives objects from the previous agent's cache
	byID       map[model.PolicyEndpointID]*localPod
	attached   map[model.AttachmentKey]model.PolicyEndpointID
	namespaces map[string]int // number of attached pods per namespace; used only if objects is false
	// granted holds, by interface, the extra source prefixes that a pod may use because they are routed through it.
	granted map[string][]netip.Prefix
	grants  sourceGrants
	// hosts are this node's host endpoints.
	hosts map[model.Object]model.PolicyEndpoint
	// unidentified is Config.Unidentified.
	unidentified func(model.Endpoint) bool
	observer     func(model.PolicyEndpointID, []model.PolicyEndpoint) // see ObservePods
}

// localPod is a pod of this node.
type localPod struct {
	object   *model.PolicyEndpoint // from the datastore; nil if not received yet
	recalled bool                  // object came from the previous agent's cache
	deleted  bool                  // the object was deleted, but the pod is still attached
	// detached is true after an attachment of this pod was removed. The addresses in its status are then stale.
	detached bool
	// remote is a pod with the same name on another node. The engine receives it once the local pod is detached.
	remote   *model.PolicyEndpoint
	attached []model.Endpoint // sorted by interface name
	inEngine []model.PolicyEndpointID
}

func newPods(to watch.PolicySink, objects bool) *pods {
	return &pods{
		to: to, objects: objects, byID: map[model.PolicyEndpointID]*localPod{}, attached: map[model.AttachmentKey]model.PolicyEndpointID{},
		namespaces: map[string]int{}, granted: map[string][]netip.Prefix{}, hosts: map[model.Object]model.PolicyEndpoint{},
		grants: newSourceGrants(),
	}
}

// Set implements watch.PolicySink.
func (p *pods) Set(t model.PolicyInput) error {
	ep, is := t.(model.PolicyEndpoint)
	if !is {
		return p.to.Set(t)
	}
	if ep.ID.Kind != model.EndpointWorkload {
		p.setHost(ep)
		return p.to.Set(t)
	}
	x := p.byID[ep.ID]
	if ep.UID == "" && ep.Interface == "" { // a pod on another node
		if x == nil {
			return p.to.Set(ep)
		}
		x.remote, x.deleted = &ep, true
		return p.update(ep.ID, x)
	}
	if x == nil {
		x = p.add(ep.ID)
	}
	if x.object != nil && x.object.UID != ep.UID {
		x.detached = false
	}
	x.object, x.recalled, x.deleted, x.remote = &ep, p.recalled, false, nil
	return p.update(ep.ID, x)
}

// Remove implements watch.PolicySink.
func (p *pods) Remove(key model.Object) {
	id := model.PolicyEndpointID{Namespace: key.Namespace, Name: key.Name}
	x := p.byID[id]
	if key != id.Object() || x == nil {
		delete(p.hosts, key)
		p.to.Remove(key)
		return
	}
	x.deleted, x.remote = true, nil
	_ = p.update(id, x) // cannot fail: the remaining endpoints were already valid
}

func (p *pods) add(id model.PolicyEndpointID) *localPod {
	x := &localPod{inEngine: []model.PolicyEndpointID{id}} // the engine may have a remote pod with this name
	p.byID[id] = x
	return x
}

// attach adds or updates a pod's interface.
func (p *pods) attach(ep model.Endpoint) error {
	id := model.PolicyEndpointID{Namespace: ep.Namespace, Name: ep.Pod}
	if ep.Pod == "" { // the container is not a Kubernetes pod
		id = model.PolicyEndpointID{Name: ep.Key.String()}
	}
	if was, ok := p.attached[ep.Key]; ok && was != id {
		p.detach(ep.Key)
	}
	x := p.byID[id]
	if x == nil {
		x = p.add(id)
	}
	// An existing attachment with the same host or pod interface name belongs to an earlier sandbox. Replace it.
	for _, o := range slices.Clone(x.attached) {
		if o.Key == ep.Key || o.HostInterface == ep.HostInterface || o.Key.IfName == ep.Key.IfName {
			p.drop(id, x, o.Key)
		}
	}
	i, _ := slices.BinarySearchFunc(x.attached, ep, func(a, b model.Endpoint) int { return cmp.Compare(a.Key.IfName, b.Key.IfName) })
	x.attached = slices.Insert(x.attached, i, ep)
	p.attached[ep.Key] = id
	p.count(id.Namespace, 1)
	return p.update(id, x)
}

// detach removes a pod's interface.
func (p *pods) detach(key model.AttachmentKey) {
	id, ok := p.attached[key]
	if !ok {
		return
	}
	x := p.byID[id]
	p.drop(id, x, key)
	x.detached = true
	_ = p.update(id, x) // cannot fail: the remaining endpoints were already valid
}

func (p *pods) drop(id model.PolicyEndpointID, x *localPod, key model.AttachmentKey) {
	x.attached = slices.DeleteFunc(x.attached, func(o model.Endpoint) bool { return o.Key == key })
	delete(p.attached, key)
	p.count(id.Namespace, -1)
}

// grant sets extra source prefixes for the pod on the given interface. They are allowed in addition to the pod's
// addresses and the AllowedSources of its object.
func (p *pods) grant(link string, nets []netip.Prefix) error {
	if p.granted[link] = nets; len(nets) == 0 {
		delete(p.granted, link)
	}
	for id, x := range p.byID {
		if slices.ContainsFunc(x.attached, func(ep model.Endpoint) bool { return ep.HostInterface == link }) {
			return p.update(id, x)
		}
	}
	return nil
}

// count adjusts the number of attached pods in a namespace, and adds or removes the namespace in the engine. It does
// nothing if the datastore has Namespace objects.
func (p *pods) count(namespace string, by int) {
	if p.objects || namespace == "" {
		return
	}
	p.namespaces[namespace] += by
	if p.namespaces[namespace] > 0 {
		_ = p.to.Set(model.Namespace{Name: namespace}) // cannot fail: there are no labels to validate
		return
	}
	delete(p.namespaces, namespace)
	p.to.Remove(model.Namespace{Name: namespace}.Key())
}

// update passes the pod's current endpoints to the engine, and removes its obsolete ones.
func (p *pods) update(id model.PolicyEndpointID, x *localPod) error {
	if x.deleted && len(x.attached) == 0 {
		x.object = nil
	}
	var errs []error
	var inEngine []model.PolicyEndpointID
	p.grants.update(id, x)
	endpoints := p.endpoints(id, x)
	if p.observer != nil {
		p.observer(id, endpoints)
	}
	for _, ep := range endpoints {
		inEngine = append(inEngine, ep.ID)
		errs = append(errs, p.to.Set(ep))
	}
	for _, id := range x.inEngine {
		if !slices.Contains(inEngine, id) {
			p.to.Remove(id.Object())
		}
	}
	x.inEngine = inEngine
	if x.object == nil && len(x.attached) == 0 {
		delete(p.byID, id)
		if x.remote != nil {
			errs = append(errs, p.to.Set(*x.remote))
		}
	}
	return errors.Join(errs...)
}

// endpoints returns one endpoint for each attached interface of a local pod. The first has the pod's name. For a pod
// that is not attached yet it returns an expected endpoint, which has the future interface name and no address. The
// rules are then programmed in advance, and attaching the pod only adds addresses.
func (p *pods) endpoints(id model.PolicyEndpointID, x *localPod) []model.PolicyEndpoint {
	if len(x.attached) == 0 {
		if x.object == nil {
			return nil
		}
		ep := *x.object
		ep.AllowedSources = nil
		if len(ep.Addresses) > 0 && !x.detached { // another CNI plugin attached the pod, or its link is unidentified
			ep.Interface = ""
			return []model.PolicyEndpoint{ep}
		}
		if ep.Addresses = nil; ep.Interface == "" {
			return nil
		}
		return []model.PolicyEndpoint{ep}
	}
	var out []model.PolicyEndpoint
	for i, a := range x.attached {
		ep := model.PolicyEndpoint{ID: id}
		if x.matches(&a) {
			ep = *x.object
		} else {
			ep.Unknown = p.objects && id.Namespace != "" // only Kubernetes pods have an object to wait for
			ep.Unknown = ep.Unknown || p.unidentified != nil && p.unidentified(a)
		}
		if i > 0 {
			ep.ID.Name += "/" + a.Key.IfName
		}
		ep.Interface, ep.Addresses = a.HostInterface, a.Addresses
		if more := p.granted[a.HostInterface]; len(more) > 0 {
			ep.AllowedSources = slices.Concat(ep.AllowedSources, more)
		}
		ep.Standby, ep.Owner = a.Standby, a.Owner.Ref()
		if a.Standby {
			ep.AllowedSources = nil
		}
		out = append(out, ep)
	}
	return out
}

// matches reports whether the attachment belongs to the pod that x.object describes. If the runtime passes no pod UID,
// the attachment belongs to the current pod with that name. An object from the previous agent's cache may describe an
// older pod, so in that case the addresses must be equal too.
func (x *localPod) matches(a *model.Endpoint) bool {
	switch o := x.object; {
	case o == nil:
		return false
	case a.PodUID != "" && o.UID != "":
		return a.PodUID == o.UID || a.PodUID == o.StaticUID
	case x.recalled:
		return len(a.Addresses) == len(o.Addresses) && !slices.ContainsFunc(a.Addresses, func(a netip.Addr) bool { return !slices.Contains(o.Addresses, a) })
	}
	return a.PodUID == ""
}

// limits returns the QoS limits of attached pods, by host-side interface name. It omits attachments without limits, and
// attachments whose Pod object is missing or describes another pod.
func (p *pods) limits() map[string]model.Limits {
	out := map[string]model.Limits{}
	for _, x := range p.byID {
		if x.object == nil || x.object.Limits == (model.Limits{}) {
			continue
		}
		for i := range x.attached {
			if x.matches(&x.attached[i]) {
				out[x.attached[i].HostInterface] = x.object.Limits
			}
		}
	}
	return out
}
