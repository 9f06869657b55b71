package check

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// checkPools checks how the pools are routed, and whether new pods get addresses from the same pools.
func (c *checker) checkPools(pools []model.Pool) {
	for i := range pools {
		p := &pools[i]
		if !p.Allows(model.UseWorkload) && !p.Allows(model.UseTunnel) {
			continue
		}
		name, encapsulation := "IPPool "+p.Name, "none"
		if p.VXLANMode != model.EncapNever {
			encapsulation = "VXLAN " + string(p.VXLANMode)
		} else if p.IPIPMode != model.EncapNever {
			encapsulation = "IPIP " + string(p.IPIPMode)
		}
		if encapsulation != "none" {
			c.differ("After the finish, a host's connection from the node's address into IPIP or VXLAN keeps that source, and its replies are not encapsulated.",
				"If programs bind to that address, set net.ipv4.conf.all.rp_filter=2, and let the network pass the pods' source addresses.", name)
		}
		if !slices.Contains(c.Encapsulation, encapsulation) {
			c.Encapsulation = append(c.Encapsulation, encapsulation)
		}
		if c.Calico.NoBGP && p.VXLANMode == model.EncapNever && !p.Disabled {
			c.block("Calico runs without BGP, but Causeway needs BGP for pools without VXLAN.", "Enable BGP in Calico, or use vxlanMode.", name)
		}
		if !p.Disabled && !p.Manual && p.Allows(model.UseWorkload) && !c.calicoAllocatesFrom(p) {
			c.differ("Calico's network configuration excludes these pools or their family. Pods on nodes that join later would get addresses from them.",
				"Set disabled: true or assignmentMode: Manual in them.", name)
		}
	}
	for addr, pods := range c.addresses {
		if !slices.ContainsFunc(pools, func(p model.Pool) bool { return p.CIDR.Contains(addr) }) {
			c.differ("These pods have addresses outside all valid IPPools, so they get neither NAT nor encapsulation.",
				"Restore their pool with disabled: true, or delete the pods.", pods[0].String())
		}
	}
}

// calicoAllocatesFrom reports whether calico-ipam uses the pool for a pod without annotations. By default it assigns only IPv4.
func (c *checker) calicoAllocatesFrom(p *model.Pool) bool {
	if c.cluster.CNI == nil {
		return true
	}
	if c.Calico.UsesPodCIDR() {
		return c.hostLocalAssigns(p.CIDR)
	}
	ipam := c.cluster.CNI.Calico().IPAM
	assigns, named := ipam.AssignIPv4 != "false", ipam.IPv4Pools
	if p.CIDR.Addr().Is6() {
		assigns, named = ipam.AssignIPv6 == "true", ipam.IPv6Pools
	}
	return assigns && (len(named) == 0 || slices.ContainsFunc(named, func(name string) bool {
		cidr, _ := netip.ParsePrefix(name)
		return name == p.Name || cidr == p.CIDR
	}))
}
