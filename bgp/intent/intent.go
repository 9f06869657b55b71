// Package intent keeps what this node wants of its BGP speaker: it joins the snapshot with what the node alone knows, and
// hands on what bgp.Desired makes of both.
package intent

import (
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/model"
)

// Config holds what an Intent works with. All fields are required.
type Config struct {
	Log    *slog.Logger
	Node   string // this node's name
	RunDir string // folder for what the next agent must know; it does not survive a reboot
	// Links reads the networks of this node's links, by name.
	Links func() (map[string][]netip.Prefix, error)
	// Addresses returns those of this node's links, by name.
	Addresses func() map[string][]netip.Addr
	// Routers returns the peers that were found on links without addresses, and Searching whether there may be more, or
	// more of Workloads.
	Routers   func() map[string]bgp.Router
	Searching func() bool
	// Workloads returns the pods of this node whose labels are known.
	Workloads func() []model.Workload
	// Services returns the routes to Services that this node announces, sorted by prefix.
	Services func() []bgp.Advert
	// Drained reports whether peers are to prefer other nodes.
	Drained func() bool
	// Apply takes the speaker that is wanted now, and the snapshot it was made of. Calls come one after the other.
	Apply func(*bgp.Speaker, *model.Snapshot)
}

// Intent is what this node wants of its speaker. Its methods may be called from anywhere.
type Intent struct {
	cfg        Config
	restarting bool

	mu       sync.Mutex      // guards what follows; Apply is called under it
	snap     *model.Snapshot // nil before the first
	links    []bgp.Link      // as far as a BGPFilter names them
	outside  []netip.Addr    // addresses of this node's pods that none of its blocks covers
	peering  []model.Workload
	pools    pastPools
	down     downSessions
	problems []model.Problem
	speaker  *bgp.Speaker // as it was last worked out, without routes to Services; nil: it cannot be
	adverts  []bgp.Advert // with them
	marked   bool         // the file that says that an agent ran here was written
	applied  bool         // Apply was called once
	awaited  []string     // links whose router is to be a peer, and was not found yet
	synced   bool
}

// New makes an Intent. It hands on nothing before the first Set.
func New(cfg Config) (*Intent, error) {
	i := &Intent{cfg: cfg}
	i.pools.load(filepath.Join(cfg.RunDir, "pools"))
	i.down.load(filepath.Join(cfg.RunDir, "sessions-down"))
	_, err := os.Stat(i.startedFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	i.restarting = err == nil
	i.marked = i.restarting
	return i, nil
}

// Restarting reports whether an earlier agent told peers anything since the node started, so that they may still hold
// our routes and the kernel theirs.
func (i *Intent) Restarting() bool { return i.restarting }

func (i *Intent) startedFile() string { return filepath.Join(i.cfg.RunDir, "started") }

// Mark writes the file that Restarting looks for again, if it was written before.
func (i *Intent) Mark() error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !i.marked {
		return nil
	}
	return os.WriteFile(i.startedFile(), nil, 0o600)
}

// Set takes a new snapshot.
func (i *Intent) Set(snap *model.Snapshot) {
	links, err := i.readLinks(snap)
	i.mu.Lock()
	defer i.mu.Unlock()
	i.snap = snap
	if err != nil { // they stay as they were
		i.cfg.Log.Error("the links that BGPFilters name cannot be read", "error", err)
	} else {
		i.links = links
	}
	i.update()
}

// readLinks reads this node's links where a BGPFilter names one.
func (i *Intent) readLinks(snap *model.Snapshot) ([]bgp.Link, error) {
	if !bgp.AskForLinks(snap.Filters) {
		return nil, nil
	}
	nets, err := i.cfg.Links()
	var out []bgp.Link
	for _, name := range slices.Sorted(maps.Keys(nets)) {
		out = append(out, bgp.Link{Name: name, Nets: nets[name]})
	}
	return out, err
}

// SetOutside names the addresses of this node's pods that none of its blocks covers.
func (i *Intent) SetOutside(addrs []netip.Addr) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.outside = addrs
	i.update()
}

// Moved says that Config.Workloads may return others than before.
func (i *Intent) Moved() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.snap != nil && (!i.applied || !reflect.DeepEqual(i.peering, i.peeringWorkloads())) {
		i.update()
	}
}

func (i *Intent) peeringWorkloads() []model.Workload {
	return bgp.PeeringWorkloads(i.snap, i.cfg.Node, i.cfg.Workloads)
}

// Update asks Config's functions again.
func (i *Intent) Update() {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.update()
}

// Announce says that Config.Services returns others than before. Nothing else depends on them, so that the nodes of the
// cluster are not gone through for one (I8).
func (i *Intent) Announce() {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.speaker == nil {
		i.update()
		return
	}
	i.apply()
}

func (i *Intent) update() {
	if i.snap == nil {
		return // nothing is known yet, which is not the same as nothing wanted
	}
	if i.restarting && !i.applied && i.cfg.Searching() {
		return // without these peers what they told an earlier agent would seem stale (I3)
	}
	i.pools.add(i.snap, i.cfg.Log)
	i.peering = i.peeringWorkloads()
	speaker, problems := bgp.Desired(bgp.Input{
		Snapshot: i.snap, Node: i.cfg.Node, Local: i.outside, Known: i.pools.known, Links: i.links,
		Routers: i.cfg.Routers(), Addresses: i.cfg.Addresses(), Workloads: i.peering,
	})
	for _, p := range problems {
		if !slices.Contains(i.problems, p) {
			i.cfg.Log.Warn("BGP configuration", "problem", p.String())
		}
	}
	i.problems, i.speaker = problems, speaker
	if speaker == nil {
		// A datastore that has lost the Node proves nothing about the pods that run here: the speaker goes on as it was
		// (I3, I4). Before the first there is none.
		return
	}
	i.applied, i.awaited = true, speaker.Awaited
	if !i.marked {
		if err := os.WriteFile(i.startedFile(), nil, 0o600); err != nil {
			i.cfg.Log.Error("the next agent will not know that one ran before it: BGP peers will drop this node's routes until it told them again", "error", err)
		}
		i.marked = true
	}
	speaker.GracefulShutdown = i.cfg.Drained()
	i.apply()
}

// apply hands on the speaker with the routes to Services as they are now.
func (i *Intent) apply() {
	s := *i.speaker
	s.Adverts = bgp.WithServices(i.snap, s.Adverts, i.cfg.Services())
	s.Adverts = bgp.WithSessionsDown(s.Adverts, i.down.routers)
	i.adverts = s.Adverts
	i.cfg.Apply(&s, i.snap)
}

// Synced notes that every known peer has told its routes, and reports whether that proves those of an earlier agent stale.
// It does not where the configuration is unknown, since some peers are then, too (I4).
func (i *Intent) Synced() (proof bool) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.synced = true
	if i.snap != nil && i.snap.BGP.Unknown {
		i.cfg.Log.Warn("the BGP configuration or a password that it names is not known: learned routes of an earlier agent stay until the next start")
		return false
	}
	return true
}

// Status is what an Intent says about itself.
type Status struct {
	Problems []model.Problem // what keeps the node from more
	Adverts  []netip.Prefix
	Awaited  []string // links whose router is to be a peer, and was not found yet
	Synced   bool     // the speaker was in sync with its peers once
}

// Status returns the state.
func (i *Intent) Status() Status {
	i.mu.Lock()
	defer i.mu.Unlock()
	st := Status{Problems: i.problems, Awaited: i.awaited, Synced: i.synced}
	for _, a := range i.adverts {
		st.Adverts = append(st.Adverts, a.Prefix)
	}
	return st
}
