package kube

import (
	"context"
	"errors"
	"time"
)

// This file has the fallback of a podSource: its own watch of the pods, while no replica serves them.

const (
	// replicaGrace is the time that a running replica gets to confirm its pods while the API server works.
	replicaGrace = 5 * time.Second
	// absencePerNode times the number of nodes, maxAbsence at most, is the time in which a replica may restart or accept
	// the agents of another one. It does not apply while a new pod waits.
	absencePerNode, maxAbsence = 20 * time.Millisecond, 20 * time.Second
	// maxUrgentWait is how long an agent with a waiting pod or policy leaves the list of the pods to the replicas.
	maxUrgentWait = time.Minute
	// promptAnswer is the response time above which the API server counts as overloaded.
	promptAnswer = time.Second
)

// watching reports whether the watch runs. The caller is run's goroutine, or holds the Source's mutex.
func (p *podSource) watching() bool { return p.stopWatch != nil }

// mustWatch reports whether the watch must start after connect has failed. A watch from every agent costs the API server
// far more than the replicas do. It therefore starts early only if the API server works and the replicas do not.
func (p *podSource) mustWatch(ctx context.Context) bool {
	s := p.s
	s.mu.Lock()
	reachable := s.nodes.reachable
	first := p.synced.IsZero()
	urgent := time.Since(s.urgedAt) < urgentFor
	spread := s.spread(switchSpread, maxSwitchSpread)
	recovery := 2*replicaGrace + s.nodes.recovery()
	absence := min(time.Duration(s.nodes.table.len())*absencePerNode, maxAbsence)
	afterOutage := s.nodes.hadOutage && time.Since(reachable) < recovery
	s.mu.Unlock()

	// An outage of the API server does not count against the replicas.
	stale := min(time.Since(p.staleAt), time.Since(reachable))
	// The other replicas were not tried while the agent kept its own.
	tried := min(stale, time.Since(p.keptAt))
	runs := replicaRuns(p.fault)
	replicaCatchesUp := errors.Is(p.fault, errListing) || runs && afterOutage
	waitedTooLong := (urgent || first) && stale >= maxUrgentWait
	switch {
	case reachable.IsZero(): // the watch would fail too
		return false
	case p.staleAt.IsZero(): // a stream has failed after it ended the watch
		return true
	case first && !runs: // a starting agent does not wait for an absent replica
		return true
	case stale >= recovery+spread: // the upper limit, also if the API server is slow
		return true
	case replicaCatchesUp && !waitedTooLong:
		return false
	case !urgent && tried < absence+spread: // a replica may be restarting
		return false
	}
	if !p.probeAPIServer(ctx) {
		return false
	}
	return !runs || min(stale, time.Since(p.promptAt)) >= replicaGrace
}

// probeAPIServer reports whether the API server answers promptly, and updates p.promptAt.
func (p *podSource) probeAPIServer(ctx context.Context) (prompt bool) {
	ctx, cancel := context.WithTimeout(ctx, promptAnswer)
	defer cancel()
	if _, err := p.s.cfg.Clients.PodsVersion(ctx); err != nil {
		p.promptAt = time.Time{}
		return false
	}
	if p.promptAt.IsZero() {
		p.promptAt = time.Now()
	}
	return true
}

// startWatch replaces the stream by the watch, unless the stream has recovered.
func (p *podSource) startWatch(ctx context.Context) {
	if _, _, needed := p.check(); !needed || ctx.Err() != nil {
		return
	}
	if p.stream != nil || !errors.Is(p.fault, errNoReplica) { // a cluster without replicas is normal
		p.s.log.Warn("watching all pods, because no controller replica serves them", "watch", p.name, "reason", p.fault)
	}
	p.closeStream()
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	p.s.mu.Lock()
	p.stopWatch = func() {
		cancel()
		<-done
	}
	p.staleAt = time.Time{}
	p.s.mu.Unlock()
	go func() {
		defer close(done)
		p.read(ctx)
	}()
}

// endWatch stops the watch, if it runs, and waits for it.
func (p *podSource) endWatch() {
	if !p.watching() {
		return
	}
	p.stopWatch()
	p.stands()
	p.interrupted()
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.stopWatch = nil
	p.gap.due = time.Time{}
}
