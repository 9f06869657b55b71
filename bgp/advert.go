package bgp

import (
	"net/netip"
	"slices"
)

// Advert is a prefix that this node originates.
type Advert struct {
	Prefix      netip.Prefix
	Communities []string // "aa:nn" (RFC 1997) or "aa:bb:cc" (RFC 8092); sorted, unique
	LocalPref   uint32   // LOCAL_PREF sent to iBGP peers; 0 means the default
	// LocalOnly is set if only this node serves the prefix and other nodes drop its traffic, or if only selected nodes
	// may attract it. A node that re-advertises the route to a router must not set itself as the next hop.
	LocalOnly bool `json:"Here"` // the key is part of services.json
	// Padding is how often PaddingAS occurs in the AS path. It ranks the holders of an egress address.
	Padding int    `json:"-"`
	Weight  Weight `json:"Weight,omitzero"`
}

// Weight is a node's share of the traffic to a prefix. It is sent as the link bandwidth extended community.
type Weight struct {
	Endpoints     uint32 `json:"Endpoints"` // at most MaxWeight; 0 sends no community
	NonTransitive bool   `json:"NonTransitive,omitempty"`
}

// MaxWeight keeps a node's bandwidth within the 32 bits in which FRR 8 stores it.
const MaxWeight = 10_000

// Equal reports whether a and o have the same prefix and attributes.
func (a Advert) Equal(o Advert) bool {
	return a.Prefix == o.Prefix && slices.Equal(a.Communities, o.Communities) && a.LocalPref == o.LocalPref && a.LocalOnly == o.LocalOnly &&
		a.Padding == o.Padding && a.Weight == o.Weight
}

// The functions below take and return adverts that are sorted by Prefix and have no duplicates. A node may advertise
// thousands of Service addresses, so unchanged adverts are at most compared or copied (I8).

// FindAdvert returns the index of prefix p, or the index at which to insert it, and whether it was found.
func FindAdvert(adverts []Advert, p netip.Prefix) (i int, exists bool) {
	return slices.BinarySearchFunc(adverts, p, func(a Advert, p netip.Prefix) int { return ComparePrefix(a.Prefix, p) })
}

// Change adds, updates or withdraws the advert of one prefix.
type Change struct {
	Advert
	Gone bool `json:",omitempty"` // withdraw Prefix; the other fields are ignored
}

// Changes returns the changes that turn from into to, sorted by Prefix.
func Changes(from, to []Advert) []Change {
	var out []Change
	for len(from) > 0 || len(to) > 0 {
		order := 0
		switch {
		case len(from) == 0:
			order = 1
		case len(to) == 0:
			order = -1
		case from[0].Prefix != to[0].Prefix:
			order = ComparePrefix(from[0].Prefix, to[0].Prefix)
		}
		if order < 0 {
			out = append(out, Change{Advert{Prefix: from[0].Prefix}, true})
		} else if order > 0 || !from[0].Equal(to[0]) {
			out = append(out, Change{Advert: to[0]})
		}
		if order <= 0 {
			from = from[1:]
		}
		if order >= 0 {
			to = to[1:]
		}
	}
	return out
}

// Apply returns a new list of adverts with the changes applied. It does not modify its arguments.
func Apply(adverts []Advert, changes []Change) []Advert {
	out := make([]Advert, 0, len(adverts)+len(changes))
	for _, c := range changes {
		i, exists := FindAdvert(adverts, c.Prefix)
		out = append(out, adverts[:i]...)
		if !c.Gone {
			out = append(out, c.Advert)
		}
		if exists {
			i++
		}
		adverts = adverts[i:]
	}
	return append(out, adverts...)
}
