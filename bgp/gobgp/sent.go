package gobgp

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc/metadata"

	"github.com/causeway-net/causeway/bgp/gobgp/erratum"
	"github.com/causeway-net/causeway/internal/model"
)

// delivery is the state of a route in a peer's Adj-RIB-Out.
type delivery uint8

const (
	notSent    delivery = iota
	written             // to the peer's socket, and not withdrawn
	unsendable          // the route fits no UPDATE
)

// sent returns, for each prefix, its state at each peer according to the UPDATE messages of their current sessions (the
// Adj-RIB-Out). If prefixes is empty, it returns all advertised prefixes without peers. A nil peer selects all peers.
func (q *explainer) sent(ctx context.Context, peer *peerInfo, prefixes []netip.Prefix) (map[netip.Prefix]map[netip.Addr]delivery, error) {
	r := &api.ListPathRequest{TableType: api.TableType_ADJ_OUT}
	if peer != nil {
		r.Name = peer.Addr.String()
	}
	for _, p := range prefixes {
		r.Prefixes = append(r.Prefixes, &api.TableLookupPrefix{Prefix: p.String()})
	}
	out := map[netip.Prefix]map[netip.Addr]delivery{}
	s, err := q.client.ListPath(metadata.AppendToOutgoingContext(ctx, erratum.SentKey, "1"), r)
	err = list(s, err, func(x *api.ListPathResponse) {
		peers := map[netip.Addr]delivery{}
		for _, p := range x.Destination.Paths {
			if a, err := netip.ParseAddr(p.NeighborIp); err == nil {
				peers[a] = written
				if p.Filtered {
					peers[a] = unsendable
				}
			}
		}
		if prefix, err := netip.ParsePrefix(x.Destination.Prefix); err == nil {
			out[prefix] = peers
		}
	})
	if err != nil {
		return nil, fmt.Errorf("ListPath: %w", err)
	}
	return out, nil
}

// exportResult records whether a route is advertised to a peer, and why.
type exportResult struct {
	advertised bool
	why        string
}

// advertised groups the peers by whether a prefix was advertised to them, and by the reason. paths holds the prefix's
// Loc-RIB paths, best first. sent determines the result; the policy is evaluated only to find the reason.
func (q *explainer) advertised(targets []peerInfo, paths []*path, sent map[netip.Addr]delivery) (out []model.AdvertisedRoute) {
	exports := make([]func(*peerInfo) exportResult, len(paths))
	for i, p := range paths {
		exports[i] = q.exporter(p)
	}
	groups := map[exportResult][]netip.Addr{}
	for i := range targets {
		t := &targets[i]
		expected := exportResult{why: "the node has no route to the prefix"}
		if len(paths) > 0 && (t.Addr.Is6() == paths[0].prefix.Addr().Is6() || linkLocal(t.Addr)) {
			expected = exports[0](t)
		} else if sent[t.Addr] == notSent {
			continue // the session does not carry the family, or there is nothing to send
		}
		for j := 1; j < len(paths) && sent[t.Addr] == written && !expected.advertised; j++ { // with ADD-PATH, another path may have been sent
			if other := exports[j](t); other.advertised {
				expected = other
			}
		}
		actual := exportResult{sent[t.Addr] == written, expected.why}
		switch {
		case sent[t.Addr] == unsendable:
			actual.why = "the route cannot be sent, because its attributes do not fit an UPDATE of 4,096 bytes"
		case actual.advertised && !expected.advertised:
			actual.why = "the route was sent earlier and has not been withdrawn, although " + expected.why
		case !actual.advertised && expected.advertised:
			actual.why = "the export policy accepts the route, but it has not been sent yet; after a restart the speaker first waits for the peers' End-of-RIB"
		}
		groups[actual] = append(groups[actual], t.Addr)
	}
	for o, peers := range groups {
		out = append(out, model.AdvertisedRoute{Peers: peers, Advertised: o.advertised, Why: o.why})
	}
	slices.SortFunc(out, func(x, y model.AdvertisedRoute) int {
		if x.Advertised != y.Advertised {
			return map[bool]int{true: -1, false: 1}[x.Advertised]
		}
		return cmp.Or(x.Peers[0].Compare(y.Peers[0]), strings.Compare(x.Why, y.Why))
	})
	return out
}

// exporter returns a function that evaluates the export of p to a peer. It runs the policy once for each class of
// peers.
func (q *explainer) exporter(p *path) func(*peerInfo) exportResult {
	from, classes := q.sourcePeer(p), map[string]exportResult{}
	return func(t *peerInfo) exportResult {
		if why := q.exportBlocked(t, p, from); why != "" {
			return exportResult{why: why}
		}
		o, known := classes[t.class]
		if !known {
			o.advertised, o.why, _ = q.evalExport(t, p, from)
			classes[t.class] = o
		}
		return o
	}
}
