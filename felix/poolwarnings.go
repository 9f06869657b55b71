package felix

import (
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/felix/routing/route"
	"github.com/causeway-net/causeway/internal/fault"
	"github.com/causeway-net/causeway/internal/model"
)

// poolFaults returns the settings of pools and tunnels that cut pods off.
func (d *Dataplane) poolFaults() (out fault.List) {
	snap := d.Snapshot()
	hasRoute := func(p *model.Pool) bool {
		return slices.ContainsFunc(d.remotePrefixes.Get(readRemotePrefixes), p.CIDR.Overlaps)
	}
	out.Add(faultUnrouted, fault.ThisNode, dataplane.Unrouted(snap, d.cfg.Node, hasRoute)...)
	if addr := dataplane.ForeignNATAddress(snap, MayHaveAddress); addr.IsValid() {
		out.Addf(faultNATAddress, "FelixConfiguration", "FelixConfiguration: natOutgoingAddress is %s, but no interface of this node has that address, so pods may get no replies; %s",
			addr, dataplane.RemedyNATAddress)
	}
	if len(d.links.Names()) > 0 { // otherwise the MTU is a guess
		out.Add(faultTunnelMTU, "FelixConfiguration", dataplane.OversizedMTUs(snap, d.links.MTU())...)
	}
	return out
}

// daemonProtocols are the route protocols of BIRD and FRR.
var daemonProtocols = []netlink.RouteProtocol{unix.RTPROT_BIRD, unix.RTPROT_ZEBRA, unix.RTPROT_BGP, unix.RTPROT_OSPF, unix.RTPROT_ISIS}

// readRemotePrefixes returns the destinations of the main table's routes that may lead to other nodes' pods. A default
// route counts only if another routing daemon has installed it, because that daemon may advertise the blocks.
func readRemotePrefixes() (out []netip.Prefix) {
	for _, family := range families {
		// A failed dump leaves the warning in place. felix/routing/route reports a table that cannot be read.
		routes, _ := listRoutes(family, &netlink.Route{Table: unix.RT_TABLE_MAIN}, netlink.RT_FILTER_TABLE)
		for _, r := range routes {
			prefix, err := netip.ParsePrefix(r.Dst.String())
			toLocalPod := r.Protocol == route.DefaultProtocol && r.Gw == nil && r.Via == nil && len(r.MultiPath) == 0
			if err != nil || r.Type != unix.RTN_UNICAST || toLocalPod {
				continue
			}
			if prefix.Bits() > 0 || slices.Contains(daemonProtocols, r.Protocol) {
				out = append(out, prefix)
			}
		}
	}
	return out
}
