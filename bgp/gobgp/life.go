package gobgp

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	api "github.com/osrg/gobgp/v3/api"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/carrier"
	"github.com/causeway-net/causeway/bgp/child"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// life is one life of the speaker. Two goroutines share it: the one of Run takes the speaker's
// events and passes the routes on; the loop's brings the speaker to the desired state.
type life struct {
	r       *Reconciler
	log     *slog.Logger
	inst    Instance
	client  api.GobgpApiClient
	loop    *reconcile.Loop
	started time.Time
	// hold: routes are collected until the table is complete, since the kernel still has
	// those of an earlier life.
	hold bool
	// identityChanged is set when the life ends because this speaker shall be somebody else
	// to its peers: another AS number or router id. Written by the loop before it ends.
	identityChanged bool

	syncNow chan struct{} // from the loop: the table is complete
	over    chan outcome  // from the loop: the life must end

	// The loop's alone.
	peers     map[netip.Addr]bgp.Peer // what was added to the speaker
	returning map[netip.Addr]bool     // whether it was added with the restart bits
	replacing map[netip.Addr]*replacement
	adverts   []bgp.Advert // what the speaker was told of our own; by Prefix
	policy    appliedPolicy
	choreo    choreography
	wake      *time.Timer
	links     map[netip.Addr]*peerLink
	carrier   *carrier.Monitor

	martianAt time.Time                    // when a martian route was last logged; emit's alone
	linkLocal map[netip.Addr]linkLocalPeer // link-local peers, with their links; emit's alone
	parallel  map[netip.Prefix][]*api.Path // see trackParallel; emit's alone
	decoded   []change                     // the buffer of take
	retention retention
	egress    egressRoutes

	stalls stalls

	counting sync.Mutex // held during a read of the counts; guards countsAt
	countsAt time.Time  // the end of the last read

	mu        sync.Mutex
	gateAddr  netip.Addr // whose session is no peer's
	sessions  map[netip.Addr]*session
	locals    map[netip.Prefix]bool // prefixes whose best path came over the API
	synced    bool
	counts    map[netip.Addr]counts
	countedAt time.Time            // the start of the read that returned counts
	countsOld bool                 // a later read has failed
	failures  map[netip.Addr]error // why a peer could not be added
	marked    time.Time            // since when what is announced carries the marks of a graceful shutdown; zero: it does not
	silent    bool                 // no path of our own is announced
	evaluator func() *evaluator    // of the applied policies, built on first use; nil before the first policy

	deferring  bool      // End-of-RIB is deferred until the peers are back from our restart
	endOfRIBAt time.Time // when the last deferred End-of-RIB was queued
}

type outcome struct {
	end end
	err error
}

// session is what the events told about one peer.
type session struct {
	state       api.PeerState_SessionState
	since       time.Time  // of the state
	asn         uint32     // the peer's, as it said last
	id          netip.Addr // the peer's BGP identifier
	families    familySet  // that the present session may carry
	eors        familySet  // whose End-of-RIB was received in it
	early       earlyUpdate
	graceful    capability
	restartTime time.Duration // of the peer's capability; 0: not known
	stale       bool          // the speaker still holds routes of the session before
	staleUntil  time.Time     // until when the speaker may hold routes of the last session
	flaps       int           // how often an established session ended in this life
	// rest: it went down, at idled, and is to be woken (hasten.go) as often as is allowed.
	rest           rest
	overMaxPrefix  bool // the peer exceeded its prefix limit (maxprefix.go)
	internal       bool // it is of this node's AS, and must not be
	idled          time.Time
	ends, refusals allowance

	established   time.Time // the start of the last session
	downSince     time.Time // its end, or the peer's first state in this life
	collided      bool      // the last session may have lost a connection collision (retain.go)
	lost          int       // flaps without the collisions
	linkLookup    time.Time // the start of the session whose link was looked up
	downLink      string    // the peer's link, while it is down
	notifications uint64    // sent to the peer before the end of the last session
	examined      int       // flaps when the end of a session was last examined
	dead          bool      // the last session did not end in a graceful restart (deadpeer.go)
}

func (s *session) up() bool { return s != nil && s.state == api.PeerState_ESTABLISHED }

// connected reports whether the peer may consider the session established.
func (s *session) connected() bool { return s != nil && s.state >= api.PeerState_OPENCONFIRM }

// eor reports whether the peer has sent End-of-RIB for every family of the session (RFC 4724, section 2).
func (s *session) eor() bool { return s.eors != 0 && s.families&^s.eors == 0 }

// familySet is a set of unicast address families.
type familySet uint8

func setOf(families ...*api.Family) (s familySet) {
	for _, f := range families {
		if unicast(f) {
			s |= 1 << f.Afi
		}
	}
	return s
}

// capability says whether the peer announced graceful restart, and so sends End-of-RIB.
type capability uint8

const (
	unknown capability = iota
	able
	unable
)

// live runs one life to its end. It always returns a life.
func (r *Reconciler) live(ctx context.Context, inst Instance, hold bool) (*life, end, error) {
	l := &life{
		r: r, log: r.log, inst: inst, hold: hold, started: time.Now(),
		syncNow: make(chan struct{}, 1), over: make(chan outcome, 1),
		peers:     map[netip.Addr]bgp.Peer{},
		returning: map[netip.Addr]bool{},
		replacing: map[netip.Addr]*replacement{},
		links:     map[netip.Addr]*peerLink{},
		sessions:  map[netip.Addr]*session{},
		locals:    map[netip.Prefix]bool{},
		counts:    map[netip.Addr]counts{},
	}
	stop := ctx.Done()
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() {
		select {
		case <-stop:
			l.linger(ctx)
			cancel()
		case <-ctx.Done():
		}
	})

	dial, done := context.WithTimeout(ctx, callTimeout)
	conn, err := inst.Dial(dial)
	done()
	if err != nil {
		return l.ended(ctx, outcome{endFailed, fmt.Errorf("speaker: %w", err)})
	}
	defer conn.Close()
	l.client = api.NewGobgpApiClient(conn)
	events := make(chan *api.WatchEventResponse, 1024)
	watchErr := make(chan error, 1)
	watching := make(chan struct{})
	wg.Go(func() { watchErr <- l.watch(ctx, events, watching) })

	// Nothing is told to the speaker before the watch stands, so that no event is missed.
	select {
	case <-watching:
	case err := <-watchErr:
		return l.ended(ctx, outcome{endFailed, err})
	case <-ctx.Done():
		return l, endCancelled, nil
	}
	l.loop = (&reconcile.Loop{
		Name: "bgp", Log: r.cfg.Log, Apply: l.apply, MaxBackoff: 5 * time.Second,
	}).Init()
	l.wake = time.AfterFunc(time.Hour, l.loop.Poke)
	defer l.wake.Stop()
	l.carrier = carrier.NewMonitor(l.loop.Poke)
	wg.Go(func() { l.carrier.Run(ctx) })
	r.mu.Lock()
	r.life = l
	r.mu.Unlock()
	wg.Go(func() {
		if err := l.heartbeat(ctx); err != nil {
			l.finish(outcome{endFailed, err})
			conn.Close() // ends the calls that wait for the speaker
		}
	})
	wg.Go(func() {
		defer l.choreo.abandon()
		_ = l.loop.Run(ctx)
	})
	return l.ended(ctx, l.emit(ctx, events, watchErr))
}

// ended turns what looks like a failure into what it was: the end of the process or of the agent.
func (l *life) ended(ctx context.Context, o outcome) (*life, end, error) {
	if ctx.Err() != nil {
		return l, endCancelled, nil
	}
	if o.end == endFailed {
		// The connection breaks a moment before the process is known to be dead.
		select {
		case <-l.inst.Died():
			o = outcome{end: endDied}
		case <-time.After(200 * time.Millisecond):
		}
	}
	return l, o.end, o.err
}

// watch reads the speaker's events until ctx is cancelled or the stream breaks.
func (l *life) watch(ctx context.Context, events chan<- *api.WatchEventResponse, watching chan<- struct{}) error {
	stream, err := l.client.WatchEvent(metadata.AppendToOutgoingContext(ctx, child.PackedKey, "1"), &api.WatchEventRequest{
		Peer: &api.WatchEventRequest_Peer{},
		Table: &api.WatchEventRequest_Table{Filters: []*api.WatchEventRequest_Table_Filter{
			{Type: api.WatchEventRequest_Table_Filter_BEST, Init: true},
			{Type: api.WatchEventRequest_Table_Filter_EOR, Init: true},
		}},
	}, grpc.MaxCallRecvMsgSize(1<<30))
	for err == nil {
		var ev *api.WatchEventResponse
		if ev, err = stream.Recv(); err != nil {
			break
		}
		if p := ev.GetPeer(); p != nil && p.Type == api.WatchEventResponse_PeerEvent_END_OF_INIT && watching != nil {
			close(watching)
			watching = nil
			continue
		}
		select {
		case events <- ev:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return fmt.Errorf("speaker: watch: %w", err)
}

// flushAfter is how long changes are gathered into one update.
const flushAfter = 5 * time.Millisecond

// maxPending bounds the changes of one update.
const maxPending = 8192

// emit passes events on until the life is over.
func (l *life) emit(ctx context.Context, events <-chan *api.WatchEventResponse, watchErr <-chan error) outcome {
	var (
		table   map[netip.Prefix]model.Route // while holding
		pending = map[netip.Prefix][]model.NextHop{}
		flush   = time.NewTimer(time.Hour)
	)
	flush.Stop()
	defer flush.Stop()
	if l.hold {
		table = map[netip.Prefix]model.Route{}
	}
	collect := func(changes []change) {
		for _, c := range changes {
			switch {
			case table == nil:
				if len(pending) == 0 {
					flush.Reset(flushAfter)
				}
				pending[c.prefix] = c.hops
			case len(c.hops) == 0:
				delete(table, c.prefix)
			default:
				table[c.prefix] = model.Route{Prefix: c.prefix, NextHops: c.hops}
			}
		}
	}
	send := func() {
		if len(pending) == 0 {
			return
		}
		u := model.RouteUpdate{Set: make([]model.Route, 0, len(pending))}
		for p, hops := range pending {
			if len(hops) == 0 {
				u.Delete = append(u.Delete, p)
			} else {
				u.Set = append(u.Set, model.Route{Prefix: p, NextHops: hops})
			}
		}
		clear(pending)
		l.r.cfg.Routes(u)
	}
	for {
		select {
		case ev := <-events:
			collect(l.withEgress(ctx, ev, l.retain(l.take(ctx, ev))))
			if len(pending) >= maxPending {
				send()
			}
		case now := <-l.retention.poll:
			collect(l.expire(now))
		case <-l.egress.poll:
			collect(l.refreshEgress(ctx))
		case <-flush.C:
			send()
		case <-l.syncNow:
			// The End-of-RIBs that made the loop decide came through here, behind the routes.
			collect(l.refreshEgress(ctx))
			send()
			if table != nil {
				l.retainMesh(table, time.Now())
				routes := make([]model.Route, 0, len(table))
				for _, r := range table {
					routes = append(routes, r)
				}
				table = nil
				l.r.cfg.Replace(routes)
			}
			l.mu.Lock()
			l.synced = true
			l.mu.Unlock()
			l.r.cfg.Synced()
			l.log.Info("routes are in sync with the peers", "after", time.Since(l.started).Round(time.Millisecond))
			l.r.changed()
		case o := <-l.over:
			return o
		case <-l.inst.Died():
			send()
			return outcome{end: endDied}
		case err := <-watchErr:
			return outcome{endFailed, err}
		case <-ctx.Done():
			return outcome{end: endCancelled}
		}
	}
}

// take keeps the books for one event, and returns what changed among the learned routes.
// The result is valid until the next call.
func (l *life) take(ctx context.Context, ev *api.WatchEventResponse) []change {
	if p := ev.GetPeer(); p != nil {
		if a, err := netip.ParseAddr(p.Peer.GetState().GetNeighborAddress()); err == nil && linkLocal(a) {
			return l.refreshLinkLocal(ctx)
		}
		l.takePeer(p.Peer)
		return nil
	}
	paths := ev.GetTable().GetPaths()
	if len(paths) == 1 && isEOR(paths[0]) {
		l.takeEOR(paths[0])
		return nil
	}
	l.trackParallel(paths)
	clear(l.decoded)
	l.decoded = decode(l.decoded[:0], paths, l.linksOf)
	for _, c := range l.decoded {
		if c.martian && time.Since(l.martianAt) >= time.Minute {
			l.martianAt = time.Now()
			l.log.Warn("received a route to a martian prefix (loopback, link-local, multicast); such routes are not installed",
				"prefix", c.prefix.String(), "peer", c.path.NeighborIp)
		}
		if c.local {
			l.mu.Lock()
			l.locals[c.prefix] = true
			l.mu.Unlock()
		} else if l.isLocal(c.prefix) {
			l.mu.Lock()
			delete(l.locals, c.prefix)
			l.mu.Unlock()
		}
	}
	return l.decoded
}

// isLocal is called from the goroutine that alone changes locals.
func (l *life) isLocal(p netip.Prefix) bool { return l.locals[p] }

func (l *life) takePeer(p *api.Peer) {
	a, err := netip.ParseAddr(p.GetState().GetNeighborAddress())
	if err != nil {
		return
	}
	a = a.Unmap()
	state := p.State.SessionState
	now := time.Now()
	l.mu.Lock()
	if a == l.gateAddr {
		l.mu.Unlock()
		return
	}
	s := l.sessions[a]
	if s == nil {
		s = &session{}
		l.sessions[a] = s
	}
	was, lasted := s.state, now.Sub(s.since)
	down := awake
	switch {
	case state != api.PeerState_IDLE:
	case was == api.PeerState_ESTABLISHED:
		down = ended
		if s.collided = l.mayCollide(s, now); !s.collided {
			s.lost++
		}
	// It was refused, as by one that rests, or what it had told was kept for its restart and
	// that time is over.
	case was == api.PeerState_OPENSENT, was == api.PeerState_OPENCONFIRM, s.flaps > 0 && (was == api.PeerState_ACTIVE || was == state):
		down = refused
	}
	if down != awake {
		s.rest, s.idled = down, now
	}
	s.overMaxPrefix, s.internal = s.overMaxPrefix || overMaxPrefix(p), s.internal || unexpectedIBGP(p)
	s.asn = cmp.Or(p.State.GetPeerAsn(), s.asn)
	if id, err := netip.ParseAddr(p.State.GetRouterId()); err == nil {
		s.id = id
	}
	if was != state {
		s.state, s.since = state, now
		if was == api.PeerState_ESTABLISHED || s.downSince.IsZero() {
			s.downSince = now
		}
		if state == api.PeerState_ESTABLISHED {
			s.families, s.eors = setOf(families(a)...), 0
			s.early = earlyUpdate{}
			s.graceful, s.restartTime, s.stale = unknown, 0, false
			s.refusals = allowance{}
			s.established, s.dead = now, false
		} else if was == api.PeerState_ESTABLISHED {
			s.flaps++
			if until := now.Add(s.restartTime); !s.dead && until.After(s.staleUntil) {
				s.staleUntil = until
			}
		}
	}
	restartTime, lost, collided := s.restartTime, s.lost, s.collided
	l.mu.Unlock()
	switch {
	case down == refused:
		l.loop.Poke()
	case was == state:
	case state == api.PeerState_ESTABLISHED:
		l.r.mu.Lock()
		l.r.grace[a] = time.Time{} // its restart is over
		l.r.mu.Unlock()
		l.log.Info("session is up", "peer", a.String())
		l.loop.Poke()
		l.r.changed()
	case was == api.PeerState_ESTABLISHED:
		l.log.Warn("session is down", "peer", a.String(), "after", lasted.Round(time.Millisecond))
		if peer, ok := configOf(l.r.desired(), a); ok && peer.Workload == "" {
			l.r.mu.Lock()
			l.r.lastSession = now
			l.r.mu.Unlock()
		}
		continues := collided && l.retention.restarts[a] != nil // the restart before the collision
		// Events do not say whether the end was graceful. The state of link-local peers does, and must: it is read
		// ahead of the events.
		if peer, ok := configOf(l.r.desired(), a); ok && !continues && (p.GracefulRestart == nil || p.GracefulRestart.PeerRestarting) {
			l.retention.begin(peer, now, restartTime, lost)
		}
		l.loop.Poke()
		l.r.changed()
	}
}

func (l *life) takeEOR(p *api.Path) {
	l.mu.Lock()
	for _, a := range l.sourcesOf(p) {
		if s := l.sessions[a]; s != nil {
			s.eors |= setOf(p.Family)
		}
	}
	l.mu.Unlock()
	l.loop.Poke()
}

// established returns the added peers that have a session.
func (l *life) established() map[netip.Addr]bgp.Peer {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[netip.Addr]bgp.Peer{}
	for a, p := range l.peers {
		if l.sessions[a].up() {
			out[a] = p
		}
	}
	return out
}

// youngest returns the added peer whose session came up last, and when; the zero Addr when
// there is no session.
func (l *life) youngest() (a netip.Addr, at time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for b := range l.peers {
		if s := l.sessions[b]; s.up() && s.since.After(at) {
			a, at = b, s.since
		}
	}
	return a, at
}

// complete reports whether the life came to rest.
func (l *life) complete() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.synced
}

// finish ends the life; the first reason counts.
func (l *life) finish(o outcome) {
	select {
	case l.over <- o:
	default:
	}
}
