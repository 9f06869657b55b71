package kube

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// After an interruption the watches reconnect independently. A new pod can then arrive before a policy that was created
// earlier. This file detects that period and reports it as watch.PolicyUpdate.Behind.

const (
	// catchUpTime is the time allowed for a resumed watch to deliver missed events. The API server sends them at once
	// from its cache, but does not signal their end.
	catchUpTime = 2 * time.Second
	// maxBehind limits how long one failing watch delays new pods while the pod watch works.
	maxBehind = 30 * time.Second
)

// gap tracks whether a synced feed may have missed events.
type gap struct {
	due    time.Time // when the watch is expected to time out
	open   bool      // the watch ended early or failed, and has not resumed
	closed time.Time // when the missed events are assumed to have arrived
}

// begin is called before a watch request. It opens the gap if the previous watch ended before its timeout.
func (g *gap) begin(now time.Time) { g.open = g.open || now.Before(g.due) }

// opened is called when a watch is established. For a watch with initial events, the gap closes at their end instead.
func (g *gap) opened(now time.Time, o metav1.ListOptions) {
	g.due = time.Time{}
	if o.TimeoutSeconds != nil {
		g.due = now.Add(time.Duration(*o.TimeoutSeconds)*time.Second - catchUpTime)
	}
	if g.open && o.SendInitialEvents == nil {
		g.open, g.closed = false, now.Add(catchUpTime)
	}
}

// missedEvents reports whether a synced feed may still have to deliver events. The caller holds the Source's mutex.
func (f *feed) missedEvents(now time.Time) bool {
	return !f.synced.IsZero() && !f.ended && !f.absent() && (f.gap.open || now.Before(f.gap.closed))
}

// behind reports whether policies may be older than the local pods. The caller holds s.mu.
func (s *Source) behind(now time.Time) bool {
	f := s.policy
	missing := func(x *feed) bool { return x.missedEvents(now) }
	switch {
	case !slices.ContainsFunc(f.existing, missing) && !slices.ContainsFunc(f.feeds(), missing) && !s.nodes.behind(now, missing):
		f.behindSince = time.Time{}
		return false
	case s.podFeed.gap.open: // no new pods arrive, so maxBehind need not apply
		f.behindSince = time.Time{}
		return true
	case f.pods != nil && f.pods.podSource.outdated(): // the fallback to the watch ends this state
		return true
	case f.behindSince.IsZero():
		f.behindSince = now
		s.changedAfter(maxBehind)
	}
	return now.Sub(f.behindSince) < maxBehind || s.turns.backlog
}
