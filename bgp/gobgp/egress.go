package gobgp

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// The node's own route to an egress address always wins in the Loc-RIB, so that a standby keeps advertising it. The
// kernel needs the learned route to the active holder all the same. GoBGP emits no event for a path that is not the
// best, so a holder looks these paths up: periodically, and whenever its own route or a session changes.

// egressPoll is the interval of the lookups. A path that is replaced within a session, as in a drain, reaches the kernel
// with this delay.
const egressPoll = 200 * time.Millisecond

// egressRoutes tracks the learned routes to held egress addresses. Only the goroutine that runs emit uses it.
type egressRoutes struct {
	hops map[netip.Prefix][]model.NextHop // the last result for each held address
	poll <-chan time.Time                 // nil while no address is held
}

// paddedPaths matches the AS path of an egress address as its holder originates it.
var paddedPaths = fmt.Sprintf("^%d_", uint32(bgp.PaddingAS))

// paddedPath returns an AS_PATH of n times bgp.PaddingAS.
func paddedPath(n int) *api.AsPathAttribute {
	return &api.AsPathAttribute{Segments: []*api.AsSegment{{Type: api.AsSegment_AS_SEQUENCE, Numbers: slices.Repeat([]uint32{bgp.PaddingAS}, n)}}}
}

// paddingOf returns the padding of an own path. It decodes nothing for the many paths without padding.
func paddingOf(p *api.Path) int {
	if !slices.ContainsFunc(p.Pattrs, func(a *anypb.Any) bool { return is(a, "AsPathAttribute") }) {
		return 0
	}
	return rankOf(p).length
}

// rankOf returns the attributes by which paths are compared.
func rankOf(p *api.Path) rank {
	decoded := path{rank: rank{localPref: defaultLocalPref}}
	decoded.read(p)
	return decoded.rank
}

// withEgress replaces the empty next hops of held egress addresses in the changes of ev with the learned ones.
func (l *life) withEgress(ctx context.Context, ev *api.WatchEventResponse, changes []change) []change {
	lookUp := ev.GetPeer() != nil && len(l.egress.hops) > 0
	var want *bgp.Speaker
	for i := range changes {
		c := &changes[i]
		if !c.local {
			delete(l.egress.hops, c.prefix)
			continue
		}
		if want == nil {
			want = l.r.desired()
		}
		c.hops = l.egress.hops[c.prefix]
		lookUp = lookUp || want != nil && slices.Contains(want.Egress, c.prefix)
	}
	if lookUp {
		changes = append(changes, l.refreshEgress(ctx)...)
	}
	return changes
}

// refreshEgress looks up the learned routes to the held egress addresses, and returns those that changed. After an error
// the previous routes stay.
func (l *life) refreshEgress(ctx context.Context) (changes []change) {
	want := l.r.desired()
	l.egress.poll = nil
	if want == nil || len(want.Egress) == 0 {
		return nil
	}
	l.egress.poll = time.After(egressPoll)
	if l.egress.hops == nil {
		l.egress.hops = map[netip.Prefix][]model.NextHop{}
	}
	lookups := map[bool][]*api.TableLookupPrefix{}
	for _, prefix := range want.Egress {
		if v6 := prefix.Addr().Is6(); l.isLocal(prefix) {
			lookups[v6] = append(lookups[v6], &api.TableLookupPrefix{Prefix: prefix.String()})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for v6, prefixes := range lookups {
		s, err := l.client.ListPath(ctx, &api.ListPathRequest{TableType: api.TableType_GLOBAL, Family: familyOf(v6), Prefixes: prefixes})
		err = list(s, err, func(x *api.ListPathResponse) {
			prefix, _ := netip.ParsePrefix(x.Destination.Prefix)
			hops := changeOf(prefix, l.pathsToActive(want, prefix, x.Destination.Paths), l.linksOf).hops
			if old, known := l.egress.hops[prefix]; !known || !slices.Equal(old, hops) {
				l.egress.hops[prefix] = hops
				changes = append(changes, change{prefix: prefix, hops: hops})
			}
		})
		if err != nil {
			l.log.Debug("cannot look up the routes to egress addresses", "error", err)
		}
	}
	return changes
}

// pathsToActive returns the best learned paths that lead to the holder that the fabric prefers. If there is none, it
// returns one withdrawal. paths are sorted, the best first.
//
// An eBGP router advertises only its best path, so that path is used whatever its length. With as-override it may be
// this node's own route. Nodes advertise their own route even as a standby, so their paths and all iBGP paths are used
// only if they are better than this node's advertisement.
func (l *life) pathsToActive(want *bgp.Speaker, prefix netip.Prefix, paths []*api.Path) (out []*api.Path) {
	own := rank{localPref: defaultLocalPref}
	if i, ok := bgp.FindAdvert(want.Adverts, prefix); ok {
		own = rank{localPref: cmp.Or(want.Adverts[i].LocalPref, defaultLocalPref), length: want.Adverts[i].Padding}
	}
	if want.GracefulShutdown {
		own.localPref = shutdownLocalPref
	}
	var best rank
	var bestInternal bool
	for _, p := range paths {
		sources := l.sourcesOf(p)
		if len(sources) == 0 {
			continue
		}
		peer, configured := configOf(want, sources[0])
		r := rankOf(p)
		usable := r.length < own.length
		switch {
		case !configured || peer.Workload != "":
			continue
		case peer.External():
			usable = true
		case peer.IBGP() && r.localPref != own.localPref:
			usable = r.localPref > own.localPref
		}
		if usable && (len(out) == 0 || r == best && peer.IBGP() == bestInternal) {
			out, best, bestInternal = append(out, p), r, peer.IBGP()
		}
	}
	if len(out) == 0 {
		return []*api.Path{{IsWithdraw: true}}
	}
	return out
}
