// Package kube owns the Kubernetes API as the datastore: the watches of one agent, and what
// they tell made into snapshots. It also answers what the API says of a pod of this node.
//
// Every watch is narrowed by the API server to what this node needs, and what arrives is cut
// to what is used before it is kept. A server that is away, slow or refuses removes nothing
// (I4): an object goes when the server says that it is gone. Nothing polls.
package kube

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// gather is how long the changes that come together are waited for.
	gather = 5 * time.Millisecond
	// refusalGrace is how long the API server must refuse a watch before that is a
	// problem: one that starts refuses what it will allow a moment later.
	refusalGrace = 2 * time.Second
	// secretWait bounds how long a snapshot waits for Secrets that it newly needs.
	secretWait = 2 * time.Second
	// defaultPodWait is how long Workload waits for a pod by default.
	defaultPodWait = 2 * time.Second
)

// Config of a Source.
type Config struct {
	Clients *kubeapi.Clients // required
	Node    string           // required: name of this node
	// SecretNamespace is where Secrets with passwords are; default "kube-system".
	SecretNamespace string
	Log             *slog.Logger // required
	// Publish is called from Run with each snapshot that differs from the one before;
	// required. It must not keep the source waiting for long.
	Publish func(*model.Snapshot)
	// PodWait bounds how long Workload waits for a pod to arrive; default 2 s.
	PodWait time.Duration
	// PodsFile is where the metadata of this node's pods is saved for the next agent. It must not survive a reboot. Optional.
	PodsFile string
	// Policy, if not nil, is called with each change of what concerns policy, one after the
	// other, from a goroutine of Run. Without it nothing of the kind is watched.
	Policy func(*watch.PolicyUpdate)
	// Interface is watch.Options.Interface. Without it no pod has an endpoint before it is attached.
	Interface func(namespace, pod string) string
	// AnnounceKey, if not nil, is called with the key of the Secret announce.SecretName in
	// SecretNamespace when it is read and whenever it changes. It must not wait, nor call back.
	// Without it that Secret is not watched.
	AnnounceKey func([]byte)
	// Service, if not nil, is called with each Service that is new or has changed, and with nil when it is gone, while the
	// BGPConfiguration announces Services; and ServicesRead when all that there are were told. Both must neither wait nor
	// call back.
	Service      func(model.ServiceID, *model.Service)
	ServicesRead func()
	// OwnNode is called with each version of this node's Node, and with nil while there is none. It must not block, call
	// back or change the object. Optional.
	OwnNode func(*corev1.Node)
	// LocalPodsChanged is called when the result of LocalPods may have changed. It must not block or call back. Optional.
	LocalPodsChanged func()
	// AnnotatedPod is called with the addresses in Calico's annotations of another node's pod, while its status has none.
	// It must not block. Optional: the annotations are ignored.
	AnnotatedPod func(node string, p announce.Pod)
	// Egress is called with each egress update, one at a time. It needs Policy. Optional.
	Egress func(*model.EgressUpdate)
	// Dial connects to the controller's pod stream, which also needs AnnounceKey. Optional.
	Dial podstream.DialFunc
	// EgressBefore is watch.Publisher.EgressBefore.
	EgressBefore model.EgressConfig
}

// Source watches the Kubernetes API.
type Source struct {
	cfg       Config
	log       *slog.Logger
	opt       watch.Options
	publisher *watch.Publisher
	wake      chan struct{} // something changed; capacity 1

	feeds      []*feed // those that every agent has, all the time
	ownBlocks  *table[entry]
	borrowed   *table[entry] // blocks that this node borrows from
	pods       *table[pod]
	podFeed    *feed
	namespaces *table[namespace]
	nsFeed     *feed
	policy     *policyFeeds // nil without Config.Policy
	egress     *egressFeeds // nil without Config.Egress
	nodes      *otherNodes
	keyFeed    *feed   // nil without Config.AnnounceKey
	onDemand   []*feed // of feeds and policy.static
	turns      turns
	offset     float64 // from 0 to 1: this agent's position in each spread period

	mu      sync.Mutex // guards what follows, and the state of all feeds and tables
	secrets map[string]*secretFeed
	// allBlocks is the watch of the blocks of all nodes; nil while they are not needed.
	allBlocks *blockFeed
	services  *serviceFeeds // nil while none are announced
	ready     time.Time     // when the first snapshot was published
	revision  uint64        // of the last one
	arrived   chan struct{} // closed when a pod, a namespace or their watch changed
	away      int           // feeds that get no answer
	back      chan struct{} // closed when one of them gets an answer again
	urgedAt   time.Time     // of the last call of Workload
	urged     chan struct{} // closed at the next one

	indexChanged        chan struct{} // closed when mayHaveObjects may have another result
	filtersNamed        bool          // a peer or the mesh has named a BGPFilter
	announceKey         []byte
	streamingRejectedAt time.Time
}

// New makes a Source. It sends nothing yet.
func New(cfg Config) (*Source, error) {
	switch {
	case cfg.Clients == nil:
		return nil, errors.New("kube.Config: Clients is required")
	case cfg.Node == "":
		return nil, errors.New("kube.Config: Node is required")
	case cfg.Log == nil:
		return nil, errors.New("kube.Config: Log is required")
	case cfg.Publish == nil:
		return nil, errors.New("kube.Config: Publish is required")
	case cfg.Egress != nil && cfg.Policy == nil:
		return nil, errors.New("kube.Config: Egress needs Policy")
	case cfg.PodWait < 0:
		return nil, errors.New("kube.Config: PodWait is negative; must be a time, or 0 for 2 s")
	}
	if cfg.PodWait == 0 {
		cfg.PodWait = defaultPodWait
	}
	if cfg.Dial == nil {
		cfg.Dial = new(net.Dialer).DialContext
	}
	if cfg.SecretNamespace == "" {
		cfg.SecretNamespace = watch.DefaultSecretNamespace
	}
	s := &Source{
		cfg: cfg, log: cfg.Log.With("datastore", "kubernetes"),
		opt:  watch.Options{Node: cfg.Node, SecretNamespace: cfg.SecretNamespace, NamespaceLabels: true, OwnBlocks: true, Policy: cfg.Policy != nil, Interface: cfg.Interface},
		wake: make(chan struct{}, 1), secrets: map[string]*secretFeed{}, arrived: make(chan struct{}), back: make(chan struct{}),
	}
	s.opt.CalicoMinor = cfg.Clients.CalicoMinor
	s.publisher = &watch.Publisher{Options: s.opt, Log: s.log, Publish: cfg.Publish, EgressBefore: cfg.EgressBefore}
	s.offset, s.urged = rand.Float64(), make(chan struct{})
	s.indexChanged = make(chan struct{})
	s.turns.token = make(chan struct{}, 1)
	s.addFeeds()
	s.nodes = s.newOtherNodes()
	if cfg.AnnounceKey != nil {
		s.addAnnounceKey(cfg.AnnounceKey)
	}
	if cfg.Policy != nil {
		s.addPolicy(cfg.Policy)
	}
	if cfg.Egress != nil {
		s.addEgress()
	}
	s.markOnDemand()
	return s, nil
}

func (s *Source) String() string { return "watch kubernetes" }

// Run publishes snapshots until ctx is cancelled. The first comes when every kind that a
// snapshot is made of was read once.
func (s *Source) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	// The first request opens the connection that all others share; together each of them
	// would open one.
	first := s.feeds[0]
	running.Go(func() { first.run(ctx) })
	select {
	case <-ctx.Done():
		return nil
	case <-first.tried:
	}
	for _, f := range s.feeds[1:] {
		running.Go(func() { f.run(ctx) })
	}
	running.Go(func() { s.nodes.run(ctx) })
	if s.cfg.PodsFile != "" {
		running.Go(func() { s.savePods(ctx) })
	}
	if s.policy != nil {
		for _, f := range s.policy.static {
			running.Go(func() { f.run(ctx) })
		}
		running.Go(func() { s.policy.policies.Run(ctx) })
	}
	var egressChanged <-chan struct{}
	if s.egress != nil {
		egressChanged = s.egress.wake
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-egressChanged:
			s.FlushEgress()
			continue
		case <-s.wake:
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(gather):
		}
		select { // what came meanwhile is in
		case <-s.wake:
		default:
		}
		if !s.postponeSnapshot() {
			s.update(ctx, &running)
		}
	}
}

// changed asks for another look at everything.
func (s *Source) changed() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// changedAfter asks for another look when time alone will have changed something.
func (s *Source) changedAfter(d time.Duration) { time.AfterFunc(d, s.changed) }

// update makes a snapshot of what is known, once enough is.
func (s *Source) update(ctx context.Context, running *sync.WaitGroup) {
	s.mu.Lock()
	in, synced := s.input()
	if !s.filtersNamed && watch.FiltersNeeded(in.Objects) {
		s.filtersNamed = true
		s.require("bgpfilters")
		in, synced = s.input()
	}
	s.mu.Unlock()
	names, known := watch.SecretsNeeded(in.Objects, s.opt)
	if known {
		s.watchSecrets(ctx, running, names)
	}
	s.watchBlocks(ctx, running, watch.BlocksNeeded(in.Objects))
	s.watchServices(ctx, running, watch.ServicesNeeded(in.Objects))
	if s.policy != nil {
		s.watchPolicy(ctx, running)
	}
	dnsSettled := s.watchDNSServices(ctx, running, &in)
	egressSettled := s.egress == nil || s.watchEgress(ctx, running, &in, synced)
	s.mu.Lock()
	s.addBlocks(&in)
	settled := s.addSecrets(&in, names)
	s.mu.Unlock()
	if !synced {
		s.publisher.Report(in.Problems)
		return
	}
	if !settled || !egressSettled {
		return // soon: changedAfter was called
	}
	s.publisher.Update(in)
	if s.egress != nil {
		s.watchClients(ctx, running)
	}
	s.mu.Lock()
	if s.ready.IsZero() {
		s.ready = time.Now()
	}
	s.revision = s.publisher.Last().Revision
	s.publishedDNSServers(dnsSettled)
	s.mu.Unlock()
}

// input is what the feeds that every agent has say; synced tells that all that are needed
// were read at least once. s.mu is held.
func (s *Source) input() (in watch.Input, synced bool) {
	synced = s.nodes.addTo(&in)
	seen := map[model.Object]bool{}
	for _, f := range s.feeds {
		synced = synced && (!f.needed || !f.synced.IsZero()) && !f.awaited()
		if p, ok := f.problem(); ok {
			in.Problems = append(in.Problems, p)
		}
		objects, ok := f.contents.(*table[entry])
		if !ok {
			continue
		}
		for _, e := range objects.rows {
			if seen[e.key] { // a block of this node's that it borrowed from, too
				continue
			}
			seen[e.key] = true
			e.add(&in)
		}
	}
	if s.policy != nil {
		in.Problems = append(in.Problems, s.policyProblems()...)
	}
	if s.services != nil {
		for _, f := range s.services.feeds {
			if p, ok := f.problem(); ok {
				in.Problems = append(in.Problems, p)
			}
		}
	}
	return in, synced
}

// secretFeed is the watch of one Secret.
type secretFeed struct {
	*feed
	started time.Time
	stop    context.CancelFunc
}

// watchSecrets starts and stops watches, so that those of names are watched.
func (s *Source) watchSecrets(ctx context.Context, running *sync.WaitGroup, names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, f := range s.secrets {
		if !slices.Contains(names, name) {
			f.stop()
			f.end()
			delete(s.secrets, name)
		}
	}
	for _, name := range names {
		if s.secrets[name] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		f := &secretFeed{feed: s.secretFeed(name), started: time.Now(), stop: cancel}
		s.secrets[name] = f
		s.changedAfter(secretWait)
		running.Go(func() { f.run(ctx) })
	}
}

// addSecrets adds what the watches of Secrets say. settled is false while one of them was
// neither read nor refused, for secretWait at most: a password that is on its way is not
// missing. s.mu is held.
func (s *Source) addSecrets(in *watch.Input, names []string) (settled bool) {
	settled = true
	in.Unread = map[string]watch.Unread{}
	for _, name := range names {
		f := s.secrets[name]
		switch {
		case f == nil:
			in.Unread[name] = watch.Unread{Why: "there is no Node " + s.cfg.Node + ", whose labels determine whether this node needs it"}
			continue
		case !f.synced.IsZero():
		case f.failing != nil:
			in.Unread[name] = watch.Unread{Why: f.failing.Error(), Lasting: refused(f.failing)}
			settled = settled && (refused(f.failing) || time.Since(f.started) >= secretWait)
			continue
		default:
			in.Unread[name] = watch.Unread{Why: "the API server has not answered yet"}
			settled = settled && time.Since(f.started) >= secretWait
			continue
		}
		for _, e := range f.contents.(*table[entry]).rows {
			e.add(in)
		}
		if p, ok := f.problem(); ok {
			in.Problems = append(in.Problems, p)
		}
	}
	return settled
}
