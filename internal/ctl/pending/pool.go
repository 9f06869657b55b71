package pending

import (
	"fmt"
	"math"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/model"
)

// loadBalancerAffinity marks the blocks from which Services get addresses automatically.
const loadBalancerAffinity = "virtual:load-balancer"

// cidrOf returns the zero Prefix, which contains nothing, for a malformed CIDR.
func cidrOf(p v3.IPPool) netip.Prefix {
	cidr, _ := netip.ParsePrefix(p.Spec.CIDR)
	return cidr.Masked()
}

func forLoadBalancers(p v3.IPPool) bool {
	return slices.Contains(p.Spec.AllowedUses, v3.IPPoolAllowedUseLoadBalancer)
}

func allocatable(p v3.IPPool) bool { return obstacle(p) == "" }

// obstacle returns why a pool assigns no addresses, or "".
func obstacle(p v3.IPPool) string {
	switch {
	case p.DeletionTimestamp != nil, p.Annotations[model.AnnotationDeletedPool] != "":
		return "it is being deleted"
	case p.Spec.Disabled:
		return ".spec.disabled is true"
	case p.Status == nil:
		return ""
	}
	for _, c := range p.Status.Conditions {
		if c.Type == "Allocatable" && c.Status == metav1.ConditionFalse && c.ObservedGeneration == p.Generation {
			return c.Reason + ": " + c.Message
		}
	}
	return ""
}

func notAllocatable(pools []v3.IPPool) (out []Reason) {
	for _, p := range pools {
		out = append(out, Reason{fmt.Sprintf("IPPool %s assigns no addresses: %s", p.Name, obstacle(p)), "correct or enable that IPPool, or use another one"})
	}
	return out
}

// full reports whether blocks cover the whole pool and no LoadBalancer block has a free address.
func full(pool netip.Prefix, blocks []v3.IPAMBlock) bool {
	claimed := 0.0 // share of the pool
	for i := range blocks {
		b := &blocks[i].Spec
		cidr, err := netip.ParsePrefix(b.CIDR)
		if err != nil || !cidr.Overlaps(pool) {
			continue
		}
		if b.Affinity != nil && *b.Affinity == loadBalancerAffinity && len(b.Unallocated) > 0 {
			return false
		}
		claimed += math.Ldexp(1, pool.Bits()-cidr.Bits())
	}
	return claimed >= 1
}

// holder describes the object to which an address is allocated. It returns "" for a free address.
func holder(blocks []v3.IPAMBlock, a netip.Addr) string {
	for i := range blocks {
		b := &blocks[i].Spec
		cidr, err := netip.ParsePrefix(b.CIDR)
		if err != nil || !cidr.Contains(a) {
			continue
		}
		slot := cidr.Masked().Addr()
		for _, n := range b.Allocations {
			if slot == a && n != nil && *n >= 0 && *n < len(b.Attributes) {
				return owner(b.Attributes[*n])
			}
			slot = slot.Next()
		}
	}
	return ""
}

func owner(a v3.AllocationAttribute) string {
	switch attrs := a.ActiveOwnerAttrs; {
	case a.HandleID == nil || a.ReleasedAt != nil: // in cooldown, which does not apply to a requested address
		return ""
	case attrs["service"] != "":
		return "Service " + attrs["namespace"] + "/" + attrs["service"]
	case attrs["egressGateway"] != "":
		return "EgressGateway " + attrs["namespace"] + "/" + attrs["egressGateway"]
	case attrs["pod"] != "":
		return "Pod " + attrs["namespace"] + "/" + attrs["pod"]
	case attrs["node"] != "":
		return "Node " + attrs["node"]
	}
	return *a.HandleID
}
