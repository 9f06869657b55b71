package migration

import (
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

const (
	// relayTime is how long the source stays a path to the machine after it has the target's route. Other routers and
	// nodes may be slower.
	relayTime = 400 * time.Millisecond
	// maxLearnTime limits the wait for that route.
	maxLearnTime = 5 * time.Second
	// replaceTime separates the source's withdrawal from the removal of its local route. The speaker selects the target's
	// route meanwhile, so that the kernel replaces one route by the other.
	replaceTime = 100 * time.Millisecond
)

// Route is the routing of one pod's addresses. The zero value is that of an ordinary pod.
type Route struct {
	Standby   bool // no local route and no host route
	Withdrawn bool // a local route, but no host route
	// Preference requests a host route, also inside the node's own blocks.
	Preference model.Preference
}

// sharing is the content of the blocks about one pod's addresses.
type sharing struct {
	peer      model.Holder // the machine's other pod, if any
	alternate bool         // some block has the local pod as the alternate holder
	// byBlocks is set if other nodes take the addresses' location from the blocks: with VXLAN and WireGuard.
	byBlocks bool
}

func (s sharing) hasPeer() bool { return s.peer != model.Holder{} }

// state decides on the route of one pod. It does no I/O and has no clock.
type state struct {
	sharing
	placement model.Placement
	announced bool      // the guest has announced itself on the pod's link
	switched  bool      // the target has signalled the switch, so packets are relayed to it
	learned   time.Time // when the target's BGP routes arrived after that

	route    Route
	arrived  bool      // the machine came here in the last migration, and the route is still elevated
	departed time.Time // when the guest left
	settled  time.Time // the start of the convergence time
}

// share applies the blocks. Another peer means another migration, so nothing of the previous one may count.
func (s *state) share(now sharing) {
	changed := now.peer != s.peer
	s.sharing = now
	if !changed {
		return
	}
	s.placement = model.Placement{}
	s.announced = false
	s.switched = false
	if now.hasPeer() {
		s.arrived = false
	}
}

// location returns the placement's location. A machine is not leaving before that migration's target has the addresses:
// the peer may still be the source of the previous migration.
func (s *state) location() model.Location {
	p := &s.placement
	if p.Location == model.LocationLeaving && !slices.Contains(p.Migrations, s.peer.MigrationUID) {
		return model.LocationHere
	}
	return p.Location
}

func (s *state) isSource() bool {
	at := s.location()
	return s.hasPeer() && (at == model.LocationLeaving || at == model.LocationElsewhere)
}

func (s *state) isTarget() bool {
	at := s.location()
	return s.hasPeer() && (at == model.LocationArriving || at == model.LocationHere)
}

// runsHere reports whether the guest runs in this pod. Without evidence, nothing changes (I4).
func (s *state) runsHere() bool {
	active := !s.route.Standby
	switch s.location() {
	case model.LocationHere:
		return true
	case model.LocationElsewhere:
		return false
	case model.LocationLeaving:
		// With byBlocks, packets keep arriving here until the blocks change. They need the route to be relayed.
		return !s.alternate && (!s.switched || s.byBlocks)
	case model.LocationArriving:
		promoted := s.hasPeer() && !s.alternate // by an agent that stopped before it wrote the journal
		return active || s.announced || promoted
	}
	return active || s.announced
}

// needsPromotion reports whether the blocks must make this pod the active holder.
func (s *state) needsPromotion() bool {
	proven := s.announced || s.location() != model.LocationUnknown
	return s.alternate && proven && s.runsHere()
}

// decide updates the route. It returns the time until the route changes on its own, or 0.
func (s *state) decide(now time.Time, convergence time.Duration) time.Duration {
	if !s.isSource() {
		s.switched = false
		s.learned = time.Time{}
	}
	if !s.runsHere() {
		return s.depart(now)
	}
	s.departed = time.Time{}
	if s.route.Standby || s.location() == model.LocationArriving {
		s.arrived = true
	}
	wait := s.converge(now, convergence)
	s.route = Route{Preference: s.preference()}
	return wait
}

// converge ends the elevation. The time counts from the removal of the source pod, because the fabric keeps the source's
// route while its agent is down.
func (s *state) converge(now time.Time, convergence time.Duration) time.Duration {
	if !s.arrived || s.hasPeer() {
		s.settled = time.Time{}
		return 0
	}
	if s.settled.IsZero() {
		s.settled = now
	}
	wait := max(convergence-now.Sub(s.settled), 0)
	s.arrived = wait > 0
	return wait
}

func (s *state) preference() model.Preference {
	switch {
	case s.isSource():
		return model.PreferenceDemoted
	case s.arrived:
		return model.PreferenceElevated
	case !s.hasPeer():
		return ""
	case s.location() == model.LocationUnknown && s.peer.MigrationUID != "":
		// The peer may be the target. If it was the source, it withdraws its route anyway.
		return model.PreferenceDemoted
	}
	return model.PreferenceNormal
}

// depart removes the route: in steps while packets are relayed, and otherwise at once.
func (s *state) depart(now time.Time) time.Duration {
	s.arrived = false
	s.announced = false
	if s.departed.IsZero() {
		s.departed = now
	}
	remaining := s.rerouted().Add(relayTime).Sub(now)
	switch {
	case s.route.Standby || !s.switched || remaining <= -replaceTime:
		s.route = Route{Standby: true}
		return 0
	case remaining <= 0:
		s.route = Route{Withdrawn: true}
		return remaining + replaceTime
	}
	s.route = Route{Preference: model.PreferenceDemoted}
	return remaining
}

// rerouted returns the start of relayTime.
func (s *state) rerouted() time.Time {
	latest := s.departed.Add(maxLearnTime)
	switch {
	case s.byBlocks:
		return s.departed
	case s.learned.IsZero() || s.learned.After(latest):
		return latest
	}
	return s.learned
}
