package felixtest

import (
	"slices"

	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

func (g *Generator) pattern() string {
	return one(g, "example.org", "a.example.org", "b.example.com", "*.example.org", "*.b.example.org", "*.example.com", "a.*.example.org", "a.b.*.org")
}

// name returns a name that a pattern matches or narrowly misses.
func (g *Generator) name() string {
	return one(g, "", "a.", "a.", "b.", "ab.", "a.b.", "a.b.b.", "aa.b.", "b.a.") + one(g, "example.org", "example.org", "example.org", "example.com", "example.org.test")
}

// NamedPacket is Packet with the DNS names that the source has resolved to the destination.
func (g *Generator) NamedPacket() trace.Packet {
	p := g.Packet()
	p.Names = domain.Join(some(g, 3, g.name)...)
	return p
}

// domainRule returns an egress rule with DNS names, or one that is likely to select a network set.
func (g *Generator) domainRule(p *model.Policy) model.Rule {
	r, calico := model.Rule{Action: model.RuleAllow}, p.ID.Kind != model.PolicyCluster
	to := &r.Destination
	if g.in(40) {
		r.Protocol, to.Ports = one[uint8](g, 6, 6, 17), atLeastOne(g, 3, g.port)
	}
	if calico && g.in(20) {
		to.NotNets = atLeastOne(g, 2, g.net)
	}
	if !calico || !p.Untracked && g.in(40) {
		to.Domains = atLeastOne(g, 3, g.pattern)
		to.Ports = slices.DeleteFunc(to.Ports, func(port model.RulePort) bool { return port.Name != "" })
		return r
	}
	to.Selector, to.NotSelector = one(g, "all()", g.selector(false)), one(g, "", g.selector(false))
	if p.ID.Namespace != "" && g.in(60) {
		to.NamespaceSelector = one(g, "global()", g.namespaceSelector())
	}
	return r
}
