package linkprobe

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/host"
	"github.com/causeway-net/causeway/internal/status"
)

const (
	// minProbes is the number of probes in each direction after which an uplink counts as measured.
	minProbes = 200
	// An uplink is congested from this queueing delay, or from this share of its speed.
	maxQueueDelay = 300 * time.Microsecond
	maxLoad       = 0.8
)

// view is the node's status, with the current rates of its uplinks.
type view struct {
	*status.Links
	node  string
	rates map[string]host.Counters // In and Out are per second
}

// refusal returns why the node must not leave the uplink of a fault, or "".
func (l *leaver) refusal(now time.Time, f *status.LinkFault, v *view) string {
	own := v.uplink(f.Interface)
	rate := v.rates[f.Interface]
	remaining, room := v.replacements(own)
	switch {
	case f.Kind == status.CauseNode:
		return "all uplinks of the node lose packets"
	case f.Kind == status.CausePath || f.Kind == status.CauseRouter && !f.Router.IsValid():
		return "the loss is beyond the node's routers"
	case len(f.Alternatives) > 0 || f.Interface == "":
		return "the cause is not certain"
	case l.avoided() != "":
		return "the node already avoids " + l.avoided()
	case own.QueueDelay > maxQueueDelay || rate.Speed > 0 && max(rate.In, rate.Out) > maxLoad*rate.Speed:
		return "the uplink is congested"
	case len(own.Sessions) > 0 && len(remaining) == 0:
		return "no other uplink has BGP sessions and clean probes in both directions"
	case !room:
		return "the other uplinks lack the capacity for the node's traffic"
	case v.OlderPeers:
		return "a peer runs release 0.6.0, whose probes cannot show the result"
	case now.Before(l.Retry):
		return fmt.Sprintf("the node has returned because %s, and waits until %s", l.Returned, l.Retry.UTC().Format(time.RFC3339))
	}
	sessions := map[string][]netip.Addr{}
	for _, u := range v.Uplinks {
		sessions[u.Interface] = u.Sessions
	}
	if reason := l.obstacle(f.Interface, sessions, remaining); reason != "" {
		return reason
	}
	if slices.ContainsFunc(v.Uplinks, func(u status.Uplink) bool { return len(u.Sessions) > 0 && l.nat.Masquerades(u.Interface) }) {
		return "the connections of natOutgoing would break; advertise the node's address from a loopback, or set natOutgoingAddress"
	}
	return ""
}

// obstacle returns why the traffic of an uplink cannot move to the remaining sessions, or "".
func (l *leaver) obstacle(name string, sessions map[string][]netip.Addr, remaining []netip.Addr) string {
	if len(sessions[name]) == 0 {
		return "it has no BGP session"
	}
	if l.cfg.Agent.EncryptsInUserspace() { // it sends on the interface of the peer's last packet, and the probes cannot see that loss
		return "wireguard-go would keep sending on it; install the kernel module wireguard"
	}
	for _, own := range sessions[name] {
		if !slices.ContainsFunc(remaining, func(o netip.Addr) bool { return o.Zone() != "" || o.Is6() == own.Is6() }) {
			return "no other uplink has a BGP session of the same family as " + own.String()
		}
		for link, others := range sessions {
			if slices.ContainsFunc(others, func(o netip.Addr) bool { return o != own && o.WithZone("") == own.WithZone("") }) {
				return "its router has the same link-local address as another one"
			}
			if l.cfg.Sysctls().StrictReversePath(link) {
				return "a strict rp_filter would drop the packets that still arrive on it; set net.ipv4.conf.all.rp_filter=2"
			}
		}
	}
	return ""
}

// replacements returns the sessions of the other uplinks that are measured and clean. room is false if their speeds are
// known, and too low for the traffic of both.
func (v *view) replacements(own *status.Uplink) (sessions []netip.Addr, room bool) {
	need := v.rates[own.Interface]
	speed, known := 0.0, true
	for i := range v.Uplinks {
		u := &v.Uplinks[i]
		clean := min(u.In.Probes, u.Out.Probes) >= minProbes && !v.suspected(u) && lossRate(u) < lossRate(own)/2
		if u == own || !clean || len(u.Sessions) == 0 {
			continue
		}
		sessions = append(sessions, u.Sessions...)
		rate := v.rates[u.Interface]
		need.In += rate.In
		need.Out += rate.Out
		speed += rate.Speed
		known = known && rate.Speed > 0
	}
	return sessions, len(sessions) == 0 || !known || max(need.In, need.Out) <= maxLoad*speed
}

func lossRate(u *status.Uplink) float64 {
	return float64(u.In.Lost+u.Out.Lost) / float64(max(u.In.Probes+u.Out.Probes, 1))
}

// uplink returns an empty Uplink if the interface is down or missing.
func (v *view) uplink(name string) *status.Uplink {
	for i := range v.Uplinks {
		if v.Uplinks[i].Interface == name {
			return &v.Uplinks[i]
		}
	}
	return new(status.Uplink)
}

// uplinkOf returns the interface of a cause, or the one that leads to its router.
func (v *view) uplinkOf(c status.LinkCause) string {
	for _, u := range v.Uplinks {
		if c.Kind == status.CauseRouter && slices.Contains(u.Routers, c.Router) {
			return u.Interface
		}
	}
	return c.Interface
}

// suspected reports whether a fault or an alternative names the uplink, its node, its router or a path of that router.
func (v *view) suspected(u *status.Uplink) bool {
	names := func(c status.LinkCause) bool {
		if c.Node != "" {
			return c.Node == v.node && (c.Interface == "" || c.Interface == u.Interface)
		}
		return slices.Contains(u.Routers, c.Router)
	}
	return slices.ContainsFunc(v.Faults, func(f status.LinkFault) bool { return slices.ContainsFunc(f.Causes(), names) })
}
