package watch

import (
	"net/netip"
	"slices"
	"strings"

	egressapi "github.com/causeway-net/causeway/api/egress"
	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch/egressresolver"
	"github.com/causeway-net/causeway/internal/egress"
	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// The kinds of egress addresses.
const (
	KindEgressGateway = egressapi.Kind
	KindEgressPolicy  = "EgressGatewayPolicy"
)

// EgressObject reports whether a kind concerns egress addresses.
func EgressObject(kind string) bool { return kind == KindEgressGateway || kind == KindEgressPolicy }

// egressGateway is a validated EgressGateway. In Kubernetes its addresses come from its status.
type egressGateway struct {
	egressresolver.Gateway
	pools []egressapi.Pool
	// The other fields are set only for a directory datastore.
	object  *egressapi.EgressGateway // its name and spec
	clients []netip.Prefix
	policy  string
}

// egressPolicy is a validated EgressGatewayPolicy.
type egressPolicy []egressresolver.Rule

func (c *checker) egressGateway(g *egressapi.EgressGateway) egressGateway {
	out := egressGateway{Gateway: egressresolver.Gateway{Key: c.o.Key, Labels: egress.Labels(g)}, pools: g.Spec.IPPools}
	inCluster := c.opt.NamespaceLabels
	text := g.Spec.ClientNamespaceSelector
	if _, err := selector.Parse(text); err != nil && inCluster && g.Status.ClientNamespaceSelector != nil {
		text = *g.Status.ClientNamespaceSelector // Validate reports the error
	}
	if text != "" {
		out.Clients = c.selector(".spec.clientNamespaceSelector", text)
	}
	if err := egress.Validate(g); err != nil && !c.invalid {
		field, message, _ := strings.Cut(err.Error(), " ")
		// An agent in Kubernetes needs only the status, so a mistake in the rest of the spec must not cut connections.
		if field = "." + strings.TrimSuffix(field, ":"); inCluster {
			c.ignored(field, "%s", message)
		} else {
			c.bad(field, "%s", message)
		}
	}
	for _, field := range egress.Ignored(g) {
		c.ignored("."+field, "has no effect, because a gateway has no pods; remove it")
	}
	if !inCluster {
		c.directoryGateway(g, &out)
		return out
	}
	for _, name := range []string{egressresolver.AnnotationClients, egressresolver.AnnotationPolicy} {
		if _, ok := g.Annotations[name]; ok {
			c.ignored(annotation(name), "works on a gateway only with a directory datastore; in Kubernetes, annotate the clients' namespace with %s", egressresolver.AnnotationSelector)
		}
	}
	for i, x := range g.Status.Addresses {
		a, err := netip.ParseAddr(x.Address)
		if err != nil || a.Is4In6() || a.Zone() != "" || !a.IsGlobalUnicast() {
			c.ignored(at(".status.addresses", i)+".address", "is %q, which is not a unicast IP address; only the controller may write the status", x.Address)
			continue
		}
		var holders []string
		for _, node := range x.Nodes {
			if node != "" && len(holders) < model.MaxEgressHolders && !slices.Contains(holders, node) {
				holders = append(holders, node)
			}
		}
		out.Addresses = append(out.Addresses, model.EgressAddress{Addr: a, Gateway: out.Key, Holders: holders})
	}
	return out
}

// directoryGateway reads the fields that replace the controller and the pods.
func (c *checker) directoryGateway(g *egressapi.EgressGateway, out *egressGateway) {
	out.object = &egressapi.EgressGateway{Spec: g.Spec}
	out.object.Name, out.object.Namespace = g.Name, g.Namespace
	out.policy = strings.TrimSpace(g.Annotations[egressresolver.AnnotationPolicy])
	for text := range strings.SplitSeq(g.Annotations[egressresolver.AnnotationClients], ",") {
		if text = strings.TrimSpace(text); text == "" {
			continue
		}
		if a, err := netip.ParseAddr(text); err == nil && a.Zone() == "" {
			text = netip.PrefixFrom(a, a.BitLen()).String()
		}
		if p := c.cidr(annotation(egressresolver.AnnotationClients), text); !slices.Contains(out.clients, p) {
			out.clients = append(out.clients, p)
		}
	}
	if out.policy != "" && len(out.clients) == 0 {
		c.ignored(annotation(egressresolver.AnnotationPolicy), "has no effect without clients; list them in the annotation %s", egressresolver.AnnotationClients)
	}
	if len(g.Spec.Addresses) == 0 {
		c.ignored(".spec.addresses", "is empty, and a directory datastore has no controller that allocates addresses; list them here")
	} else if n := g.Spec.Replicas; n != nil && int(*n) > len(g.Spec.Addresses) {
		c.ignored(".spec.replicas", "is %d, but a directory datastore uses only spec.addresses; list more addresses, or remove this field", *n)
	}
}

func (c *checker) egressPolicy(p *v3.EgressGatewayPolicy) egressPolicy {
	out := egressPolicy{}
	seen := map[netip.Prefix]int{}
	fallback, effective := -1, false
	for i, in := range p.Spec.Rules {
		field := at(".spec.rules", i)
		// As in Calico Enterprise, the default destination is 0.0.0.0/0. It covers IPv6 too, unless a rule has ::/0.
		to, ok := egressresolver.Everywhere[0], true
		if in.Destination != nil && in.Destination.CIDR != "" {
			to, ok = c.network(field+".destination.cidr", in.Destination.CIDR)
			effective = true
		} else {
			fallback = i
		}
		if first, taken := seen[to]; taken && ok {
			c.bad(field+".destination.cidr", "is %s, as in rule %d; each rule needs its own destination", to, first)
		}
		seen[to] = i
		rule := egressresolver.Rule{To: []netip.Prefix{to}}
		rule.PreferLocal = enum(c, field+".gatewayPreference", in.GatewayPreference, "None", "PreferNodeLocal") == "PreferNodeLocal"
		if g := in.Gateway; g != nil {
			rule.Gateways = c.requiredSelector(field+".gateway.selector", g.Selector)
			rule.Namespaces = c.requiredSelector(field+".gateway.namespaceSelector", g.NamespaceSelector)
			if effective = true; g.MaxNextHops < 0 {
				c.bad(field+".gateway.maxNextHops", "is %d; must be 0 or more", g.MaxNextHops)
			}
		}
		out = append(out, rule)
	}
	if _, explicit := seen[egressresolver.Everywhere[1]]; fallback >= 0 && !explicit {
		out[fallback].To = egressresolver.Everywhere
	}
	if !effective {
		c.bad(".spec.rules", "has no rule with a destination or a gateway; add one")
	}
	return out
}

func (c *checker) requiredSelector(field, text string) model.Selector {
	if strings.TrimSpace(text) == "" {
		c.bad(field, `is empty; write a selector, or "all()"`)
		return nil
	}
	return c.selector(field, text)
}
