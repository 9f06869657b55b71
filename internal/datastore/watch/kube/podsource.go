package kube

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// This file selects the source of other nodes' pods. An agent uses the stream of a controller replica while that is
// current, then that of another replica, and otherwise watches the pods in the API server. In between the known pods
// stay (I4), and the feed's open gap makes new local pods wait (I2). No switch goes back to an older resourceVersion.

const (
	// reconnectSpread times the number of nodes is the period over which the agents of a failed replica reconnect.
	reconnectSpread, maxReconnectSpread = 500 * time.Microsecond, 3 * time.Second
	// maxRedial is the longest wait between attempts to return from the watch to a stream.
	maxRedial = 30 * time.Second
	// replicaGrace is the time that a running replica gets to confirm its pods while the API server works.
	replicaGrace = 5 * time.Second
	// absencePerNode times the number of nodes, maxAbsence at most, is the time in which a replica may restart or accept
	// the agents of another one. It does not apply while a new pod waits.
	absencePerNode, maxAbsence = 20 * time.Millisecond, 20 * time.Second
	// stayPerNode times the number of nodes, maxStay at most, is the time after an outage of the API server in which an
	// agent keeps a connection that is not current. It does not apply while a new pod waits.
	stayPerNode, maxStay = 50 * time.Millisecond, time.Minute
	// maxUrgentWait is how long an agent with a waiting pod or policy leaves the list of the pods to the replicas.
	maxUrgentWait = time.Minute
	// promptAnswer is the response time above which the API server counts as overloaded.
	promptAnswer = time.Second
)

var errNoReplica = errors.New("no controller replica serves the pods")

// podContents is the contents of a feed of other nodes' pods.
type podContents interface {
	contents
	has(key string) bool
	drop(key string) bool
	retain(keys map[string]bool) bool
}

// podSource fills a feed from a stream or from the feed's own watch.
type podSource struct {
	*feed
	pods podContents
	wake chan struct{} // capacity 1

	// Only run's goroutine writes these, under the Source's mutex.
	stream    *podStream // the last adopted one; nil while the watch runs
	stopWatch func()     // returns when the watch has ended; nil unless it runs
	fault     error      // why no stream is current
	staleAt   time.Time  // since when neither source is current; zero otherwise
	promptAt  time.Time  // since when the API server has answered all probes promptly

	// The Source's mutex guards these.
	streamed  *podstream.Table // from which the feed has its pods; nil if they are from the watch
	displaced []displacedPod   // oldest first
}

// outdated reports whether the feed has the pods of a stream that is not current. p may be nil.
func (p *podSource) outdated() bool { return p != nil && p.streamed != nil && p.gap.open }

// remotePodFeed returns a feed of the unfinished pods of other nodes.
func (s *Source) remotePodFeed(f *feed, pods podContents) *dynamicFeed {
	elsewhere := podsElsewhere(s.cfg.Node)
	f.resource, f.contents = "pods", pods
	f.source = kubeapi.Typed(s.cfg.Clients.Core.CoreV1().Pods(metav1.NamespaceAll), func(o *metav1.ListOptions) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if elsewhere(o); o.ResourceVersion == "0" && !f.synced.IsZero() { // "0" accepts a cache that is older than the stream
			o.ResourceVersion = ""
		}
	})
	if s.keyFeed != nil && s.cfg.AnnotatedPod == nil { // a stream lacks Calico's annotations
		f.podSource = &podSource{feed: f, pods: pods, wake: make(chan struct{}, 1)}
	}
	return &dynamicFeed{feed: f, forget: func() { pods.retain(nil) }}
}

// reached records the resourceVersion of an event or a list. The caller holds the Source's mutex.
func (f *feed) reached(version string) {
	if f.podSource != nil {
		f.version, _ = strconv.ParseUint(version, 10, 64) // 0 accepts any current stream
		f.podSource.streamed, f.podSource.displaced = nil, nil
	}
}

// podSources returns those of policy and of egress addresses, if they run. The caller holds s.mu.
func (s *Source) podSources() (out []*podSource) {
	add := func(d *dynamicFeed) {
		if d != nil && d.podSource != nil {
			out = append(out, d.podSource)
		}
	}
	if s.policy != nil {
		add(s.policy.pods)
	}
	if s.egress != nil {
		add(s.egress.pods)
	}
	return out
}

// wakePodSources is called when their inputs may have changed. The caller holds s.mu.
func (s *Source) wakePodSources() {
	for _, p := range s.podSources() {
		p.poke()
	}
}

func (p *podSource) poke() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// streamAccess is all that a connection needs.
type streamAccess struct {
	replicas []podstream.Replica
	secret   []byte
}

// run selects the source until ctx is cancelled.
func (p *podSource) run(ctx context.Context) {
	defer p.endWatch()
	defer p.closeStream()
	var (
		tried    streamAccess
		dialAt   time.Time
		failures int
	)
	for ctx.Err() == nil {
		access, spread, needed := p.check()
		switch {
		case !needed:
			tried, dialAt, failures = streamAccess{}, time.Time{}, 0
		case dialAt.IsZero() || !reflect.DeepEqual(access, tried):
			tried, dialAt, failures = access, time.Now().Add(spread), 0
			continue
		case !time.Now().Before(dialAt):
			if !p.keepsReplica() && !p.connect(ctx, access) && p.stopWatch == nil && p.mustWatch(ctx) {
				p.startWatch(ctx)
			}
			if dialAt = time.Now().Add(podstream.Heartbeat + spread); p.stopWatch != nil {
				failures++
				dialAt = dialAt.Add(reconcile.Backoff(failures, time.Second, maxRedial))
			}
			continue
		}
		var dial <-chan time.Time
		if needed {
			dial = time.After(time.Until(dialAt))
		}
		select {
		case <-ctx.Done():
		case <-p.wake:
		case <-dial:
		}
	}
}

// check reports whether a connection is needed and possible, and returns this agent's delay for it.
func (p *podSource) check() (access streamAccess, spread time.Duration, needed bool) {
	s := p.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.stream != nil && p.stream.fault == nil {
		p.fault, p.staleAt = nil, time.Time{}
		return access, 0, false
	}
	if p.stopWatch == nil && p.staleAt.IsZero() {
		p.staleAt, p.promptAt = time.Now(), time.Time{}
	}
	if !p.synced.IsZero() {
		spread = s.spread(reconnectSpread, maxReconnectSpread)
	}
	access = streamAccess{s.nodes.shards.replicas, s.announceKey}
	read := s.nodes.source != noSource && (len(access.replicas) == 0 || !s.keyFeed.synced.IsZero() || refused(s.keyFeed.failing))
	// If neither the agent nor its replica reaches the API server, another replica is unlikely to.
	outage := s.nodes.reachable.IsZero() && (p.stream == nil || replicaRuns(p.stream.fault))
	return access, spread, read && !outage
}

// keepsReplica reports whether the agent waits for its replica to recover from an outage of the API server. Otherwise the
// first replica that recovers would have to send all pods to the agents of the others.
func (p *podSource) keepsReplica() bool {
	s := p.s
	s.mu.Lock()
	defer s.mu.Unlock()
	connected := p.stream != nil && (replicaRuns(p.stream.fault) || errors.Is(p.stream.fault, errSilent))
	stay := min(time.Duration(s.nodes.table.len())*stayPerNode, maxStay)
	return connected && s.nodes.hadOutage && time.Since(s.nodes.reachable) < stay && time.Since(s.urgedAt) >= urgentFor
}

// connect tries the replicas in random order, and reports whether it adopted a stream.
func (p *podSource) connect(ctx context.Context, access streamAccess) (adopted bool) {
	replicas := slices.Clone(access.replicas)
	rand.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
	fault := errNoReplica
	if len(replicas) > 0 && len(access.secret) < announce.MinKey {
		replicas, fault = nil, errors.New("the agent has no key from the Secret "+announce.SecretName)
	}
	if last := p.stream; last != nil { // the replica that just failed is the least promising
		if i := slices.IndexFunc(replicas, func(r podstream.Replica) bool { return r.Address == last.address }); i >= 0 {
			replicas[i], replicas[len(replicas)-1] = replicas[len(replicas)-1], replicas[i]
		}
	}
	for _, r := range replicas {
		p.s.mu.Lock()
		last := p.stream
		recovered := last != nil && last.fault == nil
		var err error
		if last != nil && last.address == r.Address && replicaRuns(last.fault) {
			err = last.fault // a second connection would report the same
		}
		p.s.mu.Unlock()
		if err == nil && !recovered {
			err = p.open(ctx, r, access.secret)
		}
		if err == nil {
			return true
		}
		if !replicaRuns(fault) || errors.Is(err, errListing) {
			fault = fmt.Errorf("controller %s: %w", r.Address, err)
		}
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.fault = fault
	return false
}

// mustWatch reports whether the watch must start after connect has failed. A watch from every agent costs the API server
// far more than the replicas do. It therefore starts early only if the API server works and the replicas do not.
func (p *podSource) mustWatch(ctx context.Context) bool {
	s := p.s
	s.mu.Lock()
	reachable, first, urgent := s.nodes.reachable, p.synced.IsZero(), time.Since(s.urgedAt) < urgentFor
	spread, recovery := s.spread(switchSpread, maxSwitchSpread), 2*replicaGrace+s.nodes.recovery()
	absence := min(time.Duration(s.nodes.table.len())*absencePerNode, maxAbsence)
	afterOutage := s.nodes.hadOutage && time.Since(reachable) < recovery
	s.mu.Unlock()
	stale, runs := min(time.Since(p.staleAt), time.Since(reachable)), replicaRuns(p.fault)
	switch {
	case reachable.IsZero():
		return false
	case p.staleAt.IsZero() || first && !runs || stale >= recovery+spread: // zero: a stream has failed after it ended the watch
		return true
	case (errors.Is(p.fault, errListing) || runs && afterOutage) && (!urgent && !first || stale < maxUrgentWait):
		return false
	case !urgent && stale < absence+spread:
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, promptAnswer)
	defer cancel()
	if _, err := s.cfg.Clients.PodsVersion(ctx); err != nil {
		p.promptAt = time.Time{}
		return false
	}
	if p.promptAt.IsZero() {
		p.promptAt = time.Now()
	}
	return !runs || min(stale, time.Since(p.promptAt)) >= replicaGrace
}

// startWatch replaces the stream by the watch, unless the stream has recovered.
func (p *podSource) startWatch(ctx context.Context) {
	if _, _, needed := p.check(); !needed || ctx.Err() != nil {
		return
	}
	if p.stream != nil || !errors.Is(p.fault, errNoReplica) {
		p.s.log.Warn("watching all pods, because no controller replica serves them", "watch", p.name, "reason", p.fault)
	}
	p.closeStream()
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	p.s.mu.Lock()
	p.stopWatch, p.staleAt = func() { cancel(); <-done }, time.Time{}
	p.s.mu.Unlock()
	go func() {
		defer close(done)
		p.read(ctx)
	}()
}

func (p *podSource) endWatch() {
	if p.stopWatch == nil {
		return
	}
	p.stopWatch()
	p.stands()
	p.interrupted()
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.stopWatch, p.gap.due = nil, time.Time{}
}

// addStatus sets the source of the pods in st, unless st has one with a fault. The caller holds the Source's mutex.
func (p *podSource) addStatus(st *Status) {
	if st.PodsFault != "" {
		return
	}
	switch c := p.stream; {
	case c != nil && c.fault == nil:
		st.Pods = PodsFromController + " " + c.address
	case c != nil:
		st.Pods, st.PodsFault, st.PodsOutdated = PodsFromController+" "+c.address, c.fault.Error(), true
	case p.stopWatch != nil && errors.Is(p.fault, errNoReplica) && !p.outdated():
		st.Pods = PodsFromWatch
	case p.stopWatch != nil:
		st.Pods, st.PodsFault, st.PodsOutdated = PodsFromWatch, p.fault.Error(), p.outdated()
	case p.fault != nil && !errors.Is(p.fault, errNoReplica):
		st.Pods, st.PodsFault, st.PodsOutdated = PodsFromController, p.fault.Error(), true
	}
}
