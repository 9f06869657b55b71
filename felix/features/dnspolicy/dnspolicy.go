// Package dnspolicy enforces the rules that have DNS names. It reads the answers of trusted servers, and holds each
// until its addresses are in the client's sets. A node without such rules has no table, socket, process or file for it.
//
// The kernel's sets have no timeouts. Addresses therefore stay while the agent is stopped (I3).
package dnspolicy

import (
	"context"
	"log/slog"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/cache"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/internal/match/domain"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/process/task"
)

// Enforcer is the source of the deltas.
type Enforcer interface {
	// ReconsiderCut is called when an answer allows a new address. It must neither block nor call the Learner.
	ReconsiderCut(netip.Addr)
	// Resume is called when a delta for which Ready has returned false may be applied.
	Resume()
}

// Learner learns the addresses of DNS names. Its methods may be called from any goroutine.
type Learner struct {
	log         *slog.Logger
	enforcer    Enforcer
	starts      chan struct{} // wakes awaitCaptures
	hostChanged chan struct{} // wakes followHost
	flows       *conntrack.Table
	loop        *reconcile.Loop // runs applyTable
	used        atomic.Bool     // the cache has a client
	wake        chan struct{}   // starts the maintenance when used is set

	// These fields belong to the loop.
	table  *owned.Reconciler
	queue  string // capture.QueueStatement
	reader *reader

	file stateFile // belongs to runSaves

	writing sync.Mutex // keeps the order of deltas; taken before mu

	mu       sync.Mutex
	cache    *cache.Cache
	backend  enforce.Backend // nil before Wrap
	synced   bool            // the cache has the whole policy
	settings model.DNS
	servers  model.DNSServers
	clients  map[*cache.Client]*clientState
	upcoming *upcoming // nil unless a delta waits for the capture
	passes   passes
	stopped  bool // no further pass runs
	saves    saves
	health   health
	beat     time.Time // the reader's last heartbeat; zero without a reader
}

// New returns a Learner with the addresses of the previous agent. It changes nothing in the kernel.
func New(env features.Env, enforcer Enforcer) *Learner {
	l := &Learner{
		enforcer:    enforcer,
		starts:      make(chan struct{}, 1),
		hostChanged: make(chan struct{}, 1),
		flows:       conntrack.NewTable(),
		wake:        make(chan struct{}, 1),
		file:        stateFile{path: filepath.Join(env.StateDir, stateFileName), boot: bootID()},
		cache:       cache.New(cache.DefaultLimits),
		servers:     model.DNSServers{Pending: true},
		clients:     map[*cache.Client]*clientState{},
		saves:       saves{wake: make(chan struct{}, 1)},
	}
	l.log = env.Log.With("reconciler", l.String())
	l.passes.ended.L = &l.mu
	l.saves.ended.L = &l.mu
	l.loop = (&reconcile.Loop{Name: l.String(), Log: env.Log, Apply: l.applyTable, Resync: env.Resync, MaxBackoff: 5 * time.Second}).Init()
	l.table = owned.New(owned.DNS, env.Log, l.loop.Poke)
	l.table.Damaged = l.interrupted
	now := time.Now()
	if err := l.file.load(func(r cache.Record) error { return l.cache.Restore(r, now) }); err != nil {
		l.log.Warn("cannot restore all learned addresses", "error", err)
		l.health.loadErr = err
		l.health.loaded = now
	}
	l.updateUsed()
	return l
}

func (l *Learner) String() string { return "DNS policy" }

// Run learns addresses until ctx is cancelled. It must end before the backend, because it drains the queue.
func (l *Learner) Run(ctx context.Context) error {
	// The reader stops before the last save, so that the file has the addresses of all released answers.
	defer l.table.Close()
	defer l.save(true)
	defer func() { _ = l.stopReader() }()
	defer l.endWaits()
	return task.Run(ctx, l.log, l.loop, task.Func("expiry", l.maintain), task.Func("state file", l.runSaves),
		task.Func("capture of new clients", l.awaitCaptures), task.Func("host addresses", l.followHost))
}

// Set applies the settings of a snapshot.
func (l *Learner) Set(snap *model.Snapshot) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !snap.DNSServers.Pending && !sameServers(l.servers, snap.DNSServers) {
		l.servers = snap.DNSServers
		l.requestPass()
	}
	if !snap.FelixUnknown {
		l.cache.SetEpoch(snap.Felix.DNS.CacheEpoch, time.Now())
		l.cache.SetExtraTTL(snap.Felix.DNS.ExtraTTL)
	}
	old := l.settings
	l.settings = snap.Felix.DNS
	l.cache.SetAllPods(l.settings.AllPods)
	if !l.synced || old.AllPods == l.settings.AllPods {
		return
	}
	if changed := l.cache.Resync(); changed {
		l.requestPass()
	}
}

// Resolved implements enforce.Names.
func (l *Learner) Resolved(client, addr netip.Addr) domain.Resolutions {
	if !l.used.Load() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := l.cache.LastOwner(client); c != nil {
		return c.Resolved(addr)
	}
	return nil
}

// Reads implements enforce.Names.
func (l *Learner) Reads(client netip.Addr) bool {
	if !l.used.Load() {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.cache.LastOwner(client)
	return c != nil && c.Watched
}

// updateUsed is called with mu held.
func (l *Learner) updateUsed() {
	l.used.Store(!l.cache.Empty())
	signal(l.wake)
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
