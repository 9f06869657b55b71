package egress

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/felix/kernel/external"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/model"
)

// view is what one snapshot means for one IP family. It is computed without I/O, and does not change.
type view struct {
	family    family
	config    model.EgressConfig // defaulted
	self      string
	addr      netip.Addr   // this node's address, or the zero Addr
	endpoints []netip.Addr // this node's addresses at which the tunnel ends

	pools      []netip.Prefix        // of disabled and deleted pools only the blocks
	undecided  []netip.Prefix        // the disabled pools, while their blocks are unknown
	apiService []netip.Addr          // the cluster IPs of the API server
	internal   []netip.Prefix        // destinations that are never steered, beside nodes
	nodes      map[netip.Addr]bool   // all addresses of nodes
	tunnels    map[string]tunnel     // by node; it lacks the nodes that no tunnel can reach
	remotes    map[netip.Addr]string // the nodes, by both addresses at which their tunnels can end

	claims    claims
	addresses map[netip.Addr]address
	holds     []model.EgressHold // sorted
}

// tunnel has the outer addresses of the packets to a node. The zero tunnel leads to this node.
type tunnel struct {
	local, remote netip.Addr
	encrypted     bool // they are the addresses of WireGuard devices
}

// address is an egress address.
type address struct {
	model.EgressAddress
	responders map[netip.Addr]string // the holders, by the source of their replies to probes
	// keepsSources is set if a holder accepts only the addresses of pods. Connections then keep their own ports.
	keepsSources bool
}

var neverSteered = [...][]netip.Prefix{
	ipv4: {netip.MustParsePrefix("169.254.0.0/16"), netip.MustParsePrefix("224.0.0.0/4"), netip.MustParsePrefix("255.255.255.255/32")},
	ipv6: {netip.MustParsePrefix("fe80::/10"), netip.MustParsePrefix("ff00::/8")},
}

// newView needs a snapshot that has the node self.
func newView(snap *model.Snapshot, addresses []model.EgressAddress, self string, f family) *view {
	v := &view{family: f, config: snap.Felix.Egress.Defaulted(), self: self, addr: snap.Node(self).Address(f == ipv6)}
	v.addDestinations(snap)
	v.addNodes(snap)
	v.claims, v.addresses = newClaims(snap, self), map[netip.Addr]address{}
	for _, a := range addresses {
		if familyOf(a.Addr) != f {
			continue
		}
		responders := map[netip.Addr]string{}
		for rank, name := range a.Holders {
			if n := snap.Node(name); n != nil && n.Address(f == ipv6).IsValid() {
				responders[n.Address(f == ipv6)] = name
			}
			if name == self && v.addr.IsValid() {
				v.holds = append(v.holds, model.EgressHold{Addr: a.Addr, Rank: rank})
			}
		}
		v.addresses[a.Addr] = address{a, responders, !acceptAliases(snap, a.Holders)}
	}
	return v
}

func contains(prefixes []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(a) })
}

func (v *view) addDestinations(snap *model.Snapshot) {
	add := func(to *[]netip.Prefix, p netip.Prefix) {
		if familyOf(p.Addr()) == v.family {
			*to = append(*to, p.Masked())
		}
	}
	for i := range snap.Pools {
		// A disabled pool often only exempts outside networks from natOutgoing. It gets no new blocks.
		if p := &snap.Pools[i]; !p.Disabled {
			add(&v.pools, p.CIDR)
		} else if !snap.BlocksKnown || !snap.FelixDefault { // see watch.BlocksNeeded
			add(&v.undecided, p.CIDR)
		}
	}
	enabled := v.pools
	for i := range snap.Blocks {
		if b := snap.Blocks[i].CIDR; !contains(enabled, b.Addr()) {
			add(&v.pools, b)
		}
	}
	v.internal = slices.Concat(v.pools, v.undecided, neverSteered[v.family])
	v.apiService = slices.DeleteFunc(slices.Clone(snap.APIService), func(a netip.Addr) bool { return familyOf(a) != v.family })
	for _, p := range snap.BGP.Services.All() {
		add(&v.internal, p)
	}
	slices.SortFunc(v.internal, dataplane.ComparePrefix)
}

// addNodes chooses the tunnels.
func (v *view) addNodes(snap *model.Snapshot) {
	wg := &snap.Felix.WireGuard
	self := snap.Node(v.self)
	own := self.WireGuard[v.family].Addr
	v.endpoints = slices.DeleteFunc([]netip.Addr{v.addr, own}, func(a netip.Addr) bool { return !a.IsValid() })
	v.nodes, v.tunnels = make(map[netip.Addr]bool, len(snap.Nodes)), make(map[string]tunnel, len(snap.Nodes))
	v.remotes = make(map[netip.Addr]string, len(snap.Nodes))
	for i := range snap.Nodes {
		n := &snap.Nodes[i]
		for _, a := range n.Addresses() {
			if familyOf(a) == v.family {
				v.nodes[a] = true
			}
		}
		plain, encrypted := n.Address(v.family == ipv6), n.WireGuard[v.family].Addr
		v.remotes[plain], v.remotes[encrypted] = n.Name, n.Name
		switch outer, inside := external.Between(wg, self, n, v.family == ipv6); {
		case n.Name == v.self:
			v.tunnels[n.Name] = tunnel{}
		case outer.IsValid():
			v.tunnels[n.Name] = tunnel{outer.Local, outer.Remote, inside}
		}
	}
	delete(v.remotes, netip.Addr{})
}

// isInternal reports whether packets to an address are never steered.
func (v *view) isInternal(a netip.Addr) bool { return v.nodes[a] || contains(v.internal, a) }

// nodeAt returns the node to which a route leads, or "".
func (v *view) nodeAt(r rtnl.Route) string {
	if r.Link == linkLoopOut {
		return v.self
	}
	return v.remotes[r.Outer.Remote]
}

// minMTU is the smallest MTU with which a link has IPv6.
const minMTU = 1280

// tunnelMTU returns the MTU of the links in bytes, or 0 while the uplink's is unknown. It does not exceed the pods' MTU,
// so that the holder reports a reply that is too large, and does so from the egress address.
func tunnelMTU(snap *model.Snapshot, self string, uplink int) int {
	if uplink == 0 {
		return 0
	}
	mtu := dataplane.PodMTU(snap, uplink)
	for _, f := range families {
		if snap.Node(self).Address(f == ipv6).IsValid() {
			mtu = min(mtu, external.MTU(&snap.Felix.WireGuard, uplink, f == ipv6))
		}
	}
	return max(mtu, minMTU)
}
