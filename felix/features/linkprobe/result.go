package linkprobe

import (
	"slices"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/internal/status"
)

// This file judges leaving by its result (I10).

const (
	// lossSamples covers a minute, and typicalSamples the time in which a fault is diagnosed and claimed.
	lossSamples    = 32
	typicalSamples = 8
	// minHarmful is the number of samples that must show no gain. One short outage touches only two.
	minHarmful = 3
	// failurePenalty is the number of additional doublings of the back-off after leaving has failed.
	failurePenalty = 2
	// recoveryTime is the time after a return in which all peers reply again, if leaving has cut them off.
	recoveryTime = 15 * time.Second
)

// losses are the node's losses to and from all its peers, one for each recent diagnosis.
type losses []float64

// sample must run before each update, also without a fault.
func (l *leaver) sample(now time.Time, p peers) {
	var expected []string
	if l.left() {
		expected = l.Peers
	}
	loss, measured := p.TakeLoss(expected)
	switch {
	case !l.left() && !measured:
		return
	case l.left() && now.Sub(l.Left) < 3*exchange.DiagnosisInterval/2:
		return // these probes were sent before the node left
	case !measured:
		loss = 1 // the queue of a remaining uplink overflows
	}
	l.losses = append(l.losses[max(0, len(l.losses)+1-lossSamples):], loss)
}

// typical returns the recent median, which a single outage does not raise.
func (s losses) typical() float64 {
	s = s[max(0, len(s)-typicalSamples):]
	if len(s) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(s))[len(s)/2]
}

// reach reports whether, since some sample, the loss is as high as limit: on average, and repeatedly.
func (s losses) reach(limit float64) bool {
	excess, harmful := 0.0, 0
	for _, loss := range slices.Backward(s) {
		excess += loss - limit
		if loss > 0 && loss >= limit {
			harmful++
		}
		if harmful >= minHarmful && excess >= 0 {
			return true
		}
	}
	return false
}

// lossIfUsed returns the loss up to which avoiding an uplink is a gain. It falls when the uplink is repaired. Looped
// probes pass the uplink twice.
func (l *leaver) lossIfUsed(left *status.Uplink, looped status.ProbeCount) float64 {
	if left.Out.Probes < minProbes || looped.Probes < minProbes && l.Fault.Direction != status.DirectionOut {
		return l.Before
	}
	return min(l.Before, max(left.Out.Loss(), looped.Loss()/2))
}

// forgive ends the back-off if a peer stays silent after the return. That peer is down, so leaving has not failed.
func (l *leaver) forgive(now time.Time, v *view) {
	down := slices.ContainsFunc(v.Silent, func(name string) bool { return slices.Contains(l.Peers, name) })
	if since := now.Sub(l.failed); down && since > recoveryTime && since < time.Minute {
		l.failed = time.Time{}
		l.Retry = now
		l.Repetitions -= failurePenalty + 1
	}
}
