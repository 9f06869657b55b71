package enforce

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// SourceGrants lists the attached pods that may send from IPv4 prefixes of their annotation allowedSourcePrefixes. The
// kernel's rp_filter would drop those packets. Its methods may be called from any goroutine.
type SourceGrants struct{ e *Enforcer }

// SourceGrants returns the current grants.
func (e *Enforcer) SourceGrants() SourceGrants { return SourceGrants{e} }

// Granted reports whether the pod on a link has a grant. known is false until the datastore has been read.
func (g SourceGrants) Granted(link string) (granted, known bool) {
	g.e.mu.Lock()
	defer g.e.mu.Unlock()
	for _, links := range g.e.pods.grants.byPod {
		if len(links[link]) > 0 {
			return true, true
		}
	}
	return false, g.e.synced
}

// Changed receives a value after a grant has changed, and when the grants become known. It has one receiver.
func (g SourceGrants) Changed() <-chan struct{} { return g.e.pods.grants.changed }

// All returns the prefixes by pod and link.
func (g SourceGrants) All() map[model.PolicyEndpointID]map[string][]netip.Prefix {
	g.e.mu.Lock()
	defer g.e.mu.Unlock()
	return maps.Clone(g.e.pods.grants.byPod)
}

// sourceGrants is the state behind SourceGrants.
type sourceGrants struct {
	byPod   map[model.PolicyEndpointID]map[string][]netip.Prefix // the inner maps are replaced, never changed
	changed chan struct{}                                        // capacity 1
}

func newSourceGrants() sourceGrants {
	return sourceGrants{byPod: map[model.PolicyEndpointID]map[string][]netip.Prefix{}, changed: make(chan struct{}, 1)}
}

func (g sourceGrants) update(id model.PolicyEndpointID, x *localPod) {
	links := x.ipv4Sources()
	if maps.EqualFunc(links, g.byPod[id], slices.Equal) {
		return
	}
	if len(links) == 0 {
		delete(g.byPod, id)
	} else {
		g.byPod[id] = links
	}
	signal(g.changed)
}

// ipv4Sources returns the IPv4 prefixes of the pod's object for each of its links.
func (x *localPod) ipv4Sources() map[string][]netip.Prefix {
	if x.object == nil || len(x.object.AllowedSources) == 0 {
		return nil
	}
	prefixes := slices.DeleteFunc(slices.Clone(x.object.AllowedSources), func(p netip.Prefix) bool { return !p.Addr().Is4() })
	links := map[string][]netip.Prefix{}
	for _, a := range x.attached {
		if len(prefixes) > 0 && x.matches(&a) {
			links[a.HostInterface] = prefixes
		}
	}
	return links
}
