package metallb

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
)

const (
	// annotationAddressPool joins several IPPools under the name that a Service's pool annotation has.
	annotationAddressPool = "causeway-net.github.io/address-pool"
	// minReservedBits limits an IPReservation to 8,192 addresses for each CIDR.
	minReservedBits = 12
)

// pool is an IPAddressPool. Each CIDR becomes an IPPool.
type pool struct {
	*Object
	spec           *poolSpec
	cidrs          []netip.Prefix
	namespaces     string // a Calico selector
	advertisements []*advertisement
}

var cidrInName = strings.NewReplacer(".", "-", ":", "-", "/", "-")

// nameOf returns the name of the IPPool for one of the CIDRs.
func (p *pool) nameOf(cidr netip.Prefix) string {
	if len(p.cidrs) == 1 {
		return p.Key.Name
	}
	return p.Key.Name + "-" + cidrInName.Replace(cidr.String())
}

func (c *converter) readPool(o *Object, spec *poolSpec) {
	p := &pool{Object: o, spec: spec}
	if len(spec.Addresses) == 0 {
		c.refuse(o, ".spec.addresses", "is empty; list a CIDR or a range")
	}
	for i, text := range spec.Addresses {
		cidrs := parseAddresses(text)
		if cidrs == nil {
			c.refuse(o, fmt.Sprintf(".spec.addresses[%d]", i), "is %q; must be a CIDR, or an ascending range such as 192.0.2.10-192.0.2.20", text)
		}
		p.cidrs = append(p.cidrs, cidrs...)
	}
	for i := range p.cidrs {
		c.checkConflicts(p, i)
	}
	namespaces := slices.Clone(spec.ServiceAllocation.NamespaceSelectors)
	if names := spec.ServiceAllocation.Namespaces; len(names) > 0 {
		byName := metav1.LabelSelectorRequirement{Key: corev1.LabelMetadataName, Operator: metav1.LabelSelectorOpIn, Values: names}
		namespaces = append(namespaces, metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{byName}})
	}
	p.namespaces = anyOf(c.parseSelectors(o, ".spec.serviceAllocation.namespaceSelectors", namespaces))
	if !c.refused(o) {
		c.pools = append(c.pools, p)
	}
}

// checkConflicts refuses p if the IPPool for its CIDR at index i would overlap or replace another pool.
func (c *converter) checkConflicts(p *pool, i int) {
	cidr := p.cidrs[i]
	if slices.ContainsFunc(p.cidrs[:i], cidr.Overlaps) {
		c.refuse(p.Object, ".spec.addresses", "has entries that overlap; correct them")
	}
	for _, other := range c.pools {
		if slices.ContainsFunc(other.cidrs, cidr.Overlaps) {
			c.refuse(p.Object, ".spec.addresses", "overlaps the IPAddressPool %s; correct one of them", other.Key.Name)
		}
	}
	for _, existing := range c.cluster.Pools {
		theirs, _ := netip.ParsePrefix(existing.Spec.CIDR)
		switch {
		case existing.Labels[originLabel] != "" && existing.Name == p.nameOf(cidr) && theirs == cidr: // an earlier conversion
		case existing.Name == p.nameOf(cidr):
			c.refuse(p.Object, ".metadata.name", "is the name of an existing IPPool; rename this pool, and give its IPPools the annotation %s: %s", annotationAddressPool, p.Key.Name)
		case theirs.Overlaps(cidr):
			c.refuse(p.Object, ".spec.addresses", "overlaps %s of the IPPool %s; delete that pool if it is unused, or convert without this one", theirs, existing.Name)
		}
	}
}

// omitLayer2Pools removes the pools that only L2Advertisements select.
func (c *converter) omitLayer2Pools() {
	for o, spec := range all[layer2Spec](c) {
		c.note(o, "", "has no equivalent, because Causeway has no layer 2 mode; keep MetalLB for the clients on the nodes' subnet")
		for _, p := range c.selectPools(o, spec.IPAddressPools, spec.IPAddressPoolSelectors) {
			if len(p.advertisements) == 0 {
				c.note(p.Object, "", "is not converted, because it is announced only in layer 2 mode; keep MetalLB for it, or add a BGPAdvertisement")
				c.pools = slices.DeleteFunc(c.pools, func(other *pool) bool { return other == p })
			}
		}
	}
}

func (c *converter) writePool(p *pool) {
	allocation := &p.spec.ServiceAllocation
	mode := v3.AssignmentAutomatic
	if p.spec.AutoAssign != nil && !*p.spec.AutoAssign {
		mode = v3.AssignmentManual
	}
	if len(allocation.ServiceSelectors) > 0 {
		mode = v3.AssignmentManual
		c.note(p.Object, ".spec.serviceAllocation.serviceSelectors", "has no equivalent; the pool is Manual, so a new Service must request it, and any Service of its namespaces may")
	}
	if allocation.Priority != 0 {
		c.note(p.Object, ".spec.serviceAllocation.priority", "has no equivalent; a new Service that needs this pool must request it by annotation")
	}
	annotations := c.routeAnnotations(p)
	annotations[annotationAddressPool] = p.Key.Name
	for _, cidr := range p.cidrs {
		out := &v3.IPPool{TypeMeta: typeMeta(v3.KindIPPool), ObjectMeta: objectMeta(p.nameOf(cidr))}
		maps.Copy(out.Annotations, annotations)
		out.Spec = v3.IPPoolSpec{
			CIDR:              cidr.String(),
			BlockSize:         max(cidr.Bits(), cidr.Addr().BitLen()-6), // the default block has 64 addresses
			AllowedUses:       []v3.IPPoolAllowedUse{v3.IPPoolAllowedUseLoadBalancer},
			AssignmentMode:    mode,
			NamespaceSelector: p.namespaces,
		}
		c.Objects = append(c.Objects, out)
	}
}

// writeReservation must precede writePool, or a pending Service could get a reserved address.
func (c *converter) writeReservation(p *pool) {
	out := &v3.IPReservation{TypeMeta: typeMeta(v3.KindIPReservation), ObjectMeta: objectMeta(namePrefix + p.Key.Name)}
	for _, cidr := range p.cidrs {
		switch {
		case !p.spec.AvoidBuggyIPs || cidr.Addr().Is6():
		case cidr.Bits() < minReservedBits:
			c.note(p.Object, ".spec.avoidBuggyIPs", "is not converted for %s, which is wider than /%d; use a smaller pool", cidr, minReservedBits)
		default:
			out.Spec.ReservedCIDRs = append(out.Spec.ReservedCIDRs, buggyAddresses(cidr)...)
		}
	}
	if len(out.Spec.ReservedCIDRs) > 0 {
		c.Objects = append(c.Objects, out)
	}
}
