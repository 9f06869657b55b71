package egress

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
)

// guard returns a routing rule that drops a steered pod's packets to the outside while the nftables table is missing, as
// after `nft flush ruleset`. The table gives each packet from or to the pod a slot. The rule sends a packet without one
// to the routing table of slotGuards, whose default route is a blackhole.
func (p *planner) guard(link string, addr netip.Addr) object {
	r := p.slotRule(slotGuards)
	r.In = link
	r.From = hostPrefix(addr)
	return routingObject{r}
}

// guardRoutes returns the routing table of the guards. Destinations in the cluster stay reachable, and so does the
// gateway address of pods, for proxy ARP.
func (p *planner) guardRoutes() []object {
	out := []object{routingObject{rtnl.NewRoute(slotGuards.table(), p.family.everything(), rtnl.Blackhole)}}
	for _, to := range p.internal {
		if to.Bits() > 0 {
			out = append(out, slotGuards.throw(to))
		}
	}
	return out
}

// guardObjects returns the guard of a pod's address, and the element that marks its packets.
func (p *planner) guardObjects(x *pod, addr netip.Addr) []object {
	if x.HostInterface == "" {
		return nil
	}
	return []object{element(setGuarded, addr.String(), ""), p.guard(x.HostInterface, addr)}
}

// sameGuards reports whether the guards and throw routes of all pods are the same in both views.
func sameGuards(a, b *view) bool {
	return a.config.RulePriority == b.config.RulePriority && slices.Equal(a.pools, b.pools)
}

// checkReversePathByMark sets src_valid_mark if a link has rp_filter. The reverse path check of a packet to a pod looks
// up a packet from that pod, and would match the pod's guard without the mark.
func checkReversePathByMark(cfg *Config) error {
	sys := cfg.Sysctls()
	if sys.Read("net/ipv4/conf/all/src_valid_mark") == "1" {
		return nil
	}
	if links, err := sys.ReversePathLinks(); len(links) == 0 {
		return err
	}
	cfg.Log.Info("setting net.ipv4.conf.all.src_valid_mark=1, because a link has rp_filter; reverse path checks now use the packet mark")
	return sys.SetValidMark("all")
}
