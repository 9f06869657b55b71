package recorder

import (
	"hash/maphash"
	"slices"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/internal/match/domain"
)

// expiryLag covers the time from a name's expiry to its removal from the kernel, and the delay of an event.
const expiryLag flows.Millis = 1000

// names are the DNS names of an observation's destination.
type names struct {
	all domain.Resolutions
	// valid has the chains that had not expired when the connection began, and hash is their hash.
	valid []domain.Names
	hash  uint64
	dns   flows.DNS
}

// namesOf looks up the names. last is the last verdict of the observation's key, or nil.
func (v *verdicts) namesOf(o *observation, last *hashedVerdict) (n names) {
	n.dns.Read = o.SourceID != 0 && v.names.ReadsDNS(o.Source)
	if n.dns.Read {
		n.choose(v.names.Resolved(o.Source, o.Dest), o)
	}
	// A deleted pod's names are gone before its connections end. A connection can also be older than the first read answer.
	if len(n.all) == 0 && o.continued {
		n.dns = flows.DNS{}
		if last != nil {
			n.dns = last.DNS
		}
	}
	return n
}

func (n *names) choose(all domain.Resolutions, o *observation) {
	since := o.began - expiryLag
	if o.Denied {
		since = o.began
	}
	var expired []domain.Names
	for i := range all {
		if r := &all[i]; !r.Expired || flows.MillisOf(r.Expires) > since {
			n.valid = append(n.valid, r.Chain)
			n.hash += maphash.String(seed, string(r.Chain)) // a sum does not depend on the order
		} else if len(n.valid) == 0 {
			expired = append(expired, r.Chain)
		}
	}
	shown := n.valid
	if len(shown) == 0 {
		shown = expired
	}
	n.all = all
	n.dns = flows.NewDNS(shown...)
	n.dns.Expired = len(all) > 0 && len(n.valid) == 0
}

// mayHaveExpired reports whether an expiry can be the cause of a denial.
func (n *names) mayHaveExpired(o *observation) bool {
	return o.Denied && !o.continued && len(n.valid) < len(n.all)
}

// evaluate evaluates the observation with its names. If an expiry has caused a denial, it sets o.Expiry and n.dns.
func (n *names) evaluate(o *observation, with func(domain.Names) conntrack.Evaluation) conntrack.Evaluation {
	valid := make([]string, len(n.valid))
	for i, chain := range n.valid {
		valid[i] = string(chain)
	}
	e := with(domain.Join(valid...))
	switch {
	case e.Allowed && o.Denied && len(valid) > 0: // the answer has arrived after the packet
		return with("")
	case !e.Allowed && !o.Denied && len(valid) < len(n.all): // an open connection also matches expired names
		e = with(n.all.All())
		if e.Allowed {
			*n = names{all: n.all}
			n.choose(n.all, &observation{})
		}
	case !e.Allowed && n.mayHaveExpired(o):
		causes := slices.DeleteFunc(slices.Clone(n.all), func(r domain.Resolution) bool { return !r.Expired || !r.Matched })
		slices.SortFunc(causes, func(a, b domain.Resolution) int { return b.Expires.Compare(a.Expires) })
		for _, r := range causes {
			if with(r.Chain).Allowed {
				n.dns = flows.DNS{Chains: string(r.Chain), Read: true, Expired: true, More: len(valid) > 0}
				o.Expiry = flows.Expiry(max((o.began-flows.MillisOf(r.Expires)+999)/1000, 1))
				break
			}
		}
	}
	return e
}
