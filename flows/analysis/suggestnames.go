package analysis

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"golang.org/x/net/publicsuffix"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
)

// DomainMode selects the recorded DNS names that Suggest writes. Other flows get rules with addresses. It is a flag's value.
type DomainMode string

// The modes.
const (
	ExactDomains    DomainMode = "exact"
	WildcardDomains DomainMode = "wildcard" // also the wildcards that stand for the names above a limit
	NoDomains       DomainMode = "none"
)

func (m DomainMode) String() string { return string(m) }

// Type implements pflag.Value.
func (DomainMode) Type() string { return "mode" }

// Set implements pflag.Value.
func (m *DomainMode) Set(text string) error {
	if *m = DomainMode(text); *m != ExactDomains && *m != WildcardDomains && *m != NoDomains {
		return errors.New("must be exact, wildcard or none")
	}
	return nil
}

// maxRuleDomains limits the names of one suggested rule.
const maxRuleDomains = 25

// domainSpec is the spec of a Calico NetworkPolicy. Kubernetes' NetworkPolicy has no names.
type domainSpec struct {
	Order    float64       `json:"order" yaml:"order"`
	Selector string        `json:"selector" yaml:"selector"`
	Types    []string      `json:"types" yaml:"types,flow"`
	Egress   []*domainRule `json:"egress" yaml:"egress"`
}

type domainRule struct {
	Action      model.RuleAction `json:"action" yaml:"action"`
	Protocol    string           `json:"protocol" yaml:"protocol"`
	Destination struct {
		Domains []string `json:"domains" yaml:"domains"`
		Ports   []uint16 `json:"ports" yaml:"ports,flow"`
	} `json:"destination" yaml:"destination"`
}

// inCluster also recognizes the names of Services in another cluster domain than the default.
func (s *suggester) inCluster(name string) bool {
	before, _, ok := strings.Cut(name, ".svc.")
	namespace := before[strings.LastIndexByte(before, '.')+1:]
	return flows.InCluster(name) || ok && s.present.rulesets[0].byKey[model.Namespace{Name: namespace}.Key()] != nil
}

// writable returns the names for a rule. complete is false if the addresses need a rule too.
func (s *suggester) writable(dns flows.DNS) (names []string, complete bool) {
	complete = dns.Chains != ""
	for chain := range dns.EachChain() {
		name, err := domain.Parse(flows.OutsideName(chain, s.inCluster))
		if parent, wildcard := strings.CutPrefix(name, "*."); err != nil || !strings.Contains(name, ".") || wildcard && !s.mayWiden(parent) {
			complete = false
		} else {
			names = append(names, name)
		}
	}
	return names, complete
}

// mayWiden reports whether a rule may allow all names below a domain. A registry's domain such as co.uk is too wide.
func (s *suggester) mayWiden(parent string) bool {
	suffix, icann := publicsuffix.PublicSuffix(parent)
	return s.mode == WildcardDomains && !(icann && suffix == parent)
}

// destinations returns the parties of a record's destination, with names instead of addresses where possible.
func (s *suggester) destinations(r *flows.Record) []party {
	out := slices.Collect(parties(r.Dest))
	// A client reaches a DNS server, or the endpoint of a Service, without resolving its address.
	if outside := r.Dest.Type == flows.Network || r.Dest.Type == flows.NetworkSet; !outside || s.mode == NoDomains ||
		r.Service.Address.IsValid() || slices.Contains(dnsPorts, r.Port) {
		return out
	}
	if !r.DNS.Read { // other records may have the names of these addresses
		out = slices.DeleteFunc(out, func(p party) bool {
			_, complete := s.writable(s.present.lookups[lookup{nameOf(r.Source.Identity), p.addr, r.Port}])
			return complete
		})
		s.unread = s.unread || len(out) > 0 && r.Answered
		return out
	}
	names, complete := s.writable(r.DNS)
	if complete {
		out = nil
	}
	for _, n := range names {
		out = append(out, party{name: name{kind: domainKind, domains: domain.Names(n)}})
	}
	if !r.Denied {
		s.reviewNames(r, names, complete)
	}
	return out
}

func (s *suggester) reviewNames(r *flows.Record, names []string, complete bool) {
	source := r.Source.Title()
	if r.DNS.More && !complete && s.mode == ExactDomains {
		s.out.warn("%s has used too many DNS names to record, so the rules have addresses; --domains wildcard writes the recorded wildcards", source)
	}
	if r.DNS.Expired && complete {
		s.out.warn("%s has connected to %s after the TTL, which a rule with names denies; raise dnsExtraTTL, or use --domains none", source, list(names))
	}
	if len(r.Dest.Domains) > 1 && len(names) > 1 {
		s.out.warn("%s has resolved several names to one address; all get a rule, although it may not have used each", source)
	}
}

// domainPolicy returns the policy with a draft's names. It has the order of Kubernetes' policies.
func (s *suggester) domainPolicy(name string, d *draft) NetworkPolicy {
	spec := domainSpec{Order: model.KubernetesPolicyOrder, Selector: d.pods.calico(), Types: []string{"Egress"}}
	rules := map[string]*domainRule{}
	for _, port := range slices.SortedFunc(maps.Keys(d.domains), comparePorts) {
		for names := range slices.Chunk(withoutCovered(d.domains[port]), maxRuleDomains) {
			key := fmt.Sprint(port.Protocol, names)
			if rules[key] == nil {
				rules[key] = &domainRule{Action: model.RuleAllow, Protocol: strings.ToUpper(port.ProtocolName())}
				spec.Egress = append(spec.Egress, rules[key])
			}
			to := &rules[key].Destination
			to.Domains, to.Ports = names, append(to.Ports, port.Number)
		}
	}
	if s.unread {
		s.out.warn("records without DNS names get rules with addresses; limit --since to the time in which names were recorded")
	}
	p := newPolicy(s.namespace, name, spec)
	p.APIVersion = v3.GroupName + "/v3"
	return p
}

// withoutCovered returns the sorted wildcards, and the names that none of them matches.
func withoutCovered(names []string) []string {
	exact := func(name string) bool { return !strings.HasPrefix(name, "*") }
	wildcards := domain.NewSet(slices.DeleteFunc(slices.Clone(names), exact)...)
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(names))), func(name string) bool {
		return exact(name) && wildcards.Match(domain.Names(name)) != ""
	})
}
