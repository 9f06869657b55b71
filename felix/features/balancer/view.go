package balancer

import (
	"net/netip"

	"github.com/causeway-net/causeway/felix/kernel/external"
	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/model"
)

// view has the parts of a snapshot that one family needs. It does not change.
type view struct {
	family family
	config model.Balancer
	self   string
	addr   netip.Addr   // this node's address, or the zero Addr
	ends   []netip.Addr // this node's addresses at which the tunnel ends
	// requiredLink is the WireGuard device if encryption is required.
	requiredLink string
	mtu          int // of the tunnel, in bytes

	ranges  []netip.Prefix            // the balanced ones
	pods    []netip.Prefix            // the enabled pools of pods
	pools   []netip.Prefix            // the same with the disabled ones
	nodes   map[netip.Addr]bool       // all addresses of all nodes
	peers   map[string]netip.Addr     // the other nodes to which a tunnel is possible
	tunnels map[netip.Addr]rtnl.Outer // by the address of the peer
}

// newView needs a snapshot that has the node.
func newView(snap *model.Snapshot, node string, uplinkMTU int, f family) *view {
	self, wg, v6 := snap.Node(node), &snap.Felix.WireGuard, f == ipv6
	v := &view{family: f, config: snap.BGP.Balancer, self: node, addr: self.Address(v6)}
	v.mtu = max(external.MTU(wg, uplinkMTU, v6), pick(f, 576, model.MinMTUIPv6))
	for _, end := range []netip.Addr{v.addr, self.WireGuard[f].Addr} {
		if end.IsValid() {
			v.ends = append(v.ends, end)
		}
	}
	if wg.Required {
		v.requiredLink = wg.Device(int(f)).Name
	}
	for _, prefix := range v.config.Ranges {
		if v.has(prefix.Addr()) {
			v.ranges = append(v.ranges, prefix)
		}
	}
	for i := range snap.Pools {
		p := &snap.Pools[i]
		if !v.has(p.CIDR.Addr()) || p.Allows(model.UseLoadBalancer) {
			continue
		}
		v.pools = append(v.pools, p.CIDR)
		// The blocks of a disabled pool differ between agents, but all nodes must treat a client alike.
		if !p.Disabled {
			v.pods = append(v.pods, p.CIDR)
		}
	}
	v.addNodes(snap, self)
	return v
}

// has reports whether an address has the view's family.
func (v *view) has(addr netip.Addr) bool { return addr.Is6() == (v.family == ipv6) }

func (v *view) addNodes(snap *model.Snapshot, self *model.Node) {
	v.nodes = map[netip.Addr]bool{}
	v.peers = map[string]netip.Addr{}
	v.tunnels = map[netip.Addr]rtnl.Outer{}
	for i := range snap.Nodes {
		n := &snap.Nodes[i]
		for _, addr := range n.Addresses() {
			if v.has(addr) {
				v.nodes[addr] = true
			}
		}
		addr := n.Address(v.family == ipv6)
		outer, _ := external.Between(&snap.Felix.WireGuard, self, n, v.family == ipv6)
		if addr.IsValid() && addr != v.addr && outer.IsValid() {
			outer.VNI = int(vniOf(addr))
			v.peers[n.Name] = addr
			v.tunnels[addr] = outer
		}
	}
}
