package watch

import (
	"github.com/causeway-net/causeway/internal/model"
)

// localPod is the object of a pod of this node.
type localPod struct {
	*Pod
	// elsewhere is a pod of the same name on another node, seen before this one went.
	elsewhere *Pod
}

func workload(namespace, name string) model.PolicyEndpointID {
	return model.PolicyEndpointID{Kind: model.EndpointWorkload, Namespace: namespace, Name: name}
}

func podObject(k podKey) model.Object { return workload(k.namespace, k.name).Object() }

func endpointOf(pod *Pod) model.PolicyEndpoint {
	return model.PolicyEndpoint{
		ID: workload(pod.Namespace, pod.Name), Labels: pod.Labels, ServiceAccount: pod.ServiceAccount,
		Addresses: pod.Addresses, Ports: pod.Ports,
	}
}

// SetPod adds or changes the object of a pod of this node. What is told of it is what the object says; felix/policy/enforce
// joins that with what is attached.
func (p *Policies) SetPod(pod *Pod) {
	defer p.lock()()
	k := podKey{pod.Namespace, pod.Name}
	l := p.pods[k]
	if l == nil {
		l = &localPod{}
		if e := p.expected[k]; e != nil {
			l.elsewhere = e.pod
			delete(p.expected, k)
		}
		p.pods[k] = l
	}
	l.Pod = pod
	p.showPod(l)
}

// RemovePod notes that the object of a pod of this node is gone.
func (p *Policies) RemovePod(namespace, name string) {
	defer p.lock()()
	k := podKey{namespace, name}
	l := p.pods[k]
	if l == nil {
		return
	}
	delete(p.pods, k)
	p.changes.remove(podObject(k))
	p.notice(model.Problem{Object: podObject(k)})
	if l.elsewhere != nil {
		p.showRemote(k, l.elsewhere)
	}
}

// showPod says what the object of a pod of this node is now.
func (p *Policies) showPod(l *localPod) {
	ep := endpointOf(l.Pod)
	ep.UID, ep.StaticUID, ep.Limits = l.UID, l.StaticUID, l.Limits
	if p.iface != nil && !l.Terminating { // once the sandbox of one that ends is gone, no other comes
		ep.Interface = p.iface(l.Namespace, l.Name)
	}
	problem := badAnnotation{AnnotationAllowedSources, l.Problem}
	switch {
	case p.spoofing:
		ep.AllowedSources = l.AllowedSources
	case l.Problem == "" && len(l.AllowedSources) > 0:
		problem.message = "is ignored: workloadSourceSpoofing of the FelixConfiguration must be Any"
	}
	p.changes.set(ep)
	if problem.message == "" {
		problem = l.badLimit
	}
	p.notice(model.Problem{Object: podObject(podKey{l.Namespace, l.Name}), Field: annotation(problem.name), Message: problem.message, Ignored: true})
}

// notice keeps what is to be said of an object; an empty Message: nothing.
func (p *Policies) notice(x model.Problem) {
	was, there := p.problems[x.Object]
	switch {
	case x.Message == "" && there:
		delete(p.problems, x.Object)
	case x.Message != "" && was != x:
		p.problems[x.Object] = x
	default:
		return
	}
	p.noticed()
}
