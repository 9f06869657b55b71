package status

import (
	"net/netip"
	"slices"
	"time"
)

// LinkOutline is the part of Links that the fabric page displays.
type LinkOutline struct {
	Uplinks map[string]UplinkOutline `json:"uplinks,omitempty"` // by interface
	Faults  []LinkFault              `json:"faults,omitempty"`
}

// UplinkOutline is an Uplink with rounded figures instead of counts.
type UplinkOutline struct {
	Routers  []netip.Addr `json:"routers,omitempty"`
	Sessions []netip.Addr `json:"sessions,omitempty"`
	Summary  string       `json:"summary"`
}

func (l *Links) outline() LinkOutline {
	if l == nil {
		return LinkOutline{}
	}
	out := LinkOutline{Uplinks: map[string]UplinkOutline{}, Faults: l.Faults}
	for _, u := range l.Uplinks {
		out.Uplinks[u.Interface] = UplinkOutline{u.Routers, u.Sessions, u.Summary()}
	}
	return out
}

// linkThrottle passes new figures only once in a KeepaliveInterval. They change every second, on every node.
type linkThrottle struct {
	last LinkOutline
	at   time.Time
}

// apply returns the outline to send. A change of the diagnosis or of the number of uplinks passes at once.
func (t *linkThrottle) apply(current LinkOutline, now time.Time) LinkOutline {
	sameFaults := slices.EqualFunc(t.last.Faults, current.Faults, func(a, b LinkFault) bool {
		return a.Headline() == b.Headline() && a.Left == b.Left
	})
	if !sameFaults || len(current.Uplinks) != len(t.last.Uplinks) || now.Sub(t.at) >= KeepaliveInterval {
		t.last = current
		t.at = now
	}
	return t.last
}
