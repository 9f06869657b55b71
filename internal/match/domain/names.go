package domain

import (
	"iter"
	"net/netip"
	"strings"
	"time"
)

// Names is a list of valid names, separated by spaces. It is a string so that it can be a map key.
type Names string

// Join returns the list of the names.
func Join(names ...string) Names { return Names(strings.Join(names, " ")) }

// All iterates over the names.
func (n Names) All() iter.Seq[string] { return strings.FieldsSeq(string(n)) }

// First returns the first name, or "".
func (n Names) First() string {
	first, _, _ := strings.Cut(string(n), " ")
	return first
}

// Resolution is an address that a pod or the host has received in an answer of a trusted server.
type Resolution struct {
	Addr netip.Addr `json:"address"`
	// Chain is the queried name, followed by the targets of its CNAME records. A rule may match any of them.
	Chain Names `json:"chain"`
	// Resolved is the time of the last answer.
	Resolved time.Time `json:"resolved"`
	// Expires is the end of the time in which new connections match the names. Expired is set once it has passed.
	Expires time.Time `json:"expires"`
	Expired bool      `json:"expired,omitempty"`
	// Evicted is set with Expired if a limit or dnsCacheEpoch ended that time early.
	Evicted bool `json:"evicted,omitempty"`
	// Matched is set if a rule for the client, also a staged one, has one of the names.
	Matched bool `json:"matched,omitempty"`
}

// Resolutions are the resolutions of one client to one address. The most recent one is the first.
type Resolutions []Resolution

// Live returns the names that a new connection matches.
func (r Resolutions) Live() Names { return r.names(false) }

// All returns the names that an established connection matches. They include the expired ones.
func (r Resolutions) All() Names { return r.names(true) }

func (r Resolutions) names(expired bool) Names {
	chains := make([]string, 0, 4)
	for i := range r {
		if expired || !r[i].Expired {
			chains = append(chains, string(r[i].Chain))
		}
	}
	return Join(chains...)
}
