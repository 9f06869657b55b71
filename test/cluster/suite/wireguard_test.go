package suite

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
)

// TestWireGuard switches encryption on, to required and off under traffic. No packet may be lost.
func TestWireGuard(t *testing.T) {
	provideWireGuard(t)
	web := daemonSet(t, namespace(t), "web")
	var addresses []netip.Prefix
	for _, p := range web {
		for _, a := range p.Addrs {
			addresses = append(addresses, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	capture := func() traffic.Captured {
		tap, err := traffic.StartCapture(c.ToR(1), addresses...)
		if err != nil {
			t.Fatal(err)
		}
		defer tap.Stop()
		ping(t, ends(web), ends(web))
		return tap.Stop()
	}
	patch := func(ctx context.Context, enabled, required string) {
		text := fmt.Sprintf(`{"metadata":{"annotations":{"causeway-net.github.io/wireguard-required":%s}},"spec":{"wireguardEnabled":%s,"wireguardEnabledV6":%[2]s}}`, required, enabled)
		if _, err := c.Kubectl(ctx, "patch", "felixconfiguration.projectcalico.org", "default", "--type=merge", "-p", text); err != nil {
			t.Error(err)
		}
	}
	t.Cleanup(func() { patch(context.Background(), "null", "null") })

	stop := streams(t, crossRack(t, web)...)
	if seen := capture(); seen.Clear == 0 {
		t.Errorf("without WireGuard the ToR sees no clear packet: %+v", seen)
	}
	patch(t.Context(), "true", "null")
	awaitEncryption(t, fmt.Sprintf("WireGuard, to %d of %[1]d nodes", len(c.Nodes())-1), 2)
	if err := capture().Err(); err != nil {
		t.Error(err)
	}
	ping(t, nodeEnds(), ends(web))
	ping(t, ends(web), nodeEnds())
	ping(t, outside(), ends(web))
	patch(t.Context(), "true", `"true"`)
	awaitEncryption(t, "WireGuard, required", 2)
	patch(t.Context(), "null", "null")
	awaitEncryption(t, "WireGuard", 0)
	stop()
	eventually(t, time.Minute, func() error {
		for _, n := range c.Nodes() {
			for _, a := range []string{"WireguardPublicKey", "WireguardPublicKeyV6", "IPv4WireguardInterfaceAddr", "IPv6WireguardInterfaceAddr"} {
				if got := annotation(t, n, "projectcalico.org/"+a); got != "" {
					return fmt.Errorf("%s still has the annotation %s: %s", n, a, got)
				}
			}
		}
		return nil
	})
}

func awaitEncryption(t *testing.T, text string, count int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := c.AwaitEncryption(ctx, text, count); err != nil {
		t.Fatal(err)
	}
}

func provideWireGuard(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Minute)
	defer cancel()
	undo, err := c.ProvideWireGuard(ctx)
	t.Cleanup(func() {
		if err := undo(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
