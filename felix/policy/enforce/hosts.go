package enforce

import (
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// HostInterfaces returns the interfaces of this node's host endpoints, sorted. known is false until the policies were read.
func (e *Enforcer) HostInterfaces() (interfaces []string, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, host := range e.pods.hosts {
		interfaces = append(interfaces, host.Interface)
	}
	slices.Sort(interfaces)
	return interfaces, e.gate.inputs.policies
}

// setHost records a host endpoint if it belongs to this node.
func (p *pods) setHost(host model.PolicyEndpoint) {
	if host.Interface != "" {
		p.hosts[host.ID.Object()] = host
	} else {
		delete(p.hosts, host.ID.Object())
	}
}
