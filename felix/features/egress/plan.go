package egress

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
)

// planner turns the input into the objects of one family. It does no I/O.
type planner struct {
	*view
	dialect
	slots slots
	lacks lacks
}

// held returns the addresses for which this node translates.
func (p *planner) held() (out []netip.Addr) {
	for _, h := range p.holds {
		if p.lacks.zones == nil && p.slots.get(h.Addr) != 0 {
			out = append(out, h.Addr)
		}
	}
	return out
}

// base returns the objects that depend on the snapshot alone.
func (p *planner) base(mtu int) []object {
	held := p.held()
	out := append(p.fixedChains(p.view, mtu, len(p.holds) > 0 && p.lacks.dup == nil), activeTable, p.natChain(p.view, held, p.slots.of))
	out = append(append(out, p.guardRoutes()...), nftObject{owned.RecentSet(setRouteChecks, p.Replace("$addr"))})
	for name, typ := range setTypes {
		out = append(out, nftObject{owned.Set(name, p.Replace(typ))})
	}
	for a := range p.nodes {
		out = append(out, element(setNodes, a.String(), ""))
	}
	for _, a := range held {
		c := p.holdChain(p.slots.of[a], a, p.addr)
		out = append(out, c, element(mapInbound, a.String(), "goto "+c.Name), element(setHeld, a.String(), ""))
	}
	if len(held) > 0 {
		out = append(append(out, p.slotObjects(slotReturn, returnMAC)...), p.aliasRule(), p.inputChain(held))
	}
	if len(held) > 0 || len(p.claims.own.Confirmed()) > 0 {
		out = slices.Concat(out, p.slotObjects(slotDiscard, discardMAC), p.routeTo(p.self, slotDiscard, p.family.everything()))
	}
	return out
}

// slotObjects returns the routing rule and the neighbour entries of a slot.
func (p *planner) slotObjects(s slot, mac string) []object {
	out := []object{routingObject{p.slotRule(s)}}
	for _, link := range []string{linkTunnel, linkLoopOut} {
		out = append(out, routingObject{rtnl.Neighbour{Link: link, Addr: s.gateway(p.family), MAC: mac}})
	}
	return out
}

// routeTo returns the route of a prefix to a node, or nothing if no tunnel can reach the node.
func (p *planner) routeTo(node string, s slot, to netip.Prefix) []object {
	t, ok := p.tunnels[node]
	if !ok {
		return nil
	}
	r := rtnl.NewRoute(s.table(), to, rtnl.Unicast)
	r.Link = linkLoopOut
	r.Gateway = s.gateway(p.family)
	if node != p.self {
		r.Link = linkTunnel
		r.Outer = rtnl.Outer{Local: t.local, Remote: t.remote, VNI: p.config.VNI}
	}
	return []object{routingObject{r}}
}

// pod returns the objects of a local pod: two elements and a guard for a steered pod, beside the chains that it shares.
func (p *planner) pod(x *pod) (out []object) {
	if x.known && len(x.rules) == 0 && x.HostInterface != "" {
		out = []object{element(setOpen, strconv.Quote(x.HostInterface), "")}
	}
	i := slices.IndexFunc(x.Addresses, func(a netip.Addr) bool { return familyOf(a) == p.family })
	if i < 0 {
		return out
	}
	addr, rules, verdict := x.Addresses[i], rulesOf(x.rules, p.family), "accept"
	switch {
	case !x.known && x.restored: // the previous agent's element stays; without one the pod is unknown, too
		return slices.Concat(p.guardObjects(x, addr), p.throws(addr, nil))
	case !x.known:
		verdict = "goto unknown-pod"
	case len(rules) > 0:
		out = p.selectionChains(rules)
		verdict = "jump " + nftPart(out[0]).Name // a flushed chain returns, and the pod is then unknown
	}
	if verdict != "accept" {
		out = append(out, p.guardObjects(x, addr)...)
	}
	return append(append(out, p.throws(addr, rules)...), element(mapPods, addr.String(), verdict))
}

// throws returns the throw routes for a local pod's address outside the pools, which reverse path checks look up in the
// table of the guards and in those of the pod's slots.
func (p *planner) throws(addr netip.Addr, rules []model.EgressRule) []object {
	if contains(p.pools, addr) {
		return nil
	}
	out := []object{slotGuards.throw(hostPrefix(addr))}
	for _, r := range rules {
		out = append(out, p.slots.of[r.Via].throw(hostPrefix(addr)))
	}
	return out
}

// selectionChains returns the chain of a pod's rules, followed by the chains to which it leads.
func (p *planner) selectionChains(rules []model.EgressRule) []object {
	var targets []object
	lines := []string{"jump internal"}
	for _, r := range rules {
		verdict := "goto drop-blocked"
		switch {
		case r.Blocked != "":
		case !r.Via.IsValid():
			verdict = "accept"
		case familyOf(r.Via) == p.family && p.slots.get(r.Via) != 0:
			c := p.viaChain(p.slots.of[r.Via], r.Via)
			targets, verdict = append(targets, c), "goto "+c.Name
		}
		lines = append(lines, when(r.To.Bits() == 0, "jump "+chainExempt), within("daddr", r.To)+verdict)
	}
	return append([]object{p.sharedChain("pod", append(lines, "accept"))}, targets...)
}

// clientChains returns the chain that admits a client to its addresses, followed by the chains to which it leads.
func (p *planner) clientChains(c *model.EgressClient) []object {
	var targets []object
	var lines []string
	for _, a := range c.Addresses {
		if familyOf(a) == p.family && p.lacks.zones == nil && p.slots.get(a) != 0 {
			request := p.requestChain(p.slots.of[a], a, p.addr)
			targets, lines = append(targets, request), append(lines, fmt.Sprintf("ether daddr %s goto %s", requestMAC(a), request.Name))
		}
	}
	return append([]object{p.sharedChain("client", append(lines, "goto drop-not-client"))}, targets...)
}

// client returns the objects of a client with one address: an element and a route, beside the chains that it shares.
func (p *planner) client(source netip.Prefix, c *model.EgressClient) []object {
	out := p.clientChains(c)
	out = append(out, element(mapClients, source.Addr().String(), "goto "+nftPart(out[0]).Name))
	return append(out, p.routeTo(c.Node, slotReturn, source)...)
}

// clientRanges returns the objects of the clients that are ranges. sources has the longest first.
func (p *planner) clientRanges(sources []netip.Prefix, clients map[netip.Prefix]*model.EgressClient) (out []object) {
	var lines []string
	for _, source := range sources {
		chains := p.clientChains(clients[source])
		lines = append(lines, within("saddr", source)+"goto "+nftPart(chains[0]).Name)
		out = slices.Concat(out, chains, p.routeTo(clients[source].Node, slotReturn, source))
	}
	return append(out, p.chain(chainRanges, "", append(lines, "goto drop-not-client")...))
}

// steering returns the objects that lead the packets for an address to the holder via. Without a route the rules drop them.
func (p *planner) steering(a netip.Addr, via string) []object {
	s := p.slots.of[a]
	out := append(p.slotObjects(s, requestMAC(a)), p.routeTo(via, s, p.family.everything())...)
	// With src_valid_mark, the reverse path check of a pod's packet looks up its source in this table.
	for _, pool := range p.pools {
		if pool.Bits() > 0 {
			out = append(out, s.throw(pool))
		}
	}
	return out
}

// relay returns the objects that pass the packets for a held address without a connection to another holder.
func (p *planner) relay(a netip.Addr, to string) []object {
	out := p.routeTo(to, slotReturn, hostPrefix(a))
	if len(out) == 0 {
		return nil
	}
	return append(out, element(setRelayed, a.String(), ""))
}

// sameTunnels reports whether the routes to all nodes are the same in both views.
func sameTunnels(a, b *view) bool {
	return a.config.VNI == b.config.VNI && maps.Equal(a.tunnels, b.tunnels)
}
