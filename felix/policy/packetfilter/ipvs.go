package packetfilter

import (
	"context"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/felix/policy/iptables"
	"github.com/causeway-net/causeway/internal/kernel/drift"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// ipvsLink holds the addresses of Services in kube-proxy's IPVS mode. kube-proxy creates it before the first virtual
// service, and deletes it when it starts in nftables mode. In iptables mode the link stays until a reboot.
const ipvsLink = "kube-ipvs0"

// ipvsBackend is a backend that can apply policy to the backends of IPVS.
type ipvsBackend interface {
	SetIPVS(on bool)
	Written(context.Context) error
}

// ipvsMode makes the backend follow kube-proxy's mode. The loop's goroutine owns its fields after Filter.chosen is closed.
type ipvsMode struct {
	loop    *reconcile.Loop
	guard   *owned.Reconciler
	backend ipvsBackend // nil if none could be created
	on      bool        // the backend's setting
}

func (f *Filter) newIPVSMode() *ipvsMode {
	m := &ipvsMode{loop: (&reconcile.Loop{Name: "IPVS", Log: f.cfg.Log, Apply: f.applyIPVS, Resync: f.cfg.Resync}).Init()}
	m.guard = owned.New(owned.IPVS, f.cfg.Log, m.loop.Poke)
	return m
}

// hasIPVS reports whether kube-proxy runs in IPVS mode.
func hasIPVS() (bool, error) {
	_, err := netlink.LinkByName(ipvsLink)
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read link %s: %w", ipvsLink, err)
	}
	return true, nil
}

// startIPVS returns the first setting of the backend. The backend must start with it, or it would remove the previous
// agent's rules for IPVS (I3). The loop repeats the steps, and reports their errors.
func (f *Filter) startIPVS() bool {
	present, _ := hasIPVS()
	f.ipvs.on = present && (f.nftables || f.ipvs.guard.Sync(context.Background(), iptables.IPVSGuard(f.cfg.Marks), true) == nil)
	return f.ipvs.on
}

// followIPVS runs the loop from the first snapshot on.
func (f *Filter) followIPVS(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-f.chosen:
	}
	defer f.ipvs.guard.Close()
	links := drift.Watcher{
		Log: f.cfg.Log, Kinds: drift.Link, Repair: f.ipvs.loop.Poke,
		Concerns: func(c drift.Change) bool { return c.Kind == drift.Lost || c.Link == ipvsLink },
	}
	if err := links.Start(); err != nil {
		f.cfg.Log.Warn("a change of kube-proxy's mode is detected only at the next resync", "error", err)
	}
	defer links.Stop()
	return f.ipvs.loop.Run(ctx)
}

func (f *Filter) applyIPVS(ctx context.Context, resync bool) error {
	err := f.syncIPVS(ctx, resync)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ipvsErr = err
	return err
}

// syncIPVS updates the backend and the guard table. The guard exists whenever the iptables backend defers packets (I2).
func (f *Filter) syncIPVS(ctx context.Context, resync bool) error {
	m := f.ipvs
	present, err := hasIPVS()
	if err != nil || m.backend == nil {
		return err
	}
	guarded := present && !f.nftables
	if guarded {
		if err := m.guard.Sync(ctx, iptables.IPVSGuard(f.cfg.Marks), resync); err != nil {
			return fmt.Errorf("kube-proxy runs in IPVS mode, and policy cannot be applied to the backends of Services: "+
				"load the kernel's nf_tables modules, or switch kube-proxy to iptables: %w", err)
		}
	}
	if m.on != present {
		m.on = present
		m.backend.SetIPVS(present)
		f.cfg.Log.Info("kube-proxy's mode changed", "ipvs", present)
	}
	if guarded {
		return nil
	}
	return f.removeIPVSGuard(ctx, resync)
}

// removeIPVSGuard removes the guard table, after the rules that need it.
func (f *Filter) removeIPVSGuard(ctx context.Context, resync bool) error {
	if exists, _ := owned.IPVS.Exists(); !exists { // a kernel without nf_tables has no tables
		return nil
	}
	if f.nftables {
		select {
		case <-f.retiring: // nftables has the whole policy, and its chain precedes the guard
		default:
			return nil
		}
	}
	if err := f.ipvs.backend.Written(ctx); err != nil {
		return err
	}
	return f.ipvs.guard.Sync(ctx, nil, resync)
}
