package linkprobe

import (
	"net/netip"
	"slices"

	"github.com/causeway-net/causeway/internal/kernel/sysctl"
	"github.com/causeway-net/causeway/internal/status"
)

// minProbes is the number of probes in each direction after which an uplink counts as measured.
const minProbes = 200

// refusal returns why the node must not leave a lossy uplink, or "".
func (l *leaver) refusal(f *status.LinkFault, st *status.Links) string {
	own := uplink(st, f.Interface)
	var remaining []netip.Addr
	for _, u := range goodUplinks(f.Interface, f.Node, st) {
		if lossRate(u) < lossRate(own)/2 {
			remaining = append(remaining, u.Sessions...)
		}
	}
	irreplaceable := func(session netip.Addr) bool {
		return !slices.ContainsFunc(remaining, func(o netip.Addr) bool { return o.Zone() != "" || o.Is6() == session.Is6() })
	}
	indistinct := func(session netip.Addr) bool {
		twin := func(o netip.Addr) bool { return o != session && o.WithZone("") == session.WithZone("") }
		return slices.ContainsFunc(st.Uplinks, func(u status.Uplink) bool { return slices.ContainsFunc(u.Sessions, twin) })
	}
	switch {
	case len(f.Alternatives) > 0:
		return "the cause is not certain"
	case len(own.Sessions) == 0:
		return "it has no BGP session"
	case slices.ContainsFunc(own.Sessions, irreplaceable):
		return "no other uplink has BGP sessions and clean probes in both directions"
	case slices.ContainsFunc(own.Sessions, indistinct):
		return "its router has the same link-local address as another one"
	case slices.ContainsFunc(st.Uplinks, func(u status.Uplink) bool { return sysctl.Dir{Root: l.cfg.ProcSys}.StrictReversePath(u.Interface) }):
		return "a strict rp_filter would drop the packets that still arrive on it; set net.ipv4.conf.all.rp_filter=2"
	case slices.ContainsFunc(st.Uplinks, func(u status.Uplink) bool { return len(u.Sessions) > 0 && l.nat.Masquerades(u.Interface) }):
		return "the connections of natOutgoing would break; advertise the node's address from a loopback, or set natOutgoingAddress"
	}
	return ""
}

// uplink returns an empty Uplink if the interface is down or missing.
func uplink(st *status.Links, name string) *status.Uplink {
	for i := range st.Uplinks {
		if st.Uplinks[i].Interface == name {
			return &st.Uplinks[i]
		}
	}
	return new(status.Uplink)
}

func lossRate(u *status.Uplink) float64 {
	return float64(u.In.Lost+u.Out.Lost) / float64(max(u.In.Probes+u.Out.Probes, 1))
}

// goodUplinks returns the other uplinks that are measured, and part of no fault.
func goodUplinks(except, node string, st *status.Links) (out []*status.Uplink) {
	for i := range st.Uplinks {
		u := &st.Uplinks[i]
		if u.Interface != except && min(u.In.Probes, u.Out.Probes) >= minProbes && !suspected(u, node, st) {
			out = append(out, u)
		}
	}
	return out
}

// names reports whether a cause is the uplink, its node, its router or a path of that router.
func names(c status.LinkCause, u *status.Uplink, node string) bool {
	if c.Node != "" {
		return c.Node == node && (c.Kind == status.CauseNode || c.Interface == u.Interface)
	}
	return slices.Contains(u.Routers, c.Router)
}

// suspected reports whether a fault or an alternative names the uplink.
func suspected(u *status.Uplink, node string, st *status.Links) bool {
	affects := func(c status.LinkCause) bool { return names(c, u, node) }
	return slices.ContainsFunc(st.Faults, func(f status.LinkFault) bool {
		return affects(f.LinkCause) || slices.ContainsFunc(f.Alternatives, affects)
	})
}
