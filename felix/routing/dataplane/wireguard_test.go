package dataplane

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestPodMTUWithWireGuard checks that WireGuard leaves pods an MTU with which they can have IPv6.
func TestPodMTUWithWireGuard(t *testing.T) {
	for _, c := range []struct {
		uplink, configured, want int
		dualStack                bool
	}{{1500, 0, 1420, true}, {1340, 0, 1280, true}, {1300, 0, 1280, true}, {1500, 1200, 1280, true}, {1300, 0, 1240, false}} {
		snap := &model.Snapshot{Pools: []model.Pool{{CIDR: netip.MustParsePrefix("10.0.0.0/16")}}}
		if c.dualStack {
			snap.Pools = append(snap.Pools, model.Pool{CIDR: netip.MustParsePrefix("fd00::/64")})
		}
		snap.Felix.WireGuard.Devices = [2]model.WireGuardDevice{{Enabled: true, MTU: c.configured}, {Enabled: true}}
		if got := PodMTU(snap, c.uplink); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
