package hop

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/model"
)

// Find resolves the name or address of a local pod or of any node. Another address yields a Place without a node. ok is
// false for an unknown name.
func (n *Node) Find(name string) (p explain.Place, ok bool) {
	a, err := netip.ParseAddr(name)
	address := err == nil
	for _, ep := range n.cfg.Policy.Endpoints() {
		if ep.ID.Kind == model.EndpointWorkload && (address && slices.Contains(ep.Addresses, a) || name == ep.ID.Namespace+"/"+ep.ID.Name) {
			return n.place(ep, a), true
		}
	}
	for _, node := range n.cfg.Snapshot().Nodes {
		all := slices.Concat([]netip.Addr{node.IPv4.Addr(), node.IPv6.Addr()}, node.InternalIPs)
		all = slices.DeleteFunc(all, func(a netip.Addr) bool { return !a.IsValid() })
		if address && slices.Contains(all, a) {
			return explain.Place{Name: "Node " + node.Name, Node: node.Name, Addresses: []netip.Addr{a}}, true
		}
		if strings.EqualFold(name, node.Name) {
			return explain.Place{Name: "Node " + node.Name, Node: node.Name, Addresses: all}, true
		}
	}
	return explain.Place{Name: name, Addresses: []netip.Addr{a}}, address
}

// place converts a local pod to a Place. If a is valid, the Place has only that address.
func (n *Node) place(ep policy.Endpoint, a netip.Addr) explain.Place {
	p := explain.Place{Name: ep.ID.String(), Node: n.cfg.Name, Addresses: ep.Addresses, Owner: n.owner(&ep)}
	if ep.Standby {
		p.Node = n.remoteHolder(ep.Addresses...)
	}
	if a.IsValid() {
		p.Addresses = []netip.Addr{a}
	}
	return p
}
