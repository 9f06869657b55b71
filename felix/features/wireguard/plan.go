package wireguard

import (
	"net/netip"
	"slices"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/model"
)

// plan is what one snapshot means for one IP family. It is computed without I/O, and does not change.
type plan struct {
	enabled, required bool
	complete          bool // the blocks of all nodes are known; otherwise nothing may be removed (I4)
	self              string
	addr              netip.Addr // this node's address

	pods     []netip.Prefix // the pools of pods, and the blocks outside them
	shared   []netip.Prefix // those of pods that may contain other machines
	overlaps []string       // the names of the pools in pods that overlap a subnet of nodes
	hosts    []netip.Addr   // addresses of nodes within pods
	subnets  []netip.Prefix // subnets of nodes within a block
	borrowed []netip.Addr   // addresses of this node in the blocks of others
	claims   []claim
	unrouted int // blocks that lie inside a subnet of nodes

	nodes     int // other nodes that have an address or pods of the family
	peers     map[string]peer
	keyless   []string        // those of the nodes that have no usable key in the datastore
	missing   map[string]bool // the owners of claims that have no Node
	unsettled bool            // the peers depend on handshakes or probes, so each poll needs a new plan
}

// claim is a block, or a single address that does not belong to the owner of its block.
type claim struct {
	prefix netip.Prefix
	node   string
}

func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// newPlan needs a snapshot that has the node self.
func newPlan(snap *model.Snapshot, self string, family int, h history) *plan {
	w, v6 := &snap.Felix.WireGuard, family == 1
	p := &plan{required: w.Required, complete: snap.BlocksKnown && !snap.Saved, self: self, addr: snap.Node(self).Address(v6)}
	subnets, pooled := snap.Subnets(), false
	for i := range snap.Pools {
		if pool := &snap.Pools[i]; pool.CIDR.Addr().Is6() == v6 && !pool.Allows(model.UseLoadBalancer) {
			pooled = true
			p.addPool(snap, pool, subnets)
		}
	}
	p.addBlocks(snap, v6, subnets)
	p.enabled = w.Devices[family].Enabled && (pooled || len(p.pods) > 0)
	p.addPeers(snap, family, h)
	return p
}

// addPool adds a pool that has pods, or may have some in blocks that were not read.
func (p *plan) addPool(snap *model.Snapshot, pool *model.Pool, subnets []netip.Prefix) {
	if p.complete && !snap.IsPodPool(pool) {
		return
	}
	p.pods = append(p.pods, pool.CIDR)
	overlaps := slices.ContainsFunc(subnets, pool.CIDR.Overlaps)
	if overlaps && p.complete {
		p.overlaps = append(p.overlaps, pool.Name)
	}
	// The reservations include the addresses of nodes.
	if overlaps || pool.Disabled || slices.ContainsFunc(snap.Reservations, pool.CIDR.Overlaps) {
		p.shared = append(p.shared, pool.CIDR)
	}
}

func (p *plan) inPods(a netip.Addr) bool {
	return slices.ContainsFunc(p.pods, func(q netip.Prefix) bool { return q.Contains(a) })
}

func (p *plan) addBlocks(snap *model.Snapshot, v6 bool, subnets []netip.Prefix) {
	for i := range snap.Blocks {
		b := &snap.Blocks[i]
		if b.CIDR.Addr().Is6() == v6 && (b.Node != "" || len(b.Lent) > 0) && !p.inPods(b.CIDR.Addr()) { // its pool was deleted
			p.pods = append(p.pods, b.CIDR)
			if slices.ContainsFunc(subnets, b.CIDR.Overlaps) {
				p.shared = append(p.shared, b.CIDR)
			}
		}
	}
	if len(p.pods) == 0 {
		return
	}
	p.claims = make([]claim, 0, len(snap.Blocks))
	slices.SortFunc(p.pods, dataplane.ComparePrefix)
	slices.SortFunc(p.shared, dataplane.ComparePrefix)
	subnets = slices.DeleteFunc(subnets, func(s netip.Prefix) bool { return !slices.ContainsFunc(p.pods, s.Overlaps) })
	for i := range snap.Blocks {
		b := &snap.Blocks[i]
		switch {
		case !p.inPods(b.CIDR.Addr()):
			continue
		case model.Inside(b.CIDR, subnets) || slices.Contains(subnets, b.CIDR): // a route would divert the gateway or other hosts of the subnet
			p.unrouted++
		case b.Node != "" && (!b.CIDR.IsSingleIP() || len(b.Lent) == 0):
			p.claims = append(p.claims, claim{b.CIDR, b.Node})
			for _, s := range subnets {
				if b.CIDR.Overlaps(s) {
					p.subnets = append(p.subnets, s)
				}
			}
		}
		for _, l := range b.Lent {
			p.claims = append(p.claims, claim{hostPrefix(l.Addr), l.Node})
			if l.Node == p.self {
				p.borrowed = append(p.borrowed, l.Addr)
			}
		}
	}
}

// allowed returns the key of the peer that may send from each prefix. A peer's node address is among them: it is the
// source of probes. No route leads a node's address into the tunnel.
func (p *plan) allowed() map[netip.Prefix]wgtypes.Key {
	out := make(map[netip.Prefix]wgtypes.Key, len(p.claims)+len(p.peers))
	for _, c := range p.claims {
		if owner, ok := p.peers[c.node]; ok {
			out[c.prefix] = owner.key
		}
	}
	for _, q := range p.peers {
		if !q.standby {
			out[hostPrefix(q.addr)] = q.key
		}
	}
	return out
}

// routes returns the content of the routing table. sending has the peers that are known to accept this node's packets,
// and local the addresses of local pods outside this node's blocks.
func (p *plan) routes(sending map[string]bool, local []netip.Addr) map[routeKey]routeType {
	out := make(map[routeKey]routeType, len(p.claims))
	if !p.enabled {
		return out
	}
	for _, pool := range p.pods {
		if p.required && !slices.Contains(p.shared, pool) {
			// The device drops packets for which it has no peer. The second route applies if the device is missing.
			out[routeKey{pool, metricNormal}], out[routeKey{pool, metricFallback}] = toDevice, unreachable
		}
	}
	for _, c := range p.claims {
		switch {
		case c.node != p.self && (p.required || sending[c.node]):
			out[routeKey{c.prefix, metricNormal}] = toDevice
			if !p.required || slices.ContainsFunc(p.shared, c.prefix.Overlaps) { // no pool's route applies if the device is missing
				out[routeKey{c.prefix, metricFallback}] = unreachable
			}
		case p.required || c.prefix.IsSingleIP(): // a wider route may lead to the device
			out[routeKey{c.prefix, metricNormal}] = throw
		}
	}
	for _, s := range p.subnets {
		out[routeKey{s, metricNormal}] = throw
	}
	for _, a := range slices.Concat(p.hosts, local) {
		if p.inPods(a) {
			out[routeKey{hostPrefix(a), metricNormal}] = throw
		}
	}
	return out
}
