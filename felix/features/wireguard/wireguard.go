// Package wireguard encrypts the traffic between the pods of different nodes.
//
// Each IP family has a device, a routing table with the other nodes' blocks, routing rules, and an nftables table.
// One rule sends every packet without numbers.WireGuardMark to the table. The device sets that mark on its outer packets,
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
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// maxResync is the longest interval between two full reads of the kernel.
const maxResync = 30 * time.Second

// Agent receives the output of an Encryption.
type Agent interface {
	// RequestAddresses is called with the devices that need an address, after the first snapshot and at each change.
	RequestAddresses([]model.Tunnel)
	// SetTunnelPorts is called when the UDP ports of the devices change.
	SetTunnelPorts([]uint16)
	// PublishKeys makes this node's public keys available to the other nodes. It is called again at each resync.
	PublishKeys([2]model.WireGuardEnd) error
}

// Config holds the dependencies of an Encryption. During a takeover, peers may run Calico. They answer no probes, and
// encrypt as soon as this node has a key.
type Config struct {
	features.Env
	Agent Agent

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
	cfg  Config
	loop *reconcile.Loop

	rulesChanged atomic.Bool // another program has changed the routing rules

	mu        sync.Mutex // guards the fields below
	in        input
	saved     *model.WireGuard // the last configuration, as in the state file; nil if there is none
	needed    bool             // WireGuard was enabled, or a previous agent has left state
	unguarded error            // why required mode is not enforced
	reports   [2]report

	pass      sync.Mutex // held during a pass; guards the fields below
	tunnels   [2]*tunnel
	wake      *time.Timer
	unsaved   bool    // the last write of the state file failed
	watcher   watcher // runs while a family is in use
	ports     []uint16
	addressed []model.Tunnel // nil before the first call of Agent.RequestAddresses
	published *[2]model.WireGuardEnd
}

// New reads the saved configuration. It changes nothing in the kernel.
func New(cfg Config) *Encryption {
	e := &Encryption{cfg: cfg}
	resync := min(cmp.Or(cfg.Resync, maxResync), maxResync)
	e.loop = (&reconcile.Loop{Name: "wireguard", Log: cfg.Log, Apply: e.apply, Resync: resync, MaxBackoff: 5 * time.Second}).Init()
	e.watcher.Watcher = drift.Watcher{
		Log: cfg.Log, Kinds: drift.Link | drift.Address | drift.Sysctl | drift.Route | drift.Rule, Concerns: e.watcher.concerns, Repair: e.loop.PokeResync,
	}
	e.watcher.foreignRule = func() { e.rulesChanged.Store(true); e.loop.Poke() }
	e.saved = load(cfg.StateDir, cfg.Log)
	e.needed = e.saved != nil || leftInKernel()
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

// Needs implements features.Guarded.
func (e *Encryption) Needs() features.Inputs { return features.OwnNode | features.FelixConfiguration }

// Use implements features.Switched.
func (e *Encryption) Use(snap *model.Snapshot) features.Use {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch self := snap.Node(e.cfg.Node); {
	case snap.Felix.WireGuard.Enabled():
		return features.Enabled
	case e.needed || self != nil && self.WireGuard != [2]model.WireGuardEnd{}:
		return features.Leftover
	}
	return features.Unused
}

// Set implements features.Configured.
func (e *Encryption) Set(snap *model.Snapshot) {
	used := e.Use(snap) != features.Unused
	e.mu.Lock()
	defer e.mu.Unlock()
	if !used && e.in.snap == nil {
		e.cfg.Agent.RequestAddresses(nil)
	}
	e.in.snap = snap
	e.needed = used
	e.changed()
}

// changed schedules a pass. e.mu must be held.
func (e *Encryption) changed() {
	if e.active() {
		e.loop.Request()
	}
}

// active reports whether a pass has work. e.mu must be held.
func (e *Encryption) active() bool { return e.needed && e.in.snap != nil }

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

// Wait blocks until the input has been applied, such as the route that keeps a borrowed address out of the tunnel.
// It fails only if required mode is not enforced, so that no pod starts without that protection (I2).
func (e *Encryption) Wait(ctx context.Context) error {
	if err := e.loop.Wait(ctx); err != nil {
		return errors.Join(errors.New("WireGuard is not programmed yet"), err)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.unguarded
}

// FirewallProbes implements features.Firewalled.
func (*Encryption) FirewallProbes(v features.View) []features.Probe {
	device := v.Felix.WireGuard.Device(v.Family)
	if !device.Enabled {
		return nil
	}
	return v.FromNode(model.ProtocolUDP, device.Port, features.Probe{Traffic: fmt.Sprintf("WireGuard (UDP port %d)", device.Port)})
}
