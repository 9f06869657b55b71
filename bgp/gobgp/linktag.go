package gobgp

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"reflect"
	"slices"
	"strings"

	api "github.com/osrg/gobgp/v3/api"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// An export rule's `interface` cannot be a condition on the next hop. On export GoBGP v3.37.0 replaces the next hop
// "::" of a link-local peer by the address of the outgoing session (NextHopCondition.Evaluate). It also evaluates the
// previous best path with the next hop of the new one, and then misses the withdrawal (server.go, filterpath).
//
// So each learned route is tagged with its link on import, and export rules match the tag. Routes are tagged only
// while an export rule names an interface.

// linkTagPrefix is the prefix of the large communities that identify links.
const linkTagPrefix = markAS + ":9:"

// linkTag identifies the routes that are reached through one link. It covers several links if link-local peers on them
// have the same address, because GoBGP's neighbor sets cannot distinguish those peers.
type linkTag struct {
	links              []string
	nets               []string // subnets of the next hops that are reached through the link
	external, internal []string // link-local eBGP and iBGP peers on the link
}

func (t *linkTag) community() string {
	h := fnv.New32a()
	h.Write([]byte(strings.Join(t.links, "/")))
	return fmt.Sprint(linkTagPrefix, h.Sum32())
}

// linkTagsOf returns the tags in a fixed order, or nil if no export rule names an interface. peerLinks maps each
// link-local peer address to its interfaces.
func linkTagsOf(s *bgp.Speaker, peerLinks map[string][]string) (out []*linkTag) {
	if !slices.ContainsFunc(s.Filters, func(f model.BGPFilter) bool {
		return slices.ContainsFunc(slices.Concat(f.ExportV4, f.ExportV6), func(r model.FilterRule) bool { return r.Interface != "" })
	}) {
		return nil
	}
	tags := map[string]*linkTag{}
	tag := func(links ...string) *linkTag {
		key := strings.Join(links, "/")
		if tags[key] == nil {
			tags[key] = &linkTag{links: links}
		}
		return tags[key]
	}
	for _, link := range s.Links {
		t := tag(link.Name)
		for _, n := range s.PrefixesVia(link.Name) {
			t.nets = append(t.nets, n.String())
		}
	}
	for _, p := range s.Peers {
		if p.Addr.Zone() == "" {
			continue
		}
		if t := tag(peerLinks[host(p.Addr)]...); p.IBGP() {
			t.internal = append(t.internal, host(p.Addr))
		} else {
			t.external = append(t.external, host(p.Addr))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(tags)) {
		out = append(out, tags[key])
	}
	return out
}

// matchingTags returns the tag communities that match an export rule's interface. If a tag covers several links, a
// Reject rule must match one of them and an Accept rule all of them.
func matchingTags(tags []*linkTag, r model.FilterRule) (out []string) {
	if bgp.MatchLink(r.Interface, bgp.PodLink) {
		out = append(out, bgp.PodLinkMark)
	}
	for _, t := range tags {
		n := 0
		for _, link := range t.links {
			if bgp.MatchLink(r.Interface, link) {
				n++
			}
		}
		if n == len(t.links) || n > 0 && !r.Accept {
			out = append(out, t.community())
		}
	}
	return out
}

// linkPolicy returns the policy that tags each received route with its link. It runs before the import policy, and
// selects the same link as appendNextHops.
func linkPolicy(generation int, tags []*linkTag) ([]*api.DefinedSet, *api.Policy) {
	w := &policyBuilder{name: importName(generation) + "-links"}
	peers := func(list []string) string { return w.set(api.DefinedType_NEIGHBOR, append([]string{nobody}, list...)) }
	add := func(t *linkTag) *api.Actions {
		return &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_ADD, Communities: []string{t.community()}}}
	}
	var external []string
	for _, t := range tags {
		external = append(external, t.external...)
	}
	if len(tags) > 0 {
		// A neighbor condition never matches an own route, which must keep bgp.PodLinkMark.
		w.addStatement("received", &api.Conditions{NeighborSet: matchNone(peers(nil)), LargeCommunitySet: matchAny(w.large("^" + linkTagPrefix))}, removeLinkTags())
	}
	for _, t := range tags {
		if len(t.nets) > 0 {
			w.addStatement("subnet", &api.Conditions{NeighborSet: matchNone(peers(external)), NextHopInList: t.nets}, add(t))
		}
	}
	for _, t := range tags {
		if len(t.internal) > 0 {
			onLink := &api.Conditions{NeighborSet: matchAny(peers(t.internal)), NextHopInList: []string{unspecifiedHop, linkLocalHops}}
			w.addStatement("default-route", onLink, removeLinkTags()) // undo a match of ::/0, which contains these next hops
			w.addStatement("internal", onLink, add(t))
		}
		if len(t.external) > 0 {
			w.addStatement("external", &api.Conditions{NeighborSet: matchAny(peers(t.external))}, add(t))
		}
	}
	return w.sets, &api.Policy{Name: w.name, Statements: w.out}
}

func removeLinkTags() *api.Actions {
	return &api.Actions{LargeCommunity: &api.CommunityAction{Type: api.CommunityAction_REMOVE, Communities: []string{"^" + linkTagPrefix}}}
}

// retag does an inbound soft reset of the peers whose routes may get different link tags.
func (l *life) retag(ctx context.Context, old, now []*linkTag) error {
	if reflect.DeepEqual(old, now) {
		return nil
	}
	subnets := func(tags []*linkTag) map[string][]string {
		out := map[string][]string{}
		for _, t := range tags {
			if len(t.nets) > 0 {
				out[t.community()] = t.nets
			}
		}
		return out
	}
	all := !sameLists(subnets(old), subnets(now))
	var errs []error
	for _, a := range sortedAddrs(l.peers) {
		if all || a.Zone() != "" {
			errs = append(errs, l.softReset(ctx, a, api.ResetPeerRequest_IN))
		}
	}
	return errors.Join(errs...)
}
