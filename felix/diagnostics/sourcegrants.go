package diagnostics

import (
	"fmt"
	"slices"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
)

// sourceGrantWarnings reports the pods whose allowedSourcePrefixes have no effect. The kernel uses the higher of a link's
// rp_filter and that of "all". On a link without an IPv4 address the loose mode is strict too (fib_validate_source in
// net/ipv4/fib_frontend.c).
func (d *Diagnostics) sourceGrantWarnings() (out []string) {
	grants := d.cfg.Policy.SourceGrants().All()
	if len(grants) == 0 {
		return nil
	}
	mode := sysctl.Dir{}.Read("net/ipv4/conf/all/rp_filter")
	if mode != "1" && mode != "2" {
		return nil
	}
	for pod, links := range grants {
		for link, prefixes := range links {
			for _, prefix := range prefixes {
				if used, err := outputLink(prefix.Addr()); err == nil && used == link {
					continue
				}
				out = append(out, fmt.Sprintf("net.ipv4.conf.all.rp_filter=%s drops the packets that pod %s/%s sends from %s (allowedSourcePrefixes); "+
					"set it to 0, and set rp_filter on each uplink instead", mode, pod.Namespace, pod.Name, prefix))
				break
			}
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
