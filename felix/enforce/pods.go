package enforce

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/watch"
)

// pods joins the objects of pods with what is attached on this node, and gives the engine endpoints. All other things
// pass through it to the engine.
//
// Until the object of an attached pod is known nothing passes by its interface. When the object goes, what is attached keeps
// its policy (I4).
type pods struct {
	to watch.PolicySink // the engine
	// objects: pods and namespaces have objects. Without them a pod is what is attached, without labels, and its
	// namespace is known as long as it has one.
	objects    bool
	recalled   bool // what Set is given now is what an earlier agent knew
	byID       map[model.PolicyEndpointID]*localPod
	attached   map[model.AttachmentKey]model.PolicyEndpointID
	namespaces map[string]int // attached pods by namespace, where there are no objects
	// granted are networks that a pod may send from because it is the way to them, by interface.
	granted map[string][]netip.Prefix
	// unidentified is Config.Unidentified.
	unidentified func(model.Endpoint) bool
}

// localPod is a pod of this node.
type localPod struct {
	object   *model.PolicyEndpoint // as the datastore has it; nil: it was not seen
	recalled bool                  // by an earlier agent
	deleted  bool                  // the object is gone, and its pod is still attached
	// left: what was attached of the object's pod went. The addresses in its status are nobody's.
	left bool
	// elsewhere is a pod of the same name on another node, which the engine gets when this one has gone.
	elsewhere *model.PolicyEndpoint
	attached  []model.Endpoint // by interface name
	given     []model.PolicyEndpointID
}

func newPods(to watch.PolicySink, objects bool) *pods {
	return &pods{to: to, objects: objects, byID: map[model.PolicyEndpointID]*localPod{}, attached: map[model.AttachmentKey]model.PolicyEndpointID{}, namespaces: map[string]int{}, granted: map[string][]netip.Prefix{}}
}

// Set implements watch.PolicySink.
func (p *pods) Set(t model.Thing) error {
	ep, is := t.(model.PolicyEndpoint)
	if !is || ep.ID.Kind != model.EndpointWorkload {
		return p.to.Set(t)
	}
	x := p.byID[ep.ID]
	if ep.UID == "" && ep.Interface == "" { // of another node
		if x == nil {
			return p.to.Set(ep)
		}
		x.elsewhere, x.deleted = &ep, true
		return p.update(ep.ID, x)
	}
	if x == nil {
		x = p.add(ep.ID)
	}
	if x.object != nil && x.object.UID != ep.UID {
		x.left = false
	}
	x.object, x.recalled, x.deleted, x.elsewhere = &ep, p.recalled, false, nil
	return p.update(ep.ID, x)
}

// Remove implements watch.PolicySink.
func (p *pods) Remove(key model.Object) {
	id := model.PolicyEndpointID{Namespace: key.Namespace, Name: key.Name}
	x := p.byID[id]
	if key != id.Object() || x == nil {
		p.to.Remove(key)
		return
	}
	x.deleted, x.elsewhere = true, nil
	_ = p.update(id, x) // what was valid before stays so
}

func (p *pods) add(id model.PolicyEndpointID) *localPod {
	x := &localPod{given: []model.PolicyEndpointID{id}} // a pod of another node may have had the name
	p.byID[id] = x
	return x
}

// attach adds a pod's interface, or changes it.
func (p *pods) attach(ep model.Endpoint) error {
	id := model.PolicyEndpointID{Namespace: ep.Namespace, Name: ep.Pod}
	if ep.Pod == "" { // no pod of Kubernetes
		id = model.PolicyEndpointID{Name: ep.Key.String()}
	}
	if was, ok := p.attached[ep.Key]; ok && was != id {
		p.detach(ep.Key)
	}
	x := p.byID[id]
	if x == nil {
		x = p.add(id)
	}
	// Another attachment that has this interface or this name is of a container before.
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
	x.left = true
	_ = p.update(id, x) // what was valid before stays so
}

func (p *pods) drop(id model.PolicyEndpointID, x *localPod, key model.AttachmentKey) {
	x.attached = slices.DeleteFunc(x.attached, func(o model.Endpoint) bool { return o.Key == key })
	delete(p.attached, key)
	p.count(id.Namespace, -1)
}

// grant says what the pod with this interface may send from beside its addresses and what its object grants.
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

// count counts the attached pods of a namespace that has no object.
func (p *pods) count(namespace string, by int) {
	if p.objects || namespace == "" {
		return
	}
	p.namespaces[namespace] += by
	if p.namespaces[namespace] > 0 {
		_ = p.to.Set(model.Namespace{Name: namespace}) // which has no labels that could be wrong
		return
	}
	delete(p.namespaces, namespace)
	p.to.Remove(model.Namespace{Name: namespace}.Key())
}

// update gives the engine what a pod is now.
func (p *pods) update(id model.PolicyEndpointID, x *localPod) error {
	if x.deleted && len(x.attached) == 0 {
		x.object = nil
	}
	var errs []error
	var given []model.PolicyEndpointID
	for _, ep := range p.endpoints(id, x) {
		given = append(given, ep.ID)
		errs = append(errs, p.to.Set(ep))
	}
	for _, id := range x.given {
		if !slices.Contains(given, id) {
			p.to.Remove(id.Object())
		}
	}
	x.given = given
	if x.object == nil && len(x.attached) == 0 {
		delete(p.byID, id)
		if x.elsewhere != nil {
			errs = append(errs, p.to.Set(*x.elsewhere))
		}
	}
	return errors.Join(errs...)
}

// endpoints are those of a pod of this node: one for each interface, of which the first has the pod's name. Before any is
// attached it is the expected one: it has the interface that the pod will have, and no address, so that attaching the
// pod changes addresses only.
func (p *pods) endpoints(id model.PolicyEndpointID, x *localPod) []model.PolicyEndpoint {
	if len(x.attached) == 0 {
		if x.object == nil {
			return nil
		}
		ep := *x.object
		ep.AllowedSources = nil
		if len(ep.Addresses) > 0 && !x.left { // another plugin attached it, or its link is unidentified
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
		if x.isOf(&a) {
			ep = *x.object
		} else {
			ep.Unknown = p.objects && id.Namespace != "" // what is no pod has no object to wait for
			ep.Unknown = ep.Unknown || p.unidentified != nil && p.unidentified(a)
		}
		if i > 0 {
			ep.ID.Name += "/" + a.Key.IfName
		}
		ep.Interface, ep.Addresses = a.HostInterface, a.Addresses
		if more := p.granted[a.HostInterface]; len(more) > 0 {
			ep.AllowedSources = slices.Concat(ep.AllowedSources, more)
		}
		out = append(out, ep)
	}
	return out
}

// isOf reports whether an attachment is of the pod that the object is of. Runtimes that do not say a pod's UID mean the one
// that has the name now. What an earlier agent knew can be older than that: there the addresses must be the same.
func (x *localPod) isOf(a *model.Endpoint) bool {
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

// limits are those of attached pods that have any, by the host's ends of their links. An attachment whose object was not
// seen, or is of another pod, has none.
func (p *pods) limits() map[string]model.Limits {
	out := map[string]model.Limits{}
	for _, x := range p.byID {
		if x.object == nil || x.object.Limits == (model.Limits{}) {
			continue
		}
		for i := range x.attached {
			if x.isOf(&x.attached[i]) {
				out[x.attached[i].HostInterface] = x.object.Limits
			}
		}
	}
	return out
}
