package egressresolver

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/match/selector"
	"github.com/causeway-net/causeway/internal/model"
)

// AnnotationClients lists the clients of an EgressGateway in a directory datastore, as CIDRs separated by commas.
const AnnotationClients = "causeway-net.github.io/clients"

// planRange evaluates a range. It has only the routes of the range's family.
func (r *Resolver) planRange(x Range) plan {
	f := family(x.Source.Addr())
	if x.Policy != "" {
		p := r.planPolicy(x.Gateway.Namespace, x.Policy)
		p.routes = slices.DeleteFunc(p.routes, func(route route) bool { return family(route.to.Addr()) != f })
		return p
	}
	i := slices.IndexFunc(r.config.Gateways, func(g Gateway) bool { return g.Key == x.Gateway })
	return r.planRules(AnnotationClients, []Rule{{To: Everywhere[f : f+1], Gateways: selector.All()}}, func(Rule) ([]*Gateway, string) {
		return []*Gateway{&r.config.Gateways[i]}, ""
	})
}

// updateRanges adds the ranges and the changed clients of a directory datastore to u. While the directory is incomplete
// it adds nothing, because a missing file could turn into a blocked or a wrongly steered range (I4).
func (r *Resolver) updateRanges(u *model.EgressUpdate) {
	if r.Enabled() && r.config.GatewaysRead.Pending {
		return
	}
	ranges := slices.SortedFunc(slices.Values(r.config.Ranges), func(a, b Range) int {
		return cmp.Or(cmp.Compare(b.Source.Bits(), a.Source.Bits()), a.Source.Addr().Compare(b.Source.Addr()))
	})
	u.Ranges = nil
	held := make([][]netip.Addr, len(ranges))
	for i, x := range ranges {
		p := r.planRange(x)
		u.Ranges, held[i] = append(u.Ranges, model.EgressRange{Source: x.Source, Rules: p.rules(x.Source.String())}), p.held[family(x.Source.Addr())]
	}
	clients := map[netip.Prefix]*model.EgressClient{}
	if r.NeedsRemotePods() {
		for i := range r.config.Blocks {
			r.blockClients(clients, &r.config.Blocks[i], ranges, held)
		}
	}
	for source := range r.published.Clients {
		put(&u.Clients, r.published.Clients, source, clients[source])
	}
	for source, c := range clients {
		put(&u.Clients, r.published.Clients, source, c)
	}
}

// blockClients adds the clients within one block. ranges is sorted with the longest prefix first, and held has the
// permitted addresses of each.
func (r *Resolver) blockClients(clients map[netip.Prefix]*model.EgressClient, b *model.Block, ranges []Range, held [][]netip.Addr) {
	var added []netip.Prefix
	add := func(source netip.Prefix, node string) {
		c := &model.EgressClient{Node: node}
		if i := slices.IndexFunc(ranges, func(x Range) bool { return covers(x.Source, source) }); i >= 0 && node != r.node && node != "" {
			c.Addresses = held[i]
		}
		// An entry without addresses is needed only to exclude a part of a wider one.
		if len(c.Addresses) > 0 || slices.ContainsFunc(added, func(wider netip.Prefix) bool { return covers(wider, source) }) {
			clients[source], added = c, append(added, source)
		}
	}
	add(b.CIDR, b.Node)
	for _, x := range slices.Backward(ranges) {
		if covers(b.CIDR, x.Source) {
			add(x.Source, b.Node)
		}
	}
	for _, l := range b.Lent {
		add(netip.PrefixFrom(l.Addr, l.Addr.BitLen()), l.Node)
	}
}

func covers(outer, inner netip.Prefix) bool {
	return outer.Bits() <= inner.Bits() && outer.Contains(inner.Addr())
}
