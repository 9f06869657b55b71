package balancer

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

// address is a balanced address with the ports of all its Services.
type address struct {
	addr      netip.Addr
	frontends []frontend
	services  []*model.Service
	// members are the nodes with an endpoint in any state and the former ones, sorted. They can include this node.
	members []string
	// former has the time at which each former member lost its last endpoint.
	former map[string]time.Time
	// omitted has the reason for each Service that stays with kube-proxy, wholly or with some ports.
	omitted map[model.ServiceID]string
	// ignored has the setting of each balanced Service with which kube-proxy would prefer near endpoints.
	ignored map[model.ServiceID]string
}

// frontend is one port of an address.
type frontend struct {
	service  model.ServiceID
	protocol uint8
	port     uint16
	sources  []netip.Prefix // empty: all
	affinity time.Duration
	model.Backends
}

// newAddress joins the Services that have an address. Any Service can list it in externalIPs, so the namespace to which
// it is allocated takes precedence.
func newAddress(v *view, addr netip.Addr, services []*model.Service) *address {
	a := &address{addr: addr, services: services, omitted: map[model.ServiceID]string{}, ignored: map[model.ServiceID]string{}}
	var owners, guests []*model.Service
	for _, s := range slices.SortedFunc(slices.Values(services), compareServices) {
		if slices.Contains(s.LoadBalancerIPs, addr) {
			owners = append(owners, s)
		} else {
			guests = append(guests, s)
		}
	}
	for _, s := range slices.Concat(owners, guests) {
		sameNamespace := func(owner *model.Service) bool { return owner.ID.Namespace == s.ID.Namespace }
		switch {
		case len(owners) > 0 && !slices.ContainsFunc(owners, sameNamespace):
			a.omitted[s.ID] = "the address belongs to " + owners[0].ID.String()
		case s.ProxyName != nil:
			a.omitted[s.ID] = "it has the label service.kubernetes.io/service-proxy-name"
		case s.Forwarding == nil:
			a.omitted[s.ID] = ".spec.loadBalancerSourceRanges is invalid"
		case v.nodes[addr]:
			a.omitted[s.ID] = "the address belongs to a node"
		default:
			a.addService(v, s)
		}
	}
	members := map[string]bool{}
	for _, f := range a.frontends {
		for _, n := range f.Nodes {
			members[n.Name] = true
		}
	}
	a.members = slices.Sorted(maps.Keys(members))
	return a
}

// keepMembers adds the members of the previous version for udpWindow. A pod that has lost its label leaves the
// EndpointSlice at once, but still has connections.
func (a *address) keepMembers(previous *address, v *view, now time.Time) {
	a.former = map[string]time.Time{}
	for _, name := range previous.members {
		since := cmp.Or(previous.former[name], now)
		i, current := slices.BinarySearch(a.members, name)
		if !current && v.peers[name].IsValid() && now.Sub(since) < udpWindow {
			a.former[name] = since
			a.members = slices.Insert(a.members, i, name)
		}
	}
}

func (a *address) isFormer(member string) bool { return !a.former[member].IsZero() }

func compareServices(a, b *model.Service) int {
	return cmp.Or(cmp.Compare(a.ID.Namespace, b.ID.Namespace), cmp.Compare(a.ID.Name, b.ID.Name))
}

func (a *address) addService(v *view, s *model.Service) {
	var sources []netip.Prefix
	for _, p := range s.Forwarding.SourceRanges {
		if v.has(p.Addr()) && slices.Contains(s.LoadBalancerIPs, a.addr) {
			sources = append(sources, p)
		}
	}
	if s.Forwarding.SCTP && !s.Local {
		a.omitted[s.ID] = "it has an SCTP port and the externalTrafficPolicy Cluster"
	}
	for _, port := range s.Forwarding.Ports {
		backends := port.Backends[v.family]
		switch taken := a.frontend(port.Protocol, port.Number); {
		case taken != nil:
			a.omitted[s.ID] = taken.service.String() + " has the same address and port"
		case len(backends.Nodes) > 0 && backends.Nodes[0].Name == "":
			a.omitted[s.ID] = "an endpoint has no nodeName"
		default:
			a.frontends = append(a.frontends, frontend{s.ID, port.Protocol, port.Number, sources, s.Forwarding.Affinity, backends})
			a.noteTopology(s)
		}
	}
}

func (a *address) noteTopology(s *model.Service) {
	switch {
	case s.Local: // kube-proxy ignores the topology for these clients too
	case s.Forwarding.Topology != "":
		a.ignored[s.ID] = s.Forwarding.Topology
	case s.Forwarding.Hints:
		a.ignored[s.ID] = "topology hints in an EndpointSlice"
	}
}

// frontend returns a port of the address, or nil.
func (a *address) frontend(protocol uint8, port uint16) *frontend {
	for i := range a.frontends {
		if f := &a.frontends[i]; f.protocol == protocol && f.port == port {
			return f
		}
	}
	return nil
}

// owners returns the nodes that receive new connections.
//
// A late node keeps its share of UDP, because another owner would take its flows for new ones.
// If no node replies, those that still may are the owners. The guard would drop the connection otherwise.
func (f *frontend) owners(reach map[string]reachability) []share {
	replying := f.shares(func(node string) bool {
		return reach[node] == reachable || reach[node].awaited() && f.protocol == model.ProtocolUDP
	})
	if len(replying) > 0 {
		return replying
	}
	return f.shares(func(node string) bool {
		state, probed := reach[node]
		return probed && state != unreachable
	})
}

// shares returns the weights of the usable nodes. Terminating endpoints count only if none is ready.
func (f *frontend) shares(usable func(node string) bool) []share {
	var ready, terminating []share
	for _, n := range f.Nodes {
		switch {
		case !usable(n.Name):
		case n.Ready > 0:
			ready = append(ready, share{name: n.Name, weight: n.Ready})
		case n.Terminating > 0:
			terminating = append(terminating, share{name: n.Name, weight: n.Terminating})
		}
	}
	if len(ready) == 0 {
		return terminating
	}
	return ready
}
