// Package watchdog reacts when BFD detects that the path to a BGP peer has failed. It removes the peer from the next
// hops within milliseconds. Then it resets the BGP session, so that graceful restart does not retain the peer's routes.
// After the path recovers, the peer's routes are used again once a new BGP session is established.
package watchdog

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// Config configures a Watchdog. All fields are required.
type Config struct {
	Log    *slog.Logger
	Socket string // path of the BFD process's control socket
	// Established returns, for each established BGP session, the time at which it came up.
	Established func() map[netip.Addr]time.Time
	// Reset closes the BGP session with a peer.
	Reset func(ctx context.Context, peer netip.Addr, reason string) error
	// Avoid replaces the set of next hops that routes must not use.
	Avoid func([]netip.Addr)
}

// Watchdog monitors the paths to BGP peers with BFD.
type Watchdog struct {
	cfg    Config
	client *control.Client
	loop   *reconcile.Loop

	mu    sync.Mutex
	peers map[netip.Addr]peerState
}

// peerState is the watchdog's record of one peer's BFD failures.
type peerState struct {
	losses   uint64
	lostAt   time.Time // time of the last failure that this agent observed; zero if none
	resetFor time.Time // lostAt of the last failure for which the BGP session was reset
	tripped  bool      // a failure hit an established BGP session, and the path has not recovered
}

// New returns a Watchdog without sessions.
func New(cfg Config) *Watchdog {
	w := &Watchdog{cfg: cfg, peers: map[netip.Addr]peerState{}}
	w.loop = (&reconcile.Loop{Name: "watchdog", Log: cfg.Log, Apply: w.apply}).Init()
	w.client = control.NewClient(control.Config{Socket: cfg.Socket, Log: cfg.Log, Changed: w.loop.Poke})
	return w
}

func (w *Watchdog) String() string { return "watchdog" }

// Set replaces the desired BFD sessions. If partial is true, the list may be incomplete, and sessions that a previous
// agent configured are kept. Set does not block.
func (w *Watchdog) Set(watches []bgp.BFDSession, partial bool) {
	want := make([]control.Wanted, 0, len(watches))
	for _, x := range watches {
		want = append(want, control.Wanted{Peer: x.Peer, Local: x.Local, Link: x.Link, Timers: bfd.Timers{
			MinTx: x.Timers.Send, MinRx: x.Timers.Receive, IdleTx: x.Timers.Idle, Mult: x.Timers.Multiplier,
		}})
	}
	w.client.Set(want, partial)
}

// Poke notifies the watchdog that a BGP session changed state. It does not block.
func (w *Watchdog) Poke() { w.loop.Poke() }

// Sessions returns the BFD sessions by peer.
func (w *Watchdog) Sessions() map[netip.Addr]control.Session { return w.client.Sessions() }

// Err returns an error if BFD sessions are configured and the BFD process is unreachable.
func (w *Watchdog) Err() error { return w.client.Err() }

// NoRealtime reports whether the BFD process runs the sessions without real-time priority.
func (w *Watchdog) NoRealtime() bool { return w.client.NoRealtime() }

// Run reacts to BFD state changes until ctx is cancelled. The BFD sessions continue after it returns.
func (w *Watchdog) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { _ = w.client.Run(ctx) })
	defer running.Wait()
	return w.loop.Run(ctx)
}

func (w *Watchdog) apply(ctx context.Context, _ bool) error {
	w.mu.Lock()
	dead, reset := w.evaluate(w.client.Sessions(), w.cfg.Established(), time.Now())
	w.mu.Unlock()
	w.cfg.Avoid(dead)
	var errs []error
	for _, s := range reset {
		w.cfg.Log.Warn("BFD detected a path failure; resetting the BGP session", "peer", s.Peer.String(), "reason", s.Loss.String(), "losses", s.Losses)
		if err := w.cfg.Reset(ctx, s.Peer, "BFD: "+s.Loss.String()); err != nil {
			errs = append(errs, fmt.Errorf("%w; the peer is not used as a next hop meanwhile", err))
			continue
		}
		w.mu.Lock()
		if r, ok := w.peers[s.Peer]; ok {
			r.resetFor = r.lostAt
			w.peers[s.Peer] = r
		}
		w.mu.Unlock()
	}
	return errors.Join(errs...)
}

// evaluate returns the peers to avoid as next hops, and the failed BFD sessions whose BGP session must be reset.
func (w *Watchdog) evaluate(sessions map[netip.Addr]control.Session, established map[netip.Addr]time.Time, now time.Time) (dead []netip.Addr, reset []control.Session) {
	for peer := range w.peers {
		if _, ok := sessions[peer]; !ok {
			delete(w.peers, peer)
		}
	}
	for peer, s := range sessions {
		r, ok := w.peers[peer]
		if ok && s.Losses > r.losses {
			r.lostAt = now
		}
		// Failures from before this agent started are ignored, because its speaker's BGP sessions are newer.
		r.losses = s.Losses
		since, up := established[peer]
		switch {
		case up && since.Before(r.lostAt):
			r.tripped = true
			dead = append(dead, peer)
			if r.resetFor != r.lostAt {
				reset = append(reset, s)
			}
		case up, !s.Failed:
			r.tripped = false
		case r.tripped, s.Loss.Independent:
			// BGP is down too. Routes retained for the peer's graceful restart stay in use only if its BFD may have
			// stopped together with its BGP daemon (RFC 5882, section 4.3.2).
			dead = append(dead, peer)
		}
		w.peers[peer] = r
	}
	slices.SortFunc(dead, netip.Addr.Compare)
	slices.SortFunc(reset, func(a, b control.Session) int { return a.Peer.Compare(b.Peer) })
	return dead, reset
}
