package server

import (
	"github.com/causeway-net/causeway/cni-plugin/wire"
	"github.com/causeway-net/causeway/internal/model"
)

// annotationFamilies lists the IP families of a pod's addresses, on the pod or its namespace.
const annotationFamilies = "cni.projectcalico.org/ipFamilies"

// applyFamilies restricts req to the families of the annotation. It overrides assign_ipv4 and assign_ipv6.
func (c *conf) applyFamilies(req *model.AddressRequest, of Workload) error {
	families, source, err := c.list(annotationFamilies, of)
	switch {
	case err != nil || families == nil:
		return err
	case len(families) == 0:
		return invalid(`%s: the list is empty; name "IPv4", "IPv6" or both`, source)
	}
	req.SkipIPv4, req.SkipIPv6, req.EachFamily = true, true, true
	for _, family := range families {
		switch family {
		case "IPv4":
			req.SkipIPv4 = false
		case "IPv6":
			req.SkipIPv6 = false
		default:
			return invalid(`%s: %s is not an IP family; use "IPv4" or "IPv6"`, source, wire.Quote(family))
		}
	}
	return nil
}
