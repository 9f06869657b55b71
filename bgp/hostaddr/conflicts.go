package hostaddr

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/model"
)

// Conflicts returns the other uses of addr, sorted. links has the addresses of the host's interfaces, by name. A
// conflict does not withdraw the address, because the operator may need it to correct the conflict.
func Conflicts(addr netip.Addr, snap *model.Snapshot, links map[string][]netip.Addr) []string {
	var out []string
	for name, addrs := range links {
		if slices.Contains(addrs, addr) {
			out = append(out, fmt.Sprintf("is also an address of %s, so it stays local when the health check fails; delete it from that interface", name))
		}
	}
	for _, subnet := range snap.Subnets() {
		if subnet.Contains(addr) {
			out = append(out, fmt.Sprintf("is inside the nodes' subnet %s, whose hosts bypass the router; choose an address outside it", subnet))
		}
	}
	for i := range snap.Pools {
		if pool := &snap.Pools[i]; pool.CIDR.Contains(addr) && !pool.Disabled {
			out = append(out, fmt.Sprintf("is inside IPPool %s, which may assign it; choose an address outside it", pool.Name))
		}
	}
	for _, cidr := range snap.BGP.Services.All() {
		if cidr.Contains(addr) {
			out = append(out, fmt.Sprintf("is inside the Service range %s, so nodes may drop its packets; choose an address outside it", cidr))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
