// Package gateway follows the gateways of the node's default routes, for BGPPeers with peerDefaultGateway. Package bgp
// selects the peers among them.
package gateway

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/kernel/nodeaddr"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

const (
	resyncInterval = 5 * time.Minute
	retryInterval  = time.Second
)

// Config configures a Finder. All fields are required.
type Config struct {
	Log *slog.Logger
	// File keeps the gateways for the next agent, which may start while their route is missing (I3).
	File string
	// Protocol is that of Causeway's routes.
	Protocol uint8
	// Changed is called by Run after the result of Gateways has changed.
	Changed func()
}

// nodeAddrs are the node's addresses. The zero value disables the Finder.
type nodeAddrs struct{ v4, v6 netip.Addr }

// Finder follows the default gateways. It has no socket and no timer while it is disabled.
type Finder struct {
	cfg Config
	due chan struct{}

	mu       sync.Mutex // guards the fields below
	node     nodeAddrs
	known    []entry
	gateways []bgp.Gateway // known, as Gateways returns it
	err      error
}

// New returns a disabled Finder.
func New(cfg Config) *Finder {
	cfg.Log = cfg.Log.With("reconciler", "gateway")
	return &Finder{cfg: cfg, due: make(chan struct{}, 1)}
}

func (f *Finder) String() string { return "bgp/gateway" }

// Enable follows the gateways of the node. It reads them before it returns, so that the first configuration of a
// restarted agent has all peers (I3).
func (f *Finder) Enable(n *model.Node) {
	f.mu.Lock()
	defer f.mu.Unlock()
	node := nodeAddrs{n.IPv4.Addr(), n.IPv6.Addr()}
	if node == f.node || node == (nodeAddrs{}) {
		return
	}
	if f.node == (nodeAddrs{}) {
		f.load()
	}
	f.node = node
	f.refresh()
	f.wake()
}

// Disable forgets the gateways.
func (f *Finder) Disable() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.node == (nodeAddrs{}) {
		return
	}
	f.node = nodeAddrs{}
	f.known = nil
	f.err = nil
	f.publish()
	f.wake()
}

// Gateways returns the gateways of all default routes, oldest first. The caller must not modify them.
func (f *Finder) Gateways() []bgp.Gateway {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.gateways
}

// Err returns why the gateways may be out of date, or nil.
func (f *Finder) Err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err != nil {
		return fmt.Errorf("cannot follow the default routes; the known gateways stay BGP peers: %w", f.err)
	}
	return nil
}

// Run follows the kernel until ctx is cancelled.
func (f *Finder) Run(ctx context.Context) error {
	// The kernel does not report the IPv4 routes that it removes with a link, an address or a nexthop object.
	events := &drift.Watcher{
		Log: f.cfg.Log, Kinds: drift.Route | drift.Link | drift.Address | drift.Nexthop, MainDefaults: true,
		Concerns: concerns, Repair: f.wake,
	}
	defer events.Stop()
	for {
		changed, next := f.step(events)
		if changed {
			f.cfg.Changed()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-f.due:
		case <-next:
		}
	}
}

// concerns reports whether a change can affect the gateways. The changes of pods and Services cannot (I8).
func concerns(c drift.Change) bool {
	switch c.Kind {
	case drift.Route:
		return c.Table == unix.RT_TABLE_MAIN
	case drift.Link, drift.Address:
		return c.Link != "" && !nodeaddr.Ours(c.Link) && !bgp.ProxyLink(c.Link)
	}
	return true
}

func (f *Finder) wake() {
	select {
	case f.due <- struct{}{}:
	default:
	}
}

// step subscribes and reads the kernel. next fires when another step is due without an event.
func (f *Finder) step(events *drift.Watcher) (changed bool, next <-chan time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.node == (nodeAddrs{}) {
		events.Stop()
		return false, nil
	}
	err := events.Start()
	changed = f.refresh()
	f.err = errors.Join(f.err, err)
	if f.err != nil {
		return changed, time.After(retryInterval)
	}
	wait := resyncInterval
	for _, e := range f.known {
		if !e.expires.IsZero() {
			wait = min(wait, time.Until(e.expires))
		}
	}
	return changed, time.After(wait)
}

// refresh reads the kernel. After an error the known gateways stay.
func (f *Finder) refresh() (changed bool) {
	configured, learned, err := read(f.node, f.cfg.Protocol)
	f.err = err
	if err == nil {
		f.known = merge(f.known, configured, learned, time.Now())
	}
	return f.publish()
}

// publish updates the result of Gateways, and the file.
func (f *Finder) publish() (changed bool) {
	var gateways []bgp.Gateway
	for _, e := range f.known {
		e.Vanished = !e.expires.IsZero()
		e.Diverted = e.Vanished && diverted(e.Gateway)
		gateways = append(gateways, e.Gateway)
	}
	if slices.Equal(gateways, f.gateways) {
		return false
	}
	f.gateways = gateways
	f.cfg.Log.Info("default gateways changed", "gateways", fmt.Sprintf("%+v", gateways))
	data, err := json.Marshal(gateways)
	if err == nil {
		err = rundir.Save(f.cfg.File, data)
	}
	if err != nil {
		f.cfg.Log.Warn("cannot save the default gateways; the next agent uses only those in the kernel", "error", err)
	}
	return true
}

// load reads the previous agent's gateways. A missing or malformed file has none.
func (f *Finder) load() {
	data, _ := os.ReadFile(f.cfg.File)
	if json.Unmarshal(data, &f.known) != nil {
		f.known = nil
	}
}
