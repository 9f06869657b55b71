package policies

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/model"
)

// Sets have pools from firstPoolSeed on. Consecutive seeds share them, because other tunnels restart Felix.
const (
	firstPoolSeed = 1000
	seedsPerPools = 5
)

func hasPools(seed uint64) bool { return seed >= firstPoolSeed }

// addPools adds IPPools, the settings of tunnels and NAT, and the addresses that calico-node writes to the Nodes.
func (s *Set) addPools() {
	g := newRandom(s.Seed/seedsPerPools, streamPools)
	pools := g.pools(false)
	pools6 := g.pools(true)
	nodes := map[any]place{Node: nodeAddresses[0], otherHosts[0].name: otherHosts[0]}
	for _, o := range s.Objects {
		metadata := o["metadata"].(fields)
		switch o["kind"] {
		case "FelixConfiguration":
			g.natSettings(o["spec"].(fields), pools6)
		case "Node":
			metadata["annotations"] = nodeAnnotations(nodes[metadata["name"]].addr)
		}
	}
	s.Objects = append(s.Objects, pools...)
	s.Objects = append(s.Objects, pools6...)
}

func nodeAnnotations(addr netip.Addr) fields {
	tunnel := netip.AddrFrom4([4]byte{10, 1, 0, 200 + addr.As4()[3]})
	return fields{
		"projectcalico.org/IPv4Address":         netip.PrefixFrom(addr, 24),
		"projectcalico.org/IPv6Address":         netip.PrefixFrom(inFamily(addr, true), 120),
		"projectcalico.org/IPv4VXLANTunnelAddr": tunnel,
		"projectcalico.org/IPv6VXLANTunnelAddr": inFamily(tunnel, true),
	}
}

// pools returns the pools of one family. The local pods are always in one, so no packet to them is translated.
func (g random) pools(v6 bool) []fields {
	networks := []string{"10.1.0.0"}
	if g.percent(80) {
		networks = append(networks, "10.1.1.0") // the remote pods
	}
	if g.percent(40) {
		networks = append(networks, "198.51.100.0") // the host x0
	}
	var out []fields
	for _, network := range networks {
		addr := inFamily(netip.MustParseAddr(network), v6)
		spec := fields{"cidr": netip.PrefixFrom(addr, addr.BitLen()-8)}
		name := fmt.Sprintf("pool%d-%d", addr.BitLen(), len(out))
		out = append(out, object(calicoAPI, "IPPool", "", name, nil, spec))
		if network == "198.51.100.0" && g.percent(60) {
			spec["allowedUses"] = []string{"LoadBalancer"}
			continue
		}
		g.maybe(65, spec, "natOutgoing", true)
		g.maybe(15, spec, "disabled", true)
		switch mode := pick(g, "Always", "CrossSubnet"); {
		case g.percent(40):
			spec["vxlanMode"] = mode
		case g.percent(50) && !v6:
			spec["ipipMode"] = mode
		}
	}
	return out
}

func (g random) natSettings(spec fields, pools6 []fields) {
	g.maybe(50, spec, "natOutgoingExclusions", "IPPoolsAndHostIPs")
	g.maybe(50, spec, "externalNodesList", pick(g, []string{"203.0.113.0/24"}, []string{"10.40.1.12/32", "192.0.2.200/32"})) // Calico refuses IPv6
	g.maybe(20, spec, "iptablesNATOutgoingInterfaceFilter", pick(g, "eth0", "eth1", "eth+"))
	g.maybe(25, spec, "natPortRange", "40000:50000")
	g.maybe(40, spec, "allowIPIPPacketsFromWorkloads", true)
	g.maybe(40, spec, "allowVXLANPacketsFromWorkloads", true)
	if g.percent(20) {
		spec["natOutgoingAddress"] = nodeAddresses[3].addr
		// Felix would write the IPv4 address into its IPv6 rules too.
		for _, pool := range pools6 {
			delete(pool["spec"].(fields), "natOutgoing")
		}
	}
}

// withTunnels makes some first packets IPIP or VXLAN. All packets to a VXLAN port get the cluster's VNI.
func (g random) withTunnels(p Probe) Probe {
	if p.state == opening && !p.FirstDst.IsValid() && g.percent(15) {
		p.ICMPType, p.ICMPCode = 0, 0
		p.Protocol, p.SrcPort, p.DstPort = unix.IPPROTO_UDP, pick[uint16](g, 4000, 4001), pick[uint16](g, 4789, 4789, 4790)
		if p.Src.Is4() && g.percent(50) {
			p.Protocol, p.SrcPort, p.DstPort = unix.IPPROTO_IPIP, 0, 0
		}
	}
	if p.Protocol == unix.IPPROTO_UDP && (p.DstPort == 4789 || p.DstPort == 4790) {
		p.VNI = model.DefaultVXLANVNI
	}
	return p
}
