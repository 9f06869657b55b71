package watch

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// AnnotationUsePodCIDR on an IPPool limits each node to the blocks inside its podCIDR. It is no field, because
// Calico's CRD would prune one.
const AnnotationUsePodCIDR = model.AnnotationUsePodCIDR

// usePodCIDR reads AnnotationUsePodCIDR. An invalid value disables the pool, so that running pods keep NAT and routes.
func (c *checker) usePodCIDR(p *v3.IPPool, out *model.Pool) {
	switch value, ok := p.Annotations[AnnotationUsePodCIDR]; {
	case !ok || value == "false":
	case out.Allows(model.UseLoadBalancer):
		c.ignored(annotation(AnnotationUsePodCIDR), "has no effect in a pool for load balancers; remove it")
	case value == "true":
		out.UsePodCIDR = true
	default:
		out.UsePodCIDR, out.Disabled = true, true
		c.ignored(annotation(AnnotationUsePodCIDR), `is %q, so the pool assigns no addresses; must be "true" or "false"`, value)
	}
}

// PodCIDRs returns the valid podCIDRs of a Node.
func PodCIDRs(n *corev1.Node) (out []netip.Prefix) {
	list := n.Spec.PodCIDRs
	if len(list) == 0 && n.Spec.PodCIDR != "" {
		list = []string{n.Spec.PodCIDR}
	}
	for _, text := range list {
		if p, err := netip.ParsePrefix(text); err == nil {
			out = append(out, p.Masked())
		}
	}
	return out
}

// podCIDRs sets this node's part of each pool that uses podCIDRs. The nodes must be sorted.
func (b *builder) podCIDRs() {
	self := b.s.Node(b.opt.Node)
	if self == nil {
		return
	}
	for i := range b.s.Pools {
		for _, cidr := range self.PodCIDRs {
			if p := &b.s.Pools[i]; p.UsePodCIDR && model.Covers(p.CIDR, cidr) && cidr.Bits() <= p.BlockSize {
				p.PodCIDR = cidr
			}
		}
	}
}
