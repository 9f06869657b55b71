package watch

import (
	"strings"

	"github.com/causeway-net/causeway/internal/model"
)

// This file has the queries of a reader that evaluates policy for all nodes.

// HostPolicyOf returns the policy settings of any node.
func (p *Policies) HostPolicyOf(node string) model.HostPolicy {
	p.mu.Lock()
	defer p.mu.Unlock()
	return mergeFelixConfigurations(p.felix, node).host
}

// HostInterface returns the node and the interfaceName of a published host endpoint, which may be an implicit one.
func (p *Policies) HostInterface(name string) (node, interfaceName string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if h, ok := p.hosts[name]; ok {
		return h.node, h.iface
	}
	return strings.TrimSuffix(name, autoSuffix), allInterfaces
}
