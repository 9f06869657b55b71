package installation

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/datastore/watch"
)

const poolsField = networkField + ".ipPools"

// pools converts the IP pools, with the defaults of the operator (pkg/controller/ippool/defaults.go).
func (c *converter) pools() {
	pools := c.spec.CalicoNetwork.IPPools
	if pools == nil {
		c.defaultPool()
		if c.hostLocal {
			c.report(".spec.cni.ipam.type", "is HostLocal, but the default pool does not use podCIDRs; list the pools in %s", poolsField)
		}
		return
	}
	// The controller must not create its own pools if it starts before these exist.
	c.set("controller.defaultPools.ipv4.cidr", "none", "ipv4-pool")
	c.set("controller.defaultPools.ipv6.cidr", "none", "ipv6-pool")
	const maxPools = 25 // of the operator's CRD
	if len(pools) > maxPools {
		c.invalid(poolsField, "has %d pools; at most %d are allowed", len(pools), maxPools)
		return
	}
	isIPv6 := func(i int) bool { return strings.Contains(pools[i].CIDR, ":") }
	onePerFamily := len(pools) == 1 || len(pools) == 2 && isIPv6(0) != isIPv6(1)
	cidrs, names := make([]netip.Prefix, len(pools)), map[string]bool{}
	for i, p := range pools {
		field := fmt.Sprintf("%s[%d]", poolsField, i)
		cidr, err := netip.ParsePrefix(p.CIDR)
		if err != nil {
			c.invalid(field+".cidr", "is %q; must be a network such as 10.244.0.0/16", p.CIDR)
			continue
		}
		cidrs[i] = cidr.Masked()
		for j, other := range cidrs[:i] {
			if other.Overlaps(cidr) {
				c.invalid(field+".cidr", "is %s, which overlaps ipPools[%d]; pools must not overlap", cidr, j)
			}
		}
		p.Name = cmp.Or(p.Name, poolName(cidrs[i], onePerFamily))
		if names[p.Name] {
			c.invalid(field+".name", "is %q, as is that of an earlier pool; names must differ", p.Name)
		}
		names[p.Name] = true
		c.pool(field, &p, cidrs[i])
	}
}

func poolName(cidr netip.Prefix, onePerFamily bool) string {
	switch {
	case !onePerFamily:
		return fmt.Sprintf("%s-%d", strings.ReplaceAll(cidr.Addr().StringExpanded(), ":", "."), cidr.Bits())
	case cidr.Addr().Is4():
		return "default-ipv4-ippool"
	}
	return "default-ipv6-ippool"
}

// encapsulations are the ipipMode and vxlanMode of each encapsulation.
var encapsulations = map[string][2]v3.EncapMode{
	"None": {"Never", "Never"}, "IPIP": {"Always", "Never"}, "IPIPCrossSubnet": {"CrossSubnet", "Never"},
	"VXLAN": {"Never", "Always"}, "VXLANCrossSubnet": {"Never", "CrossSubnet"},
}

// poolFields maps the fields of an IPPool to those that have other names in an Installation.
var poolFields = strings.NewReplacer(".spec.ipipMode", ".encapsulation", ".spec.vxlanMode", ".encapsulation", ".spec", "", ".metadata", "")

func (c *converter) pool(field string, p *pool, cidr netip.Prefix) {
	encapsulation, blockSize := "None", int32(122)
	if cidr.Addr().Is4() {
		blockSize = 26
		if c.calicoCNI {
			encapsulation = "IPIP"
		}
	}
	encapsulation = c.enum(field+".encapsulation", p.Encapsulation, encapsulation, "IPIP", "IPIPCrossSubnet", "VXLAN", "VXLANCrossSubnet", "None")
	out := &v3.IPPool{TypeMeta: typeMeta(v3.KindIPPool), Name: p.Name, Spec: v3.IPPoolSpec{
		CIDR: cidr.String(), IPIPMode: encapsulations[encapsulation][0], VXLANMode: encapsulations[encapsulation][1],
		NATOutgoing: c.enabled(field+".natOutgoing", p.NATOutgoing, cidr.Addr().Is4()),
		BlockSize:   int(cmp.Or(p.BlockSize, blockSize)), NodeSelector: cmp.Or(p.NodeSelector, "all()"),
		Disabled: p.DisableNewAllocations, DisableBGPExport: p.DisableBGPExport, AssignmentMode: v3.AssignmentMode(p.AssignmentMode),
	}}
	for _, use := range p.AllowedUses {
		out.Spec.AllowedUses = append(out.Spec.AllowedUses, v3.IPPoolAllowedUse(use))
	}
	for _, problem := range watch.Check(out, watch.Options{}).Problems {
		problem.Object, problem.Field = c.key, field+poolFields.Replace(problem.Field)
		c.problems = append(c.problems, problem)
	}
	c.out.Objects = append(c.out.Objects, out)
	c.ipv6 = c.ipv6 || cidr.Addr().Is6()
	if len(p.AllowedUses) != 1 || p.AllowedUses[0] != "LoadBalancer" {
		c.use(encapsulation)
		if c.hostLocal {
			out.Annotations = map[string]string{watch.AnnotationUsePodCIDR: "true"}
		}
	}
}

// use records the encapsulation of a pool for pods.
func (c *converter) use(encapsulation string) {
	vxlan := strings.HasPrefix(encapsulation, "VXLAN")
	c.vxlan, c.needsBGP, c.encapsulated = c.vxlan || vxlan, c.needsBGP || !vxlan, c.encapsulated || encapsulation != "None"
}

// defaultPool converts an Installation without ipPools. The operator then creates a pool only if the cluster has
// none, from kubeadm's pod subnet. Causeway's controller does the same, but without encapsulation by default.
func (c *converter) defaultPool() {
	switch {
	case !c.calicoCNI:
	case c.spec.KubernetesProvider == "EKS":
		c.set("controller.defaultPools.ipv4.cidr", "172.16.0.0/16", "ipv4-pool")
		c.set("controller.defaultPools.ipv4.vxlanMode", "Always", "ipv4-pool-vxlan")
		c.use("VXLAN")
	default:
		c.set("controller.defaultPools.ipv4.ipipMode", "Always", "ipv4-pool-ipip")
		c.use("IPIP")
		c.report(poolsField, "is not set; a cluster without IPPools gets one from kubeadm's pod subnet. Without kubeadm the operator uses 192.168.0.0/16: set --ipv4-pool for that")
	}
}
