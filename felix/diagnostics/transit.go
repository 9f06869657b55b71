package diagnostics

import (
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/diagnostics/firewall"
	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/policy/trace"
)

// transitProbes returns a probe for each IP family with a Service range. It is a client's connection that kube-proxy
// forwards to a pod of another node. Such packets use no pod's link, and also reach a node without pods.
func transitProbes(v features.View) (out []firewall.Probe) {
	if v.Snapshot == nil {
		return nil
	}
	ranges := v.BGP.Services.All()
	if len(ranges) == 0 || usesIPVS() { // IPVS does not use the hook forward
		return nil
	}
	for family := range 2 {
		v.Family = family
		at := slices.IndexFunc(ranges, func(p netip.Prefix) bool { return v.Has(p.Addr()) })
		pod := v.PodAddress(false)
		if at < 0 || !pod.IsValid() {
			continue
		}
		packet := trace.Packet{Src: v.Anywhere(), Dst: pod, FirstDst: ranges[at].Addr(), In: v.Uplink, Out: linkTo(pod)}
		const traffic = "connections to Services that this node forwards to other nodes; accept packets from and to the CIDRs of the IPPools"
		out = append(out, firewall.Probe{Packet: packet, What: traffic, Proxied: true})
	}
	return out
}

// linkTo returns the name of the link of the route to an address, or "*" if it is unknown.
func linkTo(addr netip.Addr) string {
	routes, err := netlink.RouteGet(addr.AsSlice())
	if err != nil || len(routes) == 0 {
		return "*"
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return "*"
	}
	return link.Attrs().Name
}

// usesIPVS reports whether kube-proxy runs in IPVS mode.
func usesIPVS() bool {
	_, err := net.InterfaceByName("kube-ipvs0")
	return err == nil
}
