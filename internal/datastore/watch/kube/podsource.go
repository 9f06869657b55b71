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
	// stayPerNode times the number of nodes, maxStay at most, is the time after an outage of the API server in which an
	// agent keeps a connection that is not current. It does not apply while a new pod waits.
	stayPerNode, maxStay = 50 * time.Millisecond, time.Minute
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
	keptAt    time.Time  // when keepsReplica last prevented a switch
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
	f.resource = "pods"
	f.contents = pods
	f.source = kubeapi.Typed(s.cfg.Clients.Core.CoreV1().Pods(metav1.NamespaceAll), func(o *metav1.ListOptions) {
		s.mu.Lock()
		defer s.mu.Unlock()
		elsewhere(o)
		if o.ResourceVersion == "0" && !f.synced.IsZero() { // "0" accepts a cache that is older than the stream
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
		f.podSource.streamed = nil
		f.podSource.displaced = nil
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

// dialPlan is the next attempt to get a stream. The zero value means that none is planned.
type dialPlan struct {
	access   streamAccess // a change restarts the backoff
	at       time.Time
	failures int // attempts that left the watch running
}

// run selects the source until ctx is cancelled. It owns the goroutines of the stream and of the watch.
func (p *podSource) run(ctx context.Context) {
	defer p.endWatch()
	defer p.closeStream()
	var plan dialPlan
	for ctx.Err() == nil {
		access, spread, needed := p.check()
		switch {
		case !needed:
			plan = dialPlan{}
			p.sleep(ctx, nil)
		case plan.at.IsZero() || !reflect.DeepEqual(access, plan.access):
			plan = dialPlan{access: access, at: time.Now().Add(spread)}
		case time.Now().Before(plan.at):
			p.sleep(ctx, time.After(time.Until(plan.at)))
		default:
			p.switchSource(ctx, access)
			plan.at = time.Now().Add(podstream.Heartbeat + spread)
			if p.watching() { // the pods are current, so a stream is not urgent
				plan.failures++
				plan.at = plan.at.Add(reconcile.Backoff(plan.failures, time.Second, maxRedial))
			}
		}
	}
}

// sleep waits for a poke, or for the timer, which may be nil.
func (p *podSource) sleep(ctx context.Context, timer <-chan time.Time) {
	select {
	case <-ctx.Done():
	case <-p.wake:
	case <-timer:
	}
}

// switchSource tries to get a current stream, and otherwise considers the watch.
func (p *podSource) switchSource(ctx context.Context, access streamAccess) {
	if p.keepsReplica() {
		p.keptAt = time.Now()
		return
	}
	if adopted := p.connect(ctx, access); adopted {
		return
	}
	if !p.watching() && p.mustWatch(ctx) {
		p.startWatch(ctx)
	}
}

// check reports whether a connection is needed and possible, and returns this agent's delay for it.
func (p *podSource) check() (access streamAccess, spread time.Duration, needed bool) {
	s := p.s
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.streamIsCurrent() {
		p.fault = nil
		p.staleAt = time.Time{}
		return access, 0, false
	}
	if !p.watching() && p.staleAt.IsZero() {
		p.staleAt = time.Now()
		p.promptAt = time.Time{}
	}
	if !p.synced.IsZero() { // the first connection is not delayed
		spread = s.spread(reconnectSpread, maxReconnectSpread)
	}
	access = streamAccess{s.nodes.shards.replicas, s.announceKey}
	// Until the replicas and the key are read, a failed attempt would start the watch without need.
	keyRead := !s.keyFeed.synced.IsZero() || refused(s.keyFeed.failing)
	accessRead := s.nodes.source != noSource && (len(access.replicas) == 0 || keyRead)
	// If neither the agent nor its replica reaches the API server, another replica is unlikely to.
	outage := s.nodes.reachable.IsZero() && (p.stream == nil || replicaRuns(p.stream.fault))
	return access, spread, accessRead && !outage
}

// streamIsCurrent is called with the Source's mutex held.
func (p *podSource) streamIsCurrent() bool { return p.stream != nil && p.stream.fault == nil }

// keepsReplica reports whether the agent waits for its replica to recover from an outage of the API server. Otherwise the
// first replica that recovers would have to send all pods to the agents of the others.
func (p *podSource) keepsReplica() bool {
	s := p.s
	s.mu.Lock()
	defer s.mu.Unlock()
	connected := p.stream != nil && (replicaRuns(p.stream.fault) || errors.Is(p.stream.fault, errSilent))
	stay := min(time.Duration(s.nodes.table.len())*stayPerNode, maxStay)
	afterOutage := s.nodes.hadOutage && time.Since(s.nodes.reachable) < stay
	recovered := connected && p.stream.currentAt.After(s.nodes.reachable) // so the outage is not the cause of its fault
	urgent := time.Since(s.urgedAt) < urgentFor
	return connected && afterOutage && !recovered && !urgent
}

// connect tries the replicas, and reports whether the feed has a current stream. Otherwise it sets p.fault.
func (p *podSource) connect(ctx context.Context, access streamAccess) (adopted bool) {
	replicas := p.dialOrder(access.replicas)
	fault := errNoReplica
	if len(replicas) > 0 && len(access.secret) < announce.MinKey {
		replicas = nil
		fault = errors.New("the agent has no key from the Secret " + announce.SecretName)
	}
	for _, r := range replicas {
		err := p.tryReplica(ctx, r, access.secret)
		if err == nil {
			return true
		}
		// Keep the fault for which mustWatch waits longest: that of a listing replica, then that of a running one.
		if !replicaRuns(fault) || errors.Is(err, errListing) {
			fault = fmt.Errorf("controller %s: %w", r.Address, err)
		}
	}
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	p.fault = fault
	return false
}

// dialOrder shuffles the replicas, which spreads the agents over them. The replica that has just failed comes last.
func (p *podSource) dialOrder(all []podstream.Replica) []podstream.Replica {
	replicas := slices.Clone(all)
	swap := func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] }
	rand.Shuffle(len(replicas), swap)
	if p.stream == nil {
		return replicas
	}
	failed := slices.IndexFunc(replicas, func(r podstream.Replica) bool { return r.Address == p.stream.address })
	if failed >= 0 {
		swap(failed, len(replicas)-1)
	}
	return replicas
}

// tryReplica adopts a stream of r, unless the last stream has recovered meanwhile.
func (p *podSource) tryReplica(ctx context.Context, r podstream.Replica, secret []byte) error {
	p.s.mu.Lock()
	recovered := p.streamIsCurrent()
	var known error // the fault of the present connection to r
	if p.stream != nil && p.stream.address == r.Address {
		known = p.stream.fault
	}
	p.s.mu.Unlock()
	switch {
	case recovered:
		return nil
	case replicaRuns(known):
		return known // a second connection would report the same
	}
	return p.open(ctx, r, secret)
}

// addStatus sets the source of the pods in st, unless st has one with a fault. The caller holds the Source's mutex.
func (p *podSource) addStatus(st *Status) {
	if st.PodsFault != "" {
		return
	}
	noReplica := errors.Is(p.fault, errNoReplica) // normal in a small cluster
	switch {
	case p.stream != nil:
		st.Pods = PodsFromController + " " + p.stream.address
		if p.stream.fault != nil {
			st.PodsFault = p.stream.fault.Error()
			st.PodsOutdated = true
		}
	case p.watching():
		st.Pods = PodsFromWatch
		if !noReplica || p.outdated() {
			st.PodsFault = p.fault.Error()
			st.PodsOutdated = p.outdated()
		}
	case p.fault != nil && !noReplica:
		st.Pods = PodsFromController
		st.PodsFault = p.fault.Error()
		st.PodsOutdated = true
	}
}
