// Package wireguard encrypts the traffic between the pods of different nodes.
//
// Each IP family has a device, a routing table with the other nodes' blocks, routing rules, and an nftables table.
// One rule sends every packet without model.WireGuardMark to the table. The device sets that mark on its outer packets,
// which therefore follow the main table with its BGP routes.
//
// Switching on: a node configures its peers and then publishes its key. It routes a peer's blocks into the tunnel only
// after a probe of that peer has arrived through the tunnel. Switching off: a node removes its routes, withdraws its
// key, and accepts packets until no other node has a key. In required mode the routes do not wait for probes, and both
// the routing table and nftables drop what cannot be encrypted.
//
// The private key is stored in the device only (I7). All state survives the agent, and the next agent adopts it (I3).
package wireguard

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
	"github.com/causeway-net/causeway/internal/process/task"
)

// maxResync is the longest interval between two full reads of the kernel.
const maxResync = 30 * time.Second

// Config holds the dependencies of an Encryption. A field is required unless it is marked optional.
type Config struct {
	Log      *slog.Logger
	Node     string
	StateDir string
	// ProcSys is the directory of the host's sysctls. Optional: /proc/sys.
	ProcSys string
	// Resync shortens the interval of full reads of the kernel. Optional.
	Resync time.Duration
	// Takeover is set while peers may run Calico. They answer no probes, and encrypt as soon as this node has a key.
	Takeover bool
	// Addresses is called with the devices that need an address, after the first snapshot and at each change.
	Addresses func([]model.Tunnel)
	// Ports is called when the UDP ports of the devices change.
	Ports func([]uint16)
	// Publish makes this node's public keys available to the other nodes. It is called again at each resync.
	Publish func([2]model.WireGuardEnd) error

	holdTime time.Duration // tests replace graceTime as the time for which a withdrawn key is held
}

// input is the desired state.
type input struct {
	snap      *model.Snapshot // has this node
	uplink    int             // the MTU in bytes; 0 if unknown
	addrs     [2]netip.Addr   // of the devices, from IPAM
	addressed bool            // IPAM has reported addrs
	local     []netip.Addr    // addresses of local pods outside the node's blocks
}

// Encryption reconciles the WireGuard state of the node. Its loop starts when WireGuard is first needed.
type Encryption struct {
	cfg   Config
	loop  *reconcile.Loop
	start task.OnDemand

	rulesChanged atomic.Bool // another program has changed the routing rules

	mu        sync.Mutex // guards the fields below
	in        input
	saved     *model.WireGuard // the last configuration, as in the state file; nil if there is none
	searched  bool             // the kernel was searched for the state of a previous agent
	needed    bool             // the loop was started
	requested uint64           // counts the changes of in
	applied   uint64           // requested, at the start of the last finished pass
	unguarded error            // why required mode is not enforced
	passed    reconcile.Cond   // broadcast after each pass
	reports   [2]report
	err       error

	pass      sync.Mutex // held during a pass; guards the fields below
	tunnels   [2]*tunnel
	wake      *time.Timer
	unsaved   bool    // the last write of the state file failed
	watcher   watcher // runs while a family is in use
	ports     []uint16
	addressed []model.Tunnel // nil before the first call of Config.Addresses
	published *[2]model.WireGuardEnd
}

// New reads the saved configuration. It changes nothing in the kernel.
func New(cfg Config) *Encryption {
	e := &Encryption{cfg: cfg}
	resync := min(cmp.Or(cfg.Resync, maxResync), maxResync)
	e.loop = (&reconcile.Loop{Name: "wireguard", Log: cfg.Log, Apply: e.apply, Resync: resync, MaxBackoff: 5 * time.Second}).Init()
	e.start.Run, e.passed.L = e.run, &e.mu
	e.watcher.Watcher = drift.Watcher{
		Log: cfg.Log, Kinds: drift.Link | drift.Address | drift.Sysctl | drift.Route | drift.Rule, Concerns: e.watcher.concerns, Repair: e.loop.PokeResync,
	}
	e.watcher.foreignRule = func() { e.rulesChanged.Store(true); e.loop.Poke() }
	e.saved = load(cfg.StateDir, cfg.Log)
	for family := range e.tunnels {
		t := newTunnel(family, &e.cfg, e.loop, &e.watcher)
		if e.tunnels[family] = t; e.saved != nil && e.saved.Devices[family].Port != 0 {
			t.config = e.saved.Device(family)
		}
	}
	e.reportPorts() // before the first policy, which would otherwise cut the tunnels
	return e
}

func (e *Encryption) String() string { return "wireguard" }

// Set applies a snapshot that Complete has returned. It does not block. A snapshot without this node changes nothing (I4).
func (e *Encryption) Set(snap *model.Snapshot) {
	self := snap.Node(e.cfg.Node)
	if self == nil {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.in.snap = snap
	first := !e.searched
	e.searched = true
	wanted := snap.Felix.WireGuard.Enabled() || self.WireGuard != [2]model.WireGuardEnd{}
	switch {
	case e.needed:
	case wanted || first && (e.saved != nil || leftInKernel()):
		e.needed = true
		e.start.Start()
	case first:
		e.cfg.Addresses(nil)
	}
	e.changed()
}

// changed schedules a pass. e.mu must be held.
func (e *Encryption) changed() {
	if e.needed {
		e.requested++
		e.loop.Poke()
	}
}

// SetMTU sets the uplink's MTU in bytes. 0 is ignored.
func (e *Encryption) SetMTU(uplink int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if uplink > 0 && uplink != e.in.uplink {
		e.in.uplink = uplink
		e.changed()
	}
}

// SetAddrs sets the addresses that IPAM has assigned to the devices.
func (e *Encryption) SetAddrs(addrs [2]netip.Addr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if addrs != e.in.addrs || !e.in.addressed {
		e.in.addrs, e.in.addressed = addrs, true
		e.changed()
	}
}

// SetLocal sets the addresses of local pods that lie outside this node's blocks. The caller must not change the slice.
func (e *Encryption) SetLocal(addrs []netip.Addr) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !slices.Equal(addrs, e.in.local) {
		e.in.local = addrs
		e.changed()
	}
}

// Wait blocks until the input has been applied. It fails only if required mode is not enforced, so that no pod starts
// without that protection (I2).
func (e *Encryption) Wait(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	requested := e.requested
	if err := e.passed.Wait(ctx, func() bool { return e.applied >= requested }); err != nil {
		return errors.Join(errors.New("WireGuard is not programmed yet"), err)
	}
	return e.unguarded
}

// Beside returns a task that runs host, and also the loop once it is needed. A node without WireGuard therefore has no
// goroutine for it. The task removes nothing when it ends (I3).
func (e *Encryption) Beside(host task.Task) task.Task { return e.start.Beside(host) }
