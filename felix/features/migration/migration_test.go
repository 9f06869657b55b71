package migration

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/migration/transfer"
	"github.com/causeway-net/causeway/internal/model"
)

var addresses = []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("fd00::1")}

// holders are the pods of the scripts. "self" was created by the migration m1, and "next" by m2.
var holders = map[string]model.Holder{
	"previous": {Node: "b", Pod: "previous"},
	"self":     {Node: "a", Pod: "self", MigrationUID: "m1"},
	"next":     {Node: "b", Pod: "next", MigrationUID: "m2"},
}

// node implements the dependencies of Migrations for one pod.
type node struct {
	t    *testing.T
	m    *Migrations
	stop context.CancelFunc
	snap model.Snapshot
	slow atomic.Bool // the fabric has not delivered the route of the target

	mu                  sync.Mutex
	jobs                map[string]bool
	route               Route
	journal             bool
	failure             error
	placed              func(model.Placement)
	announced, switched func()
}

func (n *node) locked(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// runs shows a job until it is stopped.
func (n *node) runs(ctx context.Context, name string) {
	n.locked(func() { n.jobs[name] = true })
	<-ctx.Done()
	n.locked(func() { delete(n.jobs, name) })
}

func (n *node) SetStandby(_ model.AttachmentKey, standby bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.failure == nil {
		n.journal = standby
	}
	return n.failure
}

func (n *node) Promote(ctx context.Context, _ model.AttachmentKey) error {
	n.runs(ctx, "promote")
	return ctx.Err()
}

func (n *node) WatchMachine(ctx context.Context, _ model.Endpoint, changed func(model.Placement)) {
	n.locked(func() { n.placed = changed })
	n.runs(ctx, "watch")
}

func (n *node) Send(ctx context.Context, _ transfer.Machine, switched func()) {
	n.locked(func() { n.switched = switched })
	n.runs(ctx, "send")
}

func (n *node) Receive(ctx context.Context, _ transfer.Machine, live <-chan struct{}) {
	go n.runs(ctx, "receive")
	select {
	case <-live:
		n.runs(ctx, "live")
	case <-ctx.Done():
	}
}

func (*node) Arrive(context.Context, model.Endpoint)   {}
func (*node) ignoreGratuitousARP(model.Endpoint) error { return nil }
func (*node) Status(model.AttachmentKey) (int, error)  { return 0, errors.New("no session") }
func (*node) forgetNeighbours(model.Endpoint) error    { return nil }

func (n *node) listen(ctx context.Context, _ model.Endpoint, announced func()) error {
	n.locked(func() { n.announced = announced })
	n.runs(ctx, "listen")
	return nil
}

// restart replaces the agent.
func (n *node) restart() {
	n.stop()
	synctest.Wait()
	n.route = Route{Standby: n.journal}
	n.m = New(Config{
		Env:       features.Env{Log: slog.New(slog.DiscardHandler), Node: "a"},
		Routes:    n,
		Holders:   n,
		Machines:  n,
		Transfers: n,
	})
	n.m.link = n
	n.m.Attach(model.Endpoint{
		Pod: "self", Addresses: addresses, HostInterface: "cali1", Standby: n.journal, Owner: model.AddressOwner{Kind: model.KindVirtualMachine, Name: "vm"},
	})
	n.publish()
	ctx, cancel := context.WithCancel(n.t.Context())
	n.stop = cancel
	m := n.m
	go func() { _ = m.Run(ctx) }() // it returns nil
}

func (n *node) SetPodRoute(_ model.AttachmentKey, r Route)      { n.locked(func() { n.route = r }) }
func (n *node) HasTargetRoute(context.Context, netip.Addr) bool { return !n.slow.Load() }

func (n *node) publish() {
	snap := n.snap
	n.m.Set(&snap)
}

// do applies one event of a script.
func (n *node) do(event []string) {
	switch event[0] {
	case "standby":
		n.journal = true
		n.restart()
	case "restart":
		n.restart()
	case "block": // the active and the alternate holder
		n.snap.Blocks = []model.Block{{Shared: []model.SharedAddress{{Addr: addresses[0], Active: holders[event[1]], Alternate: holders[event[2]]}}}}
		n.publish()
	case "alone":
		n.snap.Blocks = nil
		n.publish()
	case "wireguard":
		n.snap.Felix.WireGuard.Devices[0].Enabled = true
	case "kubevirt":
		n.placed(model.Placement{Location: model.Location(event[1]), Migrations: event[2:]})
	case "fabric":
		n.slow.Store(event[1] == "slow")
	case "rarp":
		n.announced()
	case "signal":
		n.switched()
	case "disk-full":
		n.locked(func() { n.failure = errors.New("no space") })
	case "del":
		if shared := n.m.Detach(model.AttachmentKey{}); shared != (event[1] == "shared") {
			n.t.Errorf("%v: Detach returned %v", event, shared)
		}
	case "warns":
		if all := strings.Join(n.m.Faults().Messages(), "\n"); !strings.Contains(all, event[1]) {
			n.t.Errorf("%v: the warnings are %q", event, all)
		}
	default:
		d, err := time.ParseDuration(event[0])
		if err != nil {
			n.t.Fatal(err)
		}
		time.Sleep(d)
	}
	synctest.Wait()
}

// String returns the route and the running jobs.
func (n *node) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	route := string(n.route.Preference)
	if route == "" {
		route = map[Route]string{{}: "ordinary", {Standby: true}: "standby", {Withdrawn: true}: "withdrawn"}[n.route]
	}
	return strings.Join(append([]string{route}, slices.Sorted(maps.Keys(n.jobs))...), " ")
}

// Each line of a script has an event, and after ":" the expected route and jobs.
const (
	asTarget = `standby: standby listen watch
		block previous self: standby listen watch
		kubevirt arriving m1: standby listen receive watch
	`
	arrived = asTarget + `rarp: elevated live promote receive watch
		block self previous: elevated live receive watch
	`
	asSource = `restart: ordinary
		block self next: demoted watch
		kubevirt leaving m2: demoted send watch
	`
)

var scripts = map[string]string{
	"target": arrived + `kubevirt here: elevated live receive watch
		1m: elevated live receive watch
		alone: elevated
		29s: elevated
		1s: ordinary
		restart: ordinary
		del last: ordinary`,
	"no RARP, and then a late one (calico#13152)": asTarget + `kubevirt here: elevated live promote receive watch
		rarp: elevated live promote receive watch`,
	"failed target": asTarget + `kubevirt elsewhere: standby send watch
		rarp: standby send watch
		signal: standby send watch
		del shared: standby`,
	"target fails after the RARP": arrived + `kubevirt elsewhere: standby send watch
		restart: standby listen watch`,
	"target restarts": arrived + `restart: normal watch
		kubevirt arriving m1: elevated live receive watch`,
	"target restarts without its journal record": "disk-full: ordinary\n" + arrived + `warns journal: elevated live receive watch
		restart: standby listen watch
		kubevirt arriving m1: elevated live receive watch`,
	"target without the API server": `standby: standby listen watch
		block previous self: standby listen watch
		rarp: elevated promote watch
		6s: elevated promote watch
		warns IPAMBlock: elevated promote watch`,
	"source pod is removed before the promotion": asTarget + `block none self: standby listen watch
		kubevirt here: elevated promote watch`,
	"next migration is queued": asTarget + `kubevirt leaving m2: elevated live promote receive watch`,
	"next migration within the convergence time (calico#13161)": arrived + `alone: elevated
		20s: elevated
		block self next: demoted watch
		kubevirt leaving m2: demoted send watch
		20s: demoted send watch`,
	"source": asSource + `signal: demoted send watch
		block next self: demoted send watch
		kubevirt elsewhere: demoted send watch
		400ms: withdrawn send watch
		100ms: standby send watch
		restart: standby listen watch
		kubevirt elsewhere: standby send watch`,
	"source in a slow fabric": "fabric slow: ordinary\n" + asSource + `signal: demoted send watch
		3s: demoted send watch
		fabric converged: demoted send watch
		400ms: demoted send watch
		200ms: standby send watch`,
	"source never gets the route": "fabric slow: ordinary\n" + asSource + `signal: demoted send watch
		5s: demoted send watch
		500ms: standby send watch`,
	"source without a session": asSource + `3s: demoted send watch
		warns session: demoted send watch
		block next self: standby send watch`,
	"source without the API server": asSource + `signal: demoted send watch
		1s: standby send watch`,
	"source relays until WireGuard can follow": "wireguard: ordinary\n" + asSource + `signal: demoted send watch
		1m: demoted send watch
		block next self: demoted send watch
		1s: standby send watch`,
	"source of a failed migration": asSource + `kubevirt here: normal live receive watch
		alone: ordinary`,
	"source of a migration that fails after the RARP": asSource + `signal: demoted send watch
		block next self: demoted send watch
		1s: standby send watch
		kubevirt here: elevated live promote receive watch`,
	"target pod vanishes after the RARP": asSource + `block next self: standby send watch
		block none self: standby listen watch
		kubevirt leaving m2: elevated promote watch`,
	"source misses the switch": `block next self: demoted watch
		kubevirt leaving m2: standby send watch`,
	"source restarts":         asSource + `restart: demoted watch`,
	"source is deleted first": asSource + `del shared: demoted`,
}

func TestScripts(t *testing.T) {
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &node{t: t, stop: func() {}, jobs: map[string]bool{}}
				n.snap.Nodes = []model.Node{{Name: "a", IPv4: netip.MustParsePrefix("192.0.2.1/24")}, {Name: "b", IPv4: netip.MustParsePrefix("192.0.2.2/24")}}
				n.do([]string{"restart"})
				for line := range strings.Lines(script) {
					event, want, _ := strings.Cut(strings.TrimSpace(line), ": ")
					n.do(strings.Fields(event))
					if got := n.String(); got != want {
						t.Fatalf("after %q: %s; want %s", event, got, want)
					}
				}
			})
		})
	}
}
