package diagnostics

import (
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/status"
)

// maxResolutions limits a list of all clients. The list of one client is complete.
const maxResolutions = 5000

// DNSNames returns the learned names that a query selects.
func (d *Diagnostics) DNSNames(q status.DNSQuery) status.DNSNames {
	out := status.DNSNames{Node: d.cfg.Node, Now: time.Now(), State: d.cfg.DNS.Status(), Clients: d.dnsClients(q.Client)}
	selects, left := q.Selector(), maxResolutions
	for i := range out.Clients {
		c := &out.Clients[i]
		c.Resolutions = slices.DeleteFunc(c.Resolutions, func(r domain.Resolution) bool { return !selects(r.Chain) })
		if q.Client == (status.End{}) {
			n := min(len(c.Resolutions), left)
			out.More += len(c.Resolutions) - n
			c.Resolutions, left = c.Resolutions[:n], left-n
		}
	}
	if q.Name != "" && len(out.Clients) == 1 {
		out.Policies = d.policiesWithName(out.Clients[0].Interface, q.Name)
	}
	return out
}

func (d *Diagnostics) dnsClients(of status.End) []status.DNSClient {
	if !of.Addr.IsValid() {
		return d.cfg.DNS.Clients(of.Namespace, of.Name)
	}
	c, ok := d.cfg.DNS.Client(of.Addr)
	if !ok {
		return nil
	}
	return slices.DeleteFunc(d.cfg.DNS.Clients(c.Namespace, c.Pod), func(x status.DNSClient) bool { return x.Interface != c.Interface })
}

// policiesWithName returns the egress policies of a pod's interface that match a DNS name. "" selects the host.
func (d *Diagnostics) policiesWithName(link, name string) (out []string) {
	matches := func(s *domain.Set) bool { return s.Match(domain.Join(name)) != "" }
	d.cfg.Policy.Rules(func(prog *policy.Program) {
		for _, ep := range prog.Endpoints {
			if ep.Interface != link && (link != "" || ep.ID.Kind != model.EndpointHost) {
				continue
			}
			for _, tier := range ep.Egress.Tiers {
				for _, id := range tier.Chains {
					if c := prog.Chains[id]; slices.ContainsFunc(c.Domains(), matches) {
						out = append(out, id.Policy.String())
					}
				}
			}
		}
	})
	slices.Sort(out)
	return slices.Compact(out)
}

// ruleDomains returns the DNS names of the programmed rules, including those from network sets.
func (d *Diagnostics) ruleDomains() map[ruleID]*domain.Set {
	out := map[ruleID]*domain.Set{}
	d.cfg.Policy.Rules(func(prog *policy.Program) {
		for id, c := range prog.Chains {
			for _, rules := range [2][]policy.Rule{c.IPv4, c.IPv6} {
				for i := range rules {
					if names := rules[i].Dst.Domains; names != nil {
						out[ruleID{id, rules[i].Index}] = names
					}
				}
			}
		}
	})
	return out
}
