package diagnostics

import (
	"net/netip"
	"strings"

	"github.com/causeway-net/causeway/felix/diagnostics/lookup"
	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/internal/fault"
)

// reversePathWarnings reports the pod traffic that a strict rp_filter drops on an uplink, because the route to its source
// uses a tunnel. The agent does not loosen the filter, because that is the host's protection against spoofed sources.
func (d *Diagnostics) reversePathWarnings() (out fault.List) {
	strict := strictLinks(d.cfg.Host.Uplinks())
	if len(strict) == 0 {
		return nil
	}
	var pods []netip.Addr
	for _, pod := range d.cfg.Host.Endpoints() {
		pods = append(pods, pod.Addresses...)
	}
	for _, path := range dataplane.AsymmetricPaths(d.cfg.Host.Snapshot(), d.cfg.Node, pods) {
		device := path.Tunnel.Device()
		remote := d.cfg.Routes.FirstVia(path.From.CIDR, device)
		if !remote.IsValid() {
			continue
		}
		if used, err := outputLink(remote.Addr()); err != nil {
			out.AddErr(faultUnchecked, "", err)
			return out
		} else if used != device { // WireGuard carries both directions
			continue
		}
		to := "this node's address"
		if path.To != nil {
			to = "this node's pods of IPPool " + path.To.Name
		}
		out.Addf(faultReversePath, fault.ThisNode, "rp_filter=1 on %s drops the packets from other nodes' pods of IPPool %s to %s, because the return route uses %s; "+
			"set net.ipv4.conf.all.rp_filter=2", strings.Join(strict, ", "), path.From.Name, to, device)
	}
	return out
}

// outputLink returns the interface of the kernel's route to an address, after the routing rules.
func outputLink(to netip.Addr) (string, error) {
	k, err := lookup.Open()
	if err != nil {
		return "", err
	}
	defer k.Close()
	route, err := k.Route(netip.Addr{}, to, "")
	return route.Name, err
}
