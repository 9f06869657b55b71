package wireguard

import (
	"net/netip"
	"slices"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/causeway-net/causeway/felix/dataplane"
	"github.com/causeway-net/causeway/internal/model"
)

// plan is what one snapshot means for one IP family. It is computed without I/O, and does not change.
type plan struct {
	enabled, required bool
	complete          bool // the blocks of all nodes are known; otherwise nothing may be removed (I4)
	self              string
	addr              netip.Addr // this node's address

	pods     []netip.Prefix // the pools of pods, and the blocks outside them
	shared   []netip.Prefix // those of pods that may contain other hosts: they overlap a subnet of nodes, or are disabled and empty
	hosts    []netip.Addr   // addresses of nodes within pods
	peers    map[string]peer
	keyless  []string // other nodes that have an address of the family and no usable key
	claims   []claim
	unrouted int // blocks that lie inside a subnet of nodes
}

// peer is another node with a key.
type peer struct {
	key  wgtypes.Key
	addr netip.Addr
}

// claim is a block, or a single address that does not belong to the owner of its block.
type claim struct {
	prefix netip.Prefix
	node   string
}

func hostPrefix(a netip.Addr) netip.Prefix { return netip.PrefixFrom(a, a.BitLen()) }

// newPlan needs a snapshot that has the node self. configured returns the key of the peer that has a node's address now.
func newPlan(snap *model.Snapshot, self string, family int, configured func(netip.Addr) wgtypes.Key) *plan {
	w, v6 := &snap.Felix.WireGuard, family == 1
	p := &plan{required: w.Required, complete: snap.BlocksKnown && !snap.Saved, self: self, addr: snap.Node(self).Address(v6)}
	for i := range snap.Pools {
		if pool := &snap.Pools[i]; pool.CIDR.Addr().Is6() == v6 && !pool.Allows(model.UseLoadBalancer) {
			p.pods = append(p.pods, pool.CIDR)
		}
	}
	p.addBlocks(snap, v6)
	p.addPeers(snap, family, configured)
	p.enabled = w.Devices[family].Enabled && len(p.pods) > 0
	return p
}

func (p *plan) inPods(a netip.Addr) bool {
	return slices.ContainsFunc(p.pods, func(q netip.Prefix) bool { return q.Contains(a) })
}

func (p *plan) addBlocks(snap *model.Snapshot, v6 bool) {
	p.claims = make([]claim, 0, len(snap.Blocks))
	for i := range snap.Blocks {
		b := &snap.Blocks[i]
		if b.CIDR.Addr().Is6() == v6 && (b.Node != "" || len(b.Lent) > 0) && !p.inPods(b.CIDR.Addr()) { // its pool was deleted
			p.pods = append(p.pods, b.CIDR)
		}
	}
	slices.SortFunc(p.pods, dataplane.ComparePrefix)
	subnets := slices.DeleteFunc(snap.Subnets(), func(s netip.Prefix) bool { return !slices.ContainsFunc(p.pods, s.Overlaps) })
	p.shared = slices.DeleteFunc(slices.Clone(p.pods), func(q netip.Prefix) bool { return !slices.ContainsFunc(subnets, q.Overlaps) && !unused(snap, q) })
	for i := range snap.Blocks {
		b := &snap.Blocks[i]
		switch {
		case !p.inPods(b.CIDR.Addr()):
			continue
		case model.Inside(b.CIDR, subnets): // a route would divert the gateway or other hosts of the subnet
			p.unrouted++
		case b.Node != "" && (!b.CIDR.IsSingleIP() || len(b.Lent) == 0):
			p.claims = append(p.claims, claim{b.CIDR, b.Node})
		}
		for _, l := range b.Lent {
			p.claims = append(p.claims, claim{hostPrefix(l.Addr), l.Node})
		}
	}
}

// unused reports whether a prefix is a disabled pool without blocks. Such a pool exempts other hosts from natOutgoing.
func unused(snap *model.Snapshot, cidr netip.Prefix) bool {
	return slices.ContainsFunc(snap.Pools, func(p model.Pool) bool { return p.CIDR == cidr && p.Disabled }) &&
		!slices.ContainsFunc(snap.Blocks, func(b model.Block) bool { return cidr.Overlaps(b.CIDR) })
}

// addPeers decides which nodes are peers. If several nodes publish one key, the node that is configured with it keeps
// it, so that copying a key cannot end the encryption to its owner. Of several nodes with one address the first counts.
func (p *plan) addPeers(snap *model.Snapshot, family int, configured func(netip.Addr) wgtypes.Key) {
	owners := make(map[string]int, len(snap.Nodes))
	for i := range snap.Nodes {
		owners[snap.Nodes[i].WireGuard[family].Key]++
	}
	p.peers = make(map[string]peer, len(snap.Nodes))
	taken := make(map[netip.Addr]bool, len(snap.Nodes))
	taken[p.addr] = true
	for i := range snap.Nodes {
		n := &snap.Nodes[i]
		addr, text := n.Address(family == 1), n.WireGuard[family].Key
		if p.inPods(addr) {
			p.hosts = append(p.hosts, addr)
		}
		if n.Name == p.self || !addr.IsValid() {
			continue
		}
		key, err := wgtypes.ParseKey(text)
		if err != nil || taken[addr] || owners[text] > 1 && configured(addr) != key {
			p.keyless = append(p.keyless, n.Name)
			continue
		}
		p.peers[n.Name], taken[addr] = peer{key, addr}, true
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
		out[hostPrefix(q.addr)] = q.key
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
		case p.required || c.prefix.IsSingleIP(): // a wider route may lead to the device
			out[routeKey{c.prefix, metricNormal}] = throw
		}
	}
	for _, a := range slices.Concat(p.hosts, local) {
		if p.inPods(a) {
			out[routeKey{hostPrefix(a), metricNormal}] = throw
		}
	}
	return out
}
