package campaign

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

// The kinds of fault that need Setup.WireGuard.
const keyRotation, deviceRemoved = "key-rotation", "wireguard-removed"

// handshakeRetry is the time after which WireGuard repeats a lost handshake.
const handshakeRetry = 6 * time.Second

// wireGuardFaults never remove the routing rule. Together with rulesRemoved, that would remove every protection.
var wireGuardFaults = []faultKind{
	{keyRotation, false, func(ctx context.Context, f *fault) error { return f.changeKey(ctx, "causewayctl rotate-key") }},
	{deviceRemoved, false, func(ctx context.Context, f *fault) error {
		return f.changeKey(ctx, "ip link delete wireguard.cali", "ip link delete wg-v6.cali", "ip link set wireguard.cali down")
	}},
}

// changeKey waits for the datastore, without which the other nodes cannot read a new key.
func (f *fault) changeKey(ctx context.Context, scripts ...string) error {
	f.datastoreMu.Lock()
	defer f.datastoreMu.Unlock()
	err := f.damage(ctx, scripts...)
	sleep(ctx, repairTime)
	return err
}

var podRanges = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd00:244::/64")}

// startEncryption provides the devices, and starts a capture on each ToR before any agent runs.
func (b *testbed) startEncryption(ctx context.Context) error {
	if !b.WireGuard {
		return nil
	}
	native, err := b.hosts[0].node.HasWireGuard()
	if err != nil {
		return err
	}
	b.wireGuardGo = !native
	for _, h := range b.hosts {
		if err := h.node.ProvideWireGuard(ctx, "wireguard.cali", "wg-v6.cali"); err != nil {
			return err
		}
	}
	if b.has(optionalEncryption) {
		return nil // the traffic is clear until the tunnels are up, and until WireGuard's rule precedes the foreign rules
	}
	return b.startCaptures()
}

func (b *testbed) startCaptures() error {
	for _, tor := range []string{"tor1", "tor2"} {
		c, err := traffic.StartCapture(b.lab.Node(tor), podRanges...)
		if err != nil {
			return err
		}
		c.CountServerPort(portAllowed)
		b.captures = append(b.captures, c)
	}
	return nil
}

// checkCaptures fails if a ToR has seen a clear packet between pods. No fault excuses that.
func (b *testbed) checkCaptures(context.Context) error {
	for _, c := range b.captures {
		if seen := c.Seen(); seen.Clear > 0 {
			return seen.Err()
		}
	}
	return nil
}

// stopCaptures also fails if the captures have missed packets, or have seen no encrypted one.
func (b *testbed) stopCaptures() error {
	if len(b.captures) == 0 {
		return nil
	}
	var sum traffic.Captured
	for _, c := range b.captures {
		sum.Add(c.Stop())
	}
	fmt.Fprintf(b.Out, "the ToRs saw %d encrypted packets, and %d clear packets between pods\n", sum.WireGuard, sum.Clear)
	return sum.Err()
}

// tunnelsUp returns an error if a node uses WireGuard and lacks a tunnel.
func tunnelsUp(w *status.WireGuard) error {
	if w == nil {
		return nil
	}
	var errs []error
	for _, d := range w.Devices {
		if d.Encrypted < len(nodeNumbers)-1 || slices.ContainsFunc(d.NoHandshake, func(node string) bool { return node != staleNodeName }) {
			errs = append(errs, fmt.Errorf("%s has %d of %d tunnels, and no handshake with %q", d.Name, d.Encrypted, d.Nodes, d.NoHandshake))
		}
	}
	return errors.Join(errs...)
}
