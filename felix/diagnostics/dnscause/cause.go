package dnscause

import (
	"fmt"
	"slices"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/trace"
	"github.com/causeway-net/causeway/internal/explain"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/text/plural"
)

const dnsPort = 53

// remedies contain no names, so that `causewayctl denied` prints each once and a support bundle can have them.
var remedies = map[explain.DNSCause]string{
	explain.DNSExpired:     "the client uses an address beyond its TTL: shorten its DNS cache, or raise dnsExtraTTL in the FelixConfiguration",
	explain.DNSEvicted:     "a limit or a change of dnsCacheEpoch has closed the address until the next query. To stay below the limits, narrow wildcards, lower dnsExtraTTL or allow networks instead",
	explain.DNSOtherName:   "add the name or one of its CNAME targets to a rule",
	explain.DNSUnresolved:  "the client must itself resolve an allowed name before it connects, without encrypted DNS; otherwise allow the address, or a Service's pods by their labels",
	explain.DNSUnread:      "the client's next query for an allowed name opens the address. If this recurs, see causewayctl problems",
	explain.DNSUntrusted:   "add the server to dnsTrustedServers in the FelixConfiguration, or let the client use a trusted server",
	explain.DNSNotLearning: "run causewayctl status on the client's node to see why",
	explain.DNSService:     "allow the Service's pods by their labels, or with destination.services, instead of its DNS name",
	explain.DNSLate:        "none if the next attempt succeeds; otherwise look for late answers in causewayctl status",
	explain.DNSQuery:       "add a rule that allows UDP and TCP port 53 to the DNS server",
}

func finding(cause explain.DNSCause, r domain.Resolutions, format string, args ...any) *explain.DNS {
	return &explain.DNS{Cause: cause, Resolutions: best(r, maxShown), Text: fmt.Sprintf(format, args...), Remedy: remedies[cause]}
}

// OfResult returns Denial for the result of a denied packet, and Describe otherwise.
func (s *State) OfResult(prog *policy.Program, p trace.Packet, r *trace.Result) *explain.DNS {
	if r.Allowed {
		return s.Describe()
	}
	return s.Denial(prog, p, &r.Stages[len(r.Stages)-1], false)
}

// Denial returns why no rule with names allows a packet that the stage denies. If no name would change the decision, it
// returns Describe. With staged, staged policies count as enforced.
func (s *State) Denial(prog *policy.Program, p trace.Packet, stage *trace.Stage, staged bool) *explain.DNS {
	path := trace.PathOf(prog, stage)
	if path == nil {
		return s.Describe()
	}
	wanted := trace.MissingNames(prog, path, p, staged)
	if len(s.First) > 0 {
		first := p
		first.Dst, first.DstPort = p.FirstDst, p.FirstDstPort
		if r := matching(s.First, slices.Concat(wanted, trace.MissingNames(prog, path, first, staged))); r != nil {
			return finding(explain.DNSService, r, "%s resolves to the Service address %s, which is translated before policy", explain.FormatChain(r[0].Chain), p.FirstDst)
		}
	}
	switch {
	case (p.DstPort == dnsPort || p.FirstDstPort == dnsPort) && len(s.Dst) == 0 && stage.Reason != trace.ByRule && hasNames(prog, path):
		return finding(explain.DNSQuery, nil, "rules with names do not allow the DNS queries themselves")
	case len(wanted) == 0, p.FirstDst.IsValid() && p.FirstDst != p.Dst: // the client has not chosen this address
		return s.Describe()
	}
	return s.missing(wanted)
}

// missing returns why the source has no unexpired resolution of one of the wanted names.
func (s *State) missing(wanted []*domain.Set) *explain.DNS {
	ended := matching(s.Dst, wanted)
	switch {
	case !s.client:
		return finding(explain.DNSNotLearning, nil, "this node does not read the client's DNS answers")
	case s.fault != "": // an expiry may only be the consequence
		return finding(explain.DNSNotLearning, s.Dst, "the node is not learning addresses: %s", s.fault)
	case ended != nil:
		return s.expiry(ended)
	case s.untrusted.IsValid() && s.Dst.Live() == "":
		return finding(explain.DNSUntrusted, s.Dst, "the client uses the DNS server %s, which is not trusted", s.untrusted)
	case len(s.Dst) > 0:
		return finding(explain.DNSOtherName, s.Dst, "%s, but the rules for this packet have only %s", s.Describe().Text, list(wanted))
	}
	if s.unread != "" {
		return finding(explain.DNSUnread, nil, "the agent has read no answer with this address, but answers have passed unread: %s", s.unread)
	}
	return finding(explain.DNSUnresolved, nil, "the client has not recently resolved any name to this address while the agent read its answers")
}

func (s *State) expiry(r domain.Resolutions) *explain.DNS {
	cause, verb := explain.DNSExpired, "expired"
	if r[0].Evicted {
		cause, verb = explain.DNSEvicted, "was evicted"
	}
	out := finding(cause, r, "%s %s %s ago", explain.FormatChain(r[0].Chain), verb, explain.FormatDuration(s.At.Sub(r[0].Expires)))
	if s.untrusted.IsValid() {
		out.Text += fmt.Sprintf(", and answers of the untrusted server %s do not renew it", s.untrusted)
		out.Remedy = remedies[explain.DNSUntrusted]
	} else if s.unread != "" {
		out.Text += ", and answers that could have renewed it have passed unread: " + s.unread
	}
	return out
}

// Late describes a packet that the kernel has denied although one of the recent resolutions allows it.
func Late(recent domain.Resolutions) *explain.DNS {
	r := best(recent, 1)
	return finding(explain.DNSLate, r, "%s was allowed only just after the packet", explain.FormatChain(r[0].Chain))
}

// matching returns the resolution that expires last among those with a wanted name, or nil.
func matching(all domain.Resolutions, wanted []*domain.Set) (out domain.Resolutions) {
	for i, r := range all {
		matches := func(names *domain.Set) bool { return names.Match(r.Chain) != "" }
		if (out == nil || r.Expires.After(out[0].Expires)) && slices.ContainsFunc(wanted, matches) {
			out = all[i : i+1]
		}
	}
	return out
}

func list(sets []*domain.Set) string {
	var all []string
	for _, s := range sets {
		all = append(all, s.Patterns()...)
	}
	slices.Sort(all)
	return plural.List(slices.Compact(all), maxShown)
}

func hasNames(prog *policy.Program, path *policy.Path) bool {
	for _, tier := range path.Tiers {
		for _, id := range tier.Chains {
			if c := prog.Chains[id]; len(c.Domains()) > 0 {
				return true
			}
		}
	}
	return false
}
