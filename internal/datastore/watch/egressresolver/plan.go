package egressresolver

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// plan is the result of one selection in one namespace. All pods with that selection share it.
type plan struct {
	pending bool            // a needed input was not read yet; the other fields are then empty
	routes  []route         // sorted as model.EgressPod.Rules
	held    [2][]netip.Addr // the permitted addresses that this node holds, of IPv4 and IPv6, sorted
	fault   fault           // why a destination is blocked in all its families
}

// route is a model.EgressRule before the address is chosen.
type route struct {
	to      netip.Prefix
	via     []netip.Addr // the candidates
	blocked string
}

func family(a netip.Addr) int {
	if a.Is6() {
		return 1
	}
	return 0
}

// rules chooses the addresses of one client.
func (p *plan) rules(client string) (out []model.EgressRule) {
	for _, r := range p.routes {
		out = append(out, model.EgressRule{To: r.to, Via: rendezvous(client, r.via), Blocked: r.blocked})
	}
	return out
}

// rendezvous returns the candidate with the highest hash, so that adding or removing an address moves only the clients
// of that address. The hash must not change between releases, or an upgrade would cut connections.
func rendezvous(client string, candidates []netip.Addr) (best netip.Addr) {
	var highest uint64
	for _, a := range candidates {
		sum := sha256.Sum256([]byte(client + " " + a.String()))
		if score := binary.BigEndian.Uint64(sum[:]); score >= highest {
			best, highest = a, score
		}
	}
	return best
}

// blockedPlan drops all destinations.
func blockedPlan(f fault) plan {
	p := plan{fault: f}
	for _, to := range Everywhere {
		p.routes = append(p.routes, route{to: to, blocked: f.annotation + " " + f.message})
	}
	return p
}

// planOf evaluates a selection for the clients in a namespace.
func (r *Resolver) planOf(namespace string, s Selection) plan {
	switch c := &r.config; {
	case s.deciding() == "":
		return plan{}
	case c.GatewaysRead.Pending || s.policy != "" && c.PoliciesRead.Pending || !r.synced.Namespaces:
		return plan{pending: true}
	case s.policy == "":
		rule, bad := s.rule()
		if bad.message != "" {
			return blockedPlan(bad)
		}
		return r.planRules(s.deciding(), []Rule{rule}, func(rule Rule) ([]*Gateway, string) { return r.gateways(namespace, rule) })
	}
	return r.planPolicy(namespace, s.policy)
}

func (r *Resolver) planPolicy(namespace, name string) plan {
	rules, ok := r.config.Policies[name]
	if !ok {
		why := cmp.Or(r.config.PoliciesRead.Refused, "no valid EgressGatewayPolicy has that name; create or correct it, or remove the annotation")
		return blockedPlan(fault{AnnotationPolicy, fmt.Sprintf("is %.253q, but %s", name, why)})
	}
	return r.planRules(AnnotationPolicy, rules, func(rule Rule) ([]*Gateway, string) { return r.gateways(namespace, rule) })
}

// planRules evaluates the rules of an annotation. find returns the gateways of a rule, or why it has none.
func (r *Resolver) planRules(annotation string, rules []Rule, find func(Rule) ([]*Gateway, string)) (p plan) {
	for _, rule := range rules {
		if rule.Gateways == nil {
			for _, to := range rule.To {
				p.routes = append(p.routes, route{to: to})
			}
			continue
		}
		gateways, none := find(rule)
		first, usable := "", false
		for _, to := range rule.To {
			x, why := route{to: to}, none
			if why == "" {
				x.via, why = r.candidates(&p, gateways, family(to.Addr()), rule.PreferLocal)
			}
			if why != "" {
				x.blocked = annotation + " " + why
			}
			first, usable = cmp.Or(first, why), usable || why == ""
			p.routes = append(p.routes, x)
		}
		if !usable && p.fault.message == "" {
			p.fault = fault{annotation, first}
		}
	}
	slices.SortFunc(p.routes, func(a, b route) int {
		return cmp.Or(cmp.Compare(b.to.Bits(), a.to.Bits()), a.to.Addr().Compare(b.to.Addr()))
	})
	for f := range p.held {
		slices.SortFunc(p.held[f], netip.Addr.Compare)
		p.held[f] = slices.Compact(p.held[f])
	}
	return p
}

// gateways returns the gateways that a rule selects and that permit the namespace, or why there are none.
func (r *Resolver) gateways(namespace string, rule Rule) (out []*Gateway, none string) {
	var denied *Gateway
	for i := range r.config.Gateways {
		g := &r.config.Gateways[i]
		inScope := g.Key.Namespace == namespace
		if rule.Namespaces != nil {
			inScope = r.namespaceMatches(rule.Namespaces, g.Key.Namespace)
		}
		switch {
		case !inScope || !rule.Gateways.Matches(g.Labels):
		case g.Clients != nil && !r.namespaceMatches(g.Clients, namespace):
			denied = cmp.Or(denied, g)
		default:
			out = append(out, g)
		}
	}
	switch refused := r.config.GatewaysRead.Refused; {
	case len(out) > 0:
		return out, ""
	case refused != "":
		return nil, "selects no gateway, because " + refused
	case denied != nil:
		return nil, fmt.Sprintf("selects %s, which does not permit the namespace %s; change its spec.clientNamespaceSelector, or the namespace's labels", denied.Key, namespace)
	case rule.Namespaces == nil:
		return nil, fmt.Sprintf("selects no valid EgressGateway with %q in the namespace %s; create the gateway, or add %s", rule.Gateways, namespace, AnnotationNamespaceSelector)
	}
	return nil, fmt.Sprintf("selects no valid EgressGateway with %q in the namespaces %q; create the gateway, or correct the selectors", rule.Gateways, rule.Namespaces)
}

// namespaceMatches is false for an unknown namespace, whose missing labels could satisfy a negated selector.
func (r *Resolver) namespaceMatches(sel model.Selector, name string) bool {
	if r.directory {
		return sel.Matches(namespaceLabels(name, nil))
	}
	n := r.namespaces[name]
	return n != nil && n.exists && sel.Matches(namespaceLabels(name, n.labels))
}

// namespaceLabels adds the labels that every namespace has.
func namespaceLabels(name string, labels map[string]string) map[string]string {
	out := make(map[string]string, len(labels)+2)
	maps.Copy(out, labels)
	out["projectcalico.org/name"], out["kubernetes.io/metadata.name"] = name, name
	return out
}

// candidates returns the addresses of one family that a local pod may choose from, or why there are none. It adds the
// addresses that this node holds to p.held.
func (r *Resolver) candidates(p *plan, gateways []*Gateway, f int, preferLocal bool) (via []netip.Addr, none string) {
	var local []netip.Addr
	for _, g := range gateways {
		for _, a := range g.Addresses {
			if family(a.Addr) != f {
				continue
			}
			if len(a.Holders) == 0 {
				none = cmp.Or(none, fmt.Sprintf("selects %s, but no node holds its address %s; check that its template selects a node", g.Key, a.Addr))
				continue
			}
			via = append(via, a.Addr)
			if slices.Contains(a.Holders, r.node) {
				p.held[f] = append(p.held[f], a.Addr)
			}
			if preferLocal && a.Holders[0] == r.node {
				local = append(local, a.Addr)
			}
		}
	}
	switch {
	case len(local) > 0:
		return local, ""
	case len(via) > 0:
		return via, ""
	}
	return nil, cmp.Or(none, fmt.Sprintf("selects %s, which has no IPv%d address; check its status and spec.ipPools", gateways[0].Key, 4+2*f))
}
