package services

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

// Status summarizes the state of the Announcer.
type Status struct {
	Routes   int // number of advertised ranges and host routes
	Weighted int // those with a weight
	Selected int // those that only selected nodes advertise
	// Faults describe the addresses that this node should advertise and does not, and those that lose connections.
	Faults fault.List
}

const markedForDeletion = "kube-proxy reports that the node is marked for deletion"

// Status returns the number of advertised routes and the current warnings.
func (a *Announcer) Status() Status {
	a.mu.Lock()
	defer a.mu.Unlock()
	st := Status{Routes: len(a.adverts)}
	st.Faults.Add(faultSharedLocal, fault.ThisNode, a.conflicts()...)
	st.Faults.Add(faultForeignAddress, fault.ThisNode, a.guests()...)
	for _, x := range a.adverts {
		if x.Weight.Endpoints > 0 {
			st.Weighted++
		}
		if a.poolOf(x.Prefix).nodes != nil || x.Prefix.IsSingleIP() && a.selections[x.Prefix.Addr()] != nil {
			st.Selected++
		}
	}
	if a.ranges.Empty() || a.excluded || len(a.restored) > 0 || a.snap.Revision == 0 {
		return st
	}
	if !a.synced {
		st.Faults.Add(faultUnread, fault.ThisNode, "no Service is advertised: the Services have not been read yet")
		return st
	}
	serves := a.proxy.serves()
	for i, needed := range a.families {
		which := "no Service"
		if other := serves[1-i]; a.families[1-i] && other != servesNothing {
			which = "no " + familyNames[i] + " address of a Service"
		}
		switch {
		case needed && serves[i] == servesNothing:
			st.Faults.Add(faultProxy, fault.ThisNode, which+" is advertised: "+a.proxy.problem(i))
		case needed && serves[i] == servesLocal:
			st.Faults.Add(faultDeletion, fault.ThisNode, "only Services with traffic policy Local are advertised: "+markedForDeletion)
		}
	}
	st.Faults = slices.CompactFunc(st.Faults, func(a, b fault.Fault) bool { return a.Message == b.Message })
	return st
}

// Announced returns the advertised prefixes. Each host route maps to the Services that use its address.
func (a *Announcer) Announced() map[netip.Prefix][]model.ServiceID {
	a.mu.Lock()
	defer a.mu.Unlock()
	out := make(map[netip.Prefix][]model.ServiceID, len(a.adverts))
	for _, x := range a.adverts {
		var ids []model.ServiceID
		if x.Prefix.IsSingleIP() {
			for _, s := range a.users[x.Prefix.Addr()] {
				ids = append(ids, s.ID)
			}
		}
		out[x.Prefix] = ids
	}
	return out
}

// Explain returns, for each address of a Service, the nodes that should advertise a host route, and why the other nodes
// do not. For an unknown Service it returns one entry with the reason. Report adds the speaker's results.
func (a *Announcer) Explain(id model.ServiceID) []model.ServiceRoute {
	routes, _ := a.explain(id)
	return routes
}

// explain implements Explain. It also returns the range that this node advertises for each address without a host
// route.
func (a *Announcer) explain(id model.ServiceID) (routes []model.ServiceRoute, ranges map[netip.Addr]netip.Prefix) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.services[id]
	if s == nil {
		r := model.ServiceRoute{Why: fmt.Sprintf("there is no %s, or it has no address", id)}
		switch { // Services are not watched while no range is configured
		case a.ranges.Empty():
			r.Why = "BGPConfiguration default advertises no Services: its serviceClusterIPs, serviceExternalIPs and serviceLoadBalancerIPs are empty"
		case !a.synced:
			r.Why = "the Services have not been read yet"
		}
		for i := range a.snap.Nodes {
			r.Nodes = append(r.Nodes, a.snap.Nodes[i].Name)
		}
		return []model.ServiceRoute{r}, nil
	}
	ranges = map[netip.Addr]netip.Prefix{}
	for i := range a.snap.Nodes {
		n := &a.snap.Nodes[i]
		here := n.Name == a.cfg.Node
		for _, d := range a.decide(s, n.Name) {
			d = a.withOtherRange(s, a.withSharers(s, d, n.Name))
			d = a.withSelection(d, n)
			switch {
			case excluded(n):
				d.Announced, d.ByRange, d.Why = false, false, "the node has the label "+excludeLabel+"=true"
			case here:
				d = a.withProxy(d)
			}
			if here && d.ByRange {
				ranges[d.Addr] = d.Range
			}
			r := model.ServiceRoute{Address: d.Addr, Announced: d.Announced, Why: d.Why, Expected: !here}
			if d.ByRange {
				r.Range = d.Range
			}
			if d.Announced {
				r.Weight = a.weight(d.Addr, n.Name).Endpoints
			}
			j := slices.IndexFunc(routes, func(x model.ServiceRoute) bool {
				return x.Address == r.Address && x.Announced == r.Announced && x.Why == r.Why && x.Expected == r.Expected && x.Weight == r.Weight
			})
			if j < 0 {
				j, routes = len(routes), append(routes, r)
			}
			routes[j].Nodes = append(routes[j].Nodes, n.Name) // snap.Nodes is sorted
		}
	}
	var proxied []netip.Addr
	if s.ProxiedIPs != nil {
		proxied = *s.ProxiedIPs
	}
	for _, addr := range proxied {
		r := model.ServiceRoute{Address: addr, Why: "its status entry has ipMode: Proxy, so the service proxy does not handle it; only its load balancer does"}
		for i := range a.snap.Nodes {
			r.Nodes = append(r.Nodes, a.snap.Nodes[i].Name)
		}
		routes = append(routes, r)
	}
	sortRoutes(routes)
	return routes, ranges
}

// sortRoutes orders by address, with the advertising nodes first.
func sortRoutes(routes []model.ServiceRoute) {
	slices.SortStableFunc(routes, func(x, y model.ServiceRoute) int {
		first := 0
		if x.Announced != y.Announced {
			if first = 1; x.Announced {
				first = -1
			}
		}
		return cmp.Or(x.Address.Compare(y.Address), first)
	})
}

// withSharers adjusts a decision of s for the other Services that share the address. mu is held.
func (a *Announcer) withSharers(s *service, d Decision, node string) Decision {
	if owner := a.overruledBy(s, d.Addr); owner != nil {
		d.Announced, d.ByRange, d.Why = false, false, fmt.Sprintf(ownedElsewhere, owner.ID)
		return d
	}
	if other := a.blockedBy(d.Addr, node); other != nil {
		if d.Announced {
			d.Announced, d.Why = false, fmt.Sprintf("%s shares the address with traffic policy Local, and has no ready endpoint on the node", other.ID)
		}
		return d
	}
	if d.Announced {
		return d
	}
	for _, other := range a.sharers(d.Addr) {
		for _, x := range a.decide(other, node) {
			if x.Addr != d.Addr || !x.Announced {
				continue
			}
			if other != s {
				x.Why = fmt.Sprintf("it is advertised for %s, which shares the address", other.ID)
				if d.Local || !d.Range.IsValid() {
					x.Why += "; connections to this Service fail on the node: " + d.Why
				}
			}
			return x
		}
	}
	return d
}

// withOtherRange adjusts a decision for an address that only a range of another field of the BGPConfiguration covers,
// such as an external IP among the LoadBalancer addresses. mu is held.
func (a *Announcer) withOtherRange(s *service, d Decision) Decision {
	i := slices.IndexFunc(a.aggregates, func(p netip.Prefix) bool { return p.Contains(d.Addr) })
	if d.Range.IsValid() || i < 0 || s.ProxyName != nil && !slices.Contains(a.ranges.ProxyNames, *s.ProxyName) {
		return d
	}
	d.Range, d.ByRange = a.aggregates[i], true
	d.Why = fmt.Sprintf("it is advertised as part of the range %s, although %s", d.Range, d.Why)
	if d.Local {
		d.Why += "; with traffic policy Local, connections fail on nodes without an endpoint"
	}
	return d
}

// withProxy adjusts a decision of this node for the state of its service proxy. mu is held.
func (a *Announcer) withProxy(d Decision) Decision {
	p := single(d.Addr)
	if d.ByRange {
		p = d.Range
	}
	if _, advertised := bgp.FindAdvert(a.adverts, p); advertised || !d.Announced && !d.ByRange {
		return d
	}
	switch serves := a.proxy.serves()[family(d.Addr)]; {
	case !a.synced:
		d.Why = "the Services have not been read yet"
	case serves == servesNothing:
		d.Why = a.proxy.problem(family(d.Addr))
	case serves == servesLocal && !d.Local:
		d.Why = markedForDeletion
	case d.Announced && slices.ContainsFunc(a.sharers(d.Addr), func(s *service) bool { return s.waitsFor(d.Addr) }):
		d.Why = "the service proxy does not report local endpoints on healthCheckNodePort yet"
	default:
		return d // the change is not applied yet
	}
	d.Announced, d.ByRange = false, false
	return d
}
