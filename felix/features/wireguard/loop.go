package wireguard

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

const wakeStep = 500 * time.Millisecond

// Run reconciles until ctx is cancelled. It removes nothing when it ends (I3).
func (e *Encryption) Run(ctx context.Context) error {
	e.wake = time.AfterFunc(time.Hour, e.loop.Poke)
	defer e.wake.Stop()
	err := e.loop.Run(ctx)
	e.pass.Lock()
	defer e.pass.Unlock()
	for _, t := range e.tunnels {
		t.closeProbes()
		t.filter.Close()
	}
	e.watcher.stop()
	return err
}

// apply is one pass over both families.
func (e *Encryption) apply(ctx context.Context, resync bool) error {
	e.pass.Lock()
	defer e.pass.Unlock()
	e.mu.Lock()
	in, active := e.in, e.active()
	e.mu.Unlock()
	if !active {
		return nil
	}
	err := e.applyInput(ctx, in, resync)

	e.mu.Lock()
	defer e.mu.Unlock()
	e.unguarded = nil
	for family, t := range e.tunnels {
		if e.reports[family] = t.report(); t.plan != nil && t.plan.required && t.plan.enabled && !t.routed {
			e.unguarded = fmt.Errorf("WireGuard is required, and its rules cannot be programmed: %w", err)
		}
	}
	return err
}

func (e *Encryption) applyInput(ctx context.Context, in input, resync bool) error {
	var taken error
	rulesChanged := e.rulesChanged.Swap(false)
	for _, t := range e.tunnels {
		if rulesChanged {
			t.rules = ruleSpec{}
		}
		previous := t.config.Name
		t.prepare(in)
		taken = errors.Join(taken, t.refuseTakenName(previous))
	}
	// The file comes first, so that the next agent knows about everything in the kernel.
	errs := []error{e.reportUse(in, resync)}
	var next time.Time
	for _, t := range e.tunnels {
		if err := t.apply(ctx, in, resync); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", t, err))
		}
		next = earliest(next, t.next)
	}
	if !next.IsZero() { // rounding lets the probes of many silent peers share a pass
		e.wake.Reset(time.Until(next).Truncate(wakeStep) + wakeStep)
	}
	if errs[0] == nil {
		errs[0] = e.reportUse(in, false)
	}
	return errors.Join(append(errs, taken, e.publish(resync))...)
}

// reportUse updates everything that depends on which families are in use.
func (e *Encryption) reportUse(in input, resync bool) error {
	e.reportPorts()
	e.reportAddresses()
	err := e.save(in.snap.Felix.WireGuard, resync)
	if !e.tunnels[0].inUse() && !e.tunnels[1].inUse() {
		e.watcher.stop()
		return err
	}
	return errors.Join(err, e.watcher.start([2]string{e.tunnels[0].config.Name, e.tunnels[1].config.Name}))
}

// earliest returns the earlier of two times. The zero time means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func (e *Encryption) reportPorts() {
	var ports []uint16
	for _, t := range e.tunnels {
		if t.inUse() {
			ports = append(ports, uint16(t.config.Port))
		}
	}
	if !slices.Equal(ports, e.ports) {
		e.ports = ports
		e.cfg.Agent.SetTunnelPorts(ports)
	}
}

// reportAddresses requests an address for each device until the device is removed, so that no pod gets it earlier.
func (e *Encryption) reportAddresses() {
	want := []model.Tunnel{}
	for family, t := range e.tunnels {
		if t.inUse() {
			want = append(want, model.WireGuardTunnel(family))
		}
	}
	if e.addressed == nil || !slices.Equal(want, e.addressed) {
		e.addressed = want
		e.cfg.Agent.RequestAddresses(want)
	}
}

func (e *Encryption) publish(resync bool) error {
	ends := [2]model.WireGuardEnd{e.tunnels[0].end, e.tunnels[1].end}
	same := e.published != nil && *e.published == ends
	if same && (!resync || ends == [2]model.WireGuardEnd{}) {
		return nil
	}
	e.published = nil
	if err := e.cfg.Agent.PublishKeys(ends); err != nil {
		return fmt.Errorf("publish the public keys: %w", err)
	}
	e.published = &ends
	return nil
}

// Rotate replaces the private keys. The packets to and from a peer are dropped until it has read the new public key.
func (e *Encryption) Rotate() error {
	e.pass.Lock()
	defer e.pass.Unlock()
	defer e.loop.PokeResync()
	rotated := false
	for _, t := range e.tunnels {
		if t.plan == nil || !t.plan.enabled || t.device == nil {
			continue
		}
		if err := e.publish(true); err != nil { // the other nodes would not learn of the new key either
			return err
		}
		if err := t.rotate(); err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
		rotated = true
	}
	if !rotated {
		return errors.New("this node has no WireGuard device; causewayctl status shows whether WireGuard is enabled")
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.reports = [2]report{e.tunnels[0].report(), e.tunnels[1].report()}
	return nil
}
