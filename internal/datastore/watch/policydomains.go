package watch

import (
	"slices"

	cnpv1alpha2 "sigs.k8s.io/network-policy-api/apis/v1alpha2"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// The maximum numbers of DNS names, as in the CRDs.
const (
	maxRuleDomains = 256
	maxSetDomains  = 10000
)

// domains parses the DNS names of a rule or a network set.
func (c *checker) domains(field string, in []string, limit int) (out []string) {
	if len(in) > limit {
		c.bad(field, "has %d names; at most %d are allowed: split the list", len(in), limit)
		return nil
	}
	for i, text := range in {
		name, err := domain.Parse(text)
		if err != nil {
			c.bad(at(field, i), "is %q; %v", text, err)
		}
		out = append(out, name)
	}
	return out
}

// ruleDomains adds the DNS names of r to out, which has the rule's other conditions.
func (c *checker) ruleDomains(field string, r *v3.Rule, ingress bool, out *model.Rule) {
	const misplaced = "is set; DNS names are allowed only in the destination of an egress rule"
	if r.Source.Domains != nil {
		c.bad(field+".source.domains", misplaced)
	}
	e, dst := &r.Destination, &out.Destination
	if e.Domains == nil {
		return
	}
	field += ".destination.domains"
	dst.Domains = c.domains(field, e.Domains, maxRuleDomains)
	switch {
	case ingress:
		c.bad(field, misplaced)
	case r.Action != v3.Allow:
		c.bad(field, "is set in a rule with action %s; use Allow, and deny other traffic in a later rule", r.Action)
	case len(e.Nets) > 0 || e.Selector != "" || e.NotSelector != "" || e.NamespaceSelector != "" || e.ServiceAccounts != nil || e.Services != nil:
		c.bad(field, "cannot be combined with nets, selectors, service accounts or services; use a separate rule")
	case slices.ContainsFunc(slices.Concat(dst.Ports, dst.NotPorts), func(p model.RulePort) bool { return p.Name != "" }):
		c.bad(field, "cannot be combined with named ports; use port numbers")
	case len(e.Domains) == 0:
		c.tolerated(field, "is empty, so the rule matches nothing; list a name or remove the rule")
		dst.NotNets = model.AllNetworks()
	}
}

// untrackedDomains rejects DNS names in the egress rules of a doNotTrack policy.
func (c *checker) untrackedDomains(rules []v3.Rule) {
	for i := range rules {
		if rules[i].Destination.Domains != nil {
			c.bad(at(".spec.egress", i)+".destination.domains", "needs connection tracking; move the rule to a policy without doNotTrack")
		}
	}
}

// domainNames adds a peer of a ClusterNetworkPolicy. The upstream CRD admits some invalid names. Such a name does not
// invalidate the policy, whose Deny rules must still apply.
func (b *clusterRule) domainNames(field string, in []cnpv1alpha2.DomainName) {
	if b.action != model.RuleAllow {
		b.closed = true
		b.c.tolerated(field, "is allowed only in Accept rules, so this rule denies everything; accept names, and deny other traffic in a later rule")
		return
	}
	var names []string
	for i, text := range in {
		if name, err := domain.Parse(string(text)); err != nil {
			b.c.tolerated(at(field, i), "is %q, which matches nothing; %v", text, err)
		} else {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		b.peers = append(b.peers, model.EntityRule{Domains: names})
	}
}

// HasDomains reports whether the object is a valid policy or network set with DNS names.
func (o *Object) HasDomains() bool {
	switch v := o.value.(type) {
	case model.Policy:
		return v.HasDomains()
	case model.NetworkSet:
		return len(v.Domains) > 0
	}
	return false
}

// trackDomains records whether an object has DNS names. p.mu is held.
func (p *Policies) trackDomains(key model.Object, has bool) {
	before := len(p.withDomains) > 0
	if has {
		p.withDomains[key] = true
	} else {
		delete(p.withDomains, key)
	}
	if before != (len(p.withDomains) > 0) {
		p.noticed()
	}
}

// HasDomains reports whether any policy or network set has DNS names.
func (p *Policies) HasDomains() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.withDomains) > 0
}
