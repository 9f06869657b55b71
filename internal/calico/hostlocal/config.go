// Package hostlocal reads the configuration of the CNI plugin host-local, and reads and writes its reservations.
package hostlocal

import (
	"fmt"
	"slices"
	"strings"
)

// Type is the plugin's name in the section "ipam".
const Type = "host-local"

// Range is one range of addresses. Calico replaces the subnets usePodCidr and usePodCidrIPv6 with the Node's podCIDRs.
type Range struct {
	Subnet     string `json:"subnet"`
	RangeStart string `json:"rangeStart"`
	RangeEnd   string `json:"rangeEnd"`
	Gateway    string `json:"gateway"`
}

// Config is the section "ipam".
type Config struct {
	Range
	Ranges [][]Range `json:"ranges"`
	Routes []struct {
		Dst string `json:"dst"`
	} `json:"routes"`
	DataDir string `json:"dataDir"`
}

// Families returns the families of a pod's addresses. It fails unless each pod gets default routes, and one address from
// the whole podCIDR of each of these families.
func (c Config) Families() (v4, v6 bool, err error) {
	ranges := slices.Concat(c.Ranges...)
	if c.Range != (Range{}) || len(ranges) == 0 {
		ranges = append(ranges, c.Range)
	}
	for _, r := range ranges {
		switch {
		case strings.EqualFold(r.Subnet, "usePodCidr") && !v4:
			v4 = true
		case strings.EqualFold(r.Subnet, "usePodCidrIPv6") && !v6:
			v6 = true
		default:
			return false, false, fmt.Errorf("subnet is %.50q; only one usePodCidr and one usePodCidrIPv6 are supported", r.Subnet)
		}
		if r != (Range{Subnet: r.Subnet}) {
			return false, false, fmt.Errorf("subnet %s has rangeStart, rangeEnd or gateway, which are not supported", r.Subnet)
		}
	}
	for _, r := range c.Routes {
		if !strings.HasSuffix(r.Dst, "/0") {
			return false, false, fmt.Errorf("routes has %.50q; only default routes are supported", r.Dst)
		}
	}
	return v4, v6, nil
}
