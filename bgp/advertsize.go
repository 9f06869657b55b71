package bgp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/text/plural"
)

// MaxCommunityBytes limits the communities of an Advert. The rest of an UPDATE is left for the additions of filters, and
// of the nodes and routers that re-advertise the route.
const MaxCommunityBytes = 2400

// The sizes of a community (RFC 1997) and of a large community (RFC 8092).
const communityBytes, largeCommunityBytes = 4, 12

func (a Advert) oversized() bool { return communitiesSize(a.Communities) > MaxCommunityBytes }

// communitiesSize returns the bytes that the communities take in an UPDATE.
func communitiesSize(communities []string) int {
	size := 0
	for _, c := range communities {
		if strings.Count(c, ":") == 1 {
			size += communityBytes
		} else {
			size += largeCommunityBytes
		}
	}
	return size
}

// WithoutOversized returns the adverts whose communities are within MaxCommunityBytes, and a warning that names the others.
// It removes no single community, because that one may restrict the route's export.
func WithoutOversized(adverts []Advert) (kept []Advert, warnings []string) {
	var prefixes []string
	for _, a := range adverts {
		if a.oversized() {
			prefixes = append(prefixes, a.Prefix.String())
		}
	}
	if len(prefixes) == 0 {
		return adverts, nil
	}
	return slices.DeleteFunc(slices.Clone(adverts), Advert.oversized), []string{fmt.Sprintf(
		"routes with over %d communities, or %d large ones, are not advertised: %s; shorten the annotation causeway-net.github.io/communities of their Services and IPPool, or the BGPConfiguration's .spec.prefixAdvertisements",
		MaxCommunityBytes/communityBytes, MaxCommunityBytes/largeCommunityBytes, plural.List(prefixes, 5))}
}
