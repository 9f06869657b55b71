package announce

import (
	"errors"
	"slices"
	"time"
)

// Limits of the pods that wait for their block.
const (
	maxEarly    = 256
	maxEarlyAge = 10 * time.Second
)

// earlyPod is a pod that was refused for its address. A persistent address changes its node during the ADD, so the
// notification can overtake the block.
type earlyPod struct {
	node     string
	pod      Pod
	refusal  error
	received time.Time
}

// keepEarly is called with mu held.
func (a *Announcer) keepEarly(e earlyPod) {
	a.early = append(a.early, e)
	if len(a.early) > maxEarly {
		a.early = a.early[1:]
	}
}

// deliverEarly delivers the pods that the blocks now admit, and withdraws their refusals from Trouble.
func (a *Announcer) deliverEarly(now time.Time) {
	var admitted []earlyPod
	a.mu.Lock()
	a.early = slices.DeleteFunc(a.early, func(e earlyPod) bool {
		if now.Sub(e.received) > maxEarlyAge {
			return true
		}
		if a.place.admits(e.node, &e.pod) != nil {
			return false
		}
		if r := a.refusals[e.node]; errors.Is(r.err, e.refusal) {
			r.when = time.Time{}
			a.refusals[e.node] = r
		}
		admitted = append(admitted, e)
		return true
	})
	a.counts.delivered += uint64(len(admitted))
	a.mu.Unlock()
	for _, e := range admitted {
		a.cfg.Deliver(e.node, e.pod)
	}
}
