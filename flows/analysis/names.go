package analysis

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
)

// Only Allow rules have DNS names, so a further name never denies a connection. A connection with unknown names is
// therefore evaluated twice: with the known names, and with a name of every rule. Equal verdicts are certain.

// recordNamesHint is the remedy for UnknownName.
const recordNamesHint = "to record names, set flowLogsDestDomainsByClient: true in the FelixConfiguration, or apply a staged policy with names; " +
	"then limit --since to the time after that"

// ruleNames has a pattern of each rule with names. As a name, a pattern matches itself.
type ruleNames struct {
	all    domain.Names
	ofPods domain.Names // only patterns for the names of pods and headless Services
}

func findRuleNames(rulesets []*ruleset) ruleNames {
	all, ofPods := map[string]bool{}, map[string]bool{}
	for _, r := range rulesets {
		for _, chain := range r.program.Chains {
			for _, set := range chain.Domains() {
				all[set.Patterns()[0]] = true
				if i := slices.IndexFunc(set.Patterns(), mayNamePod); i >= 0 {
					ofPods[set.Patterns()[i]] = true
				}
			}
		}
	}
	return ruleNames{domain.Join(slices.Collect(maps.Keys(all))...), domain.Join(slices.Collect(maps.Keys(ofPods))...)}
}

func mayNamePod(pattern string) bool {
	return flows.InCluster(pattern) || strings.Contains(pattern, ".svc.") || strings.Contains(pattern, ".pod.")
}

// lookup is a source's use of an address.
type lookup struct {
	source name
	dest   netip.Addr
	port   flows.Port
}

// findLookups returns the names of the allowed connections, as the sources' nodes recorded them. It prefers valid names.
func findLookups(records []flows.Record) map[lookup]flows.DNS {
	out := map[lookup]flows.DNS{}
	for i := range records {
		if r := &records[i]; r.DNS.Read && !r.Denied {
			for _, a := range r.Dest.Addresses {
				key := lookup{nameOf(r.Source.Identity), a, r.Port}
				if old := out[key]; old.Chains == "" || old.Expired && r.DNS.Chains != "" {
					out[key] = r.DNS
				}
			}
		}
	}
	return out
}

// withNames returns the connection with its recorded names.
func (e *evaluator) withNames(c connection) connection {
	if e.ruleNames.all == "" {
		return c
	}
	if c.dns = c.DNS; !c.dns.Read && c.Reporter != flows.Src {
		c.dns = e.lookups[lookup{nameOf(c.Source.Identity), c.to.addr, c.Port}]
	}
	if !c.dns.Expired {
		c.names = c.dns.Names()
	}
	return c
}

// withAnyName returns the connection with all names that it may have had. ok is false if its names are known.
func (e *evaluator) withAnyName(c connection) (_ connection, ok bool) {
	possible := e.ruleNames.all
	if c.Dest.Type == flows.Workload || c.Dest.Type == flows.UnknownPod {
		possible = e.ruleNames.ofPods
	}
	// The name of a Service resolves to the address before DNAT.
	if possible == "" || c.dns.Read && !c.dns.More || c.Service.Address.IsValid() {
		return c, false
	}
	c.names += " " + possible
	return c, true
}

func allowed(hops []*hop, version int) bool {
	return !slices.ContainsFunc(hops, func(h *hop) bool { return !h.results[version].Allowed })
}

// nameDoubt returns a doubt if a verdict depends on names that the record lacks.
func (e *evaluator) nameDoubt(c connection, hops []*hop) Doubt {
	named, ok := e.withAnyName(c)
	if !ok {
		return ""
	}
	switch other := e.path(nil, named); {
	case allowed(hops, 0) == allowed(other, 0) && allowed(hops, 1) == allowed(other, 1):
		return ""
	case c.dns.Read:
		return MoreNames
	}
	return UnknownName
}

// deniedByExpiry reports whether the changed policies would allow a denied connection if its names had not expired.
func (e *evaluator) deniedByExpiry(c connection) bool {
	c.names = c.dns.Names()
	return c.dns.Expired && allowed(e.path(nil, c), 1)
}
