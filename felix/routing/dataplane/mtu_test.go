package dataplane

import (
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

func TestOversizedMTUs(t *testing.T) {
	snap := twoNodes()
	snap.Felix.TunnelMTU = [model.Tunnels]int{1481, 1451, 9000}
	snap.Felix.WireGuard.Devices[1].MTU = 1421
	check := func(want string) {
		t.Helper()
		got := OversizedMTUs(snap, 1500)
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := OversizedMTUs(snap, 1501); got != nil {
			t.Errorf("an exact fit: %q", got)
		}
	}
	check("")
	snap.Pools[0].VXLANMode = model.EncapCrossSubnet
	check("vxlanMTU is 1451, but the uplink's MTU of 1500 leaves only 1450")
	snap.Felix.VXLANOff = true
	check("")
	snap.Pools[0].IPIPMode = model.EncapAlways
	check("ipipMTU is 1481")
	snap.Felix.TunnelMTU[model.TunnelIPIP] = 0
	check("")
	snap.Felix.WireGuard.Devices[1].Enabled = true
	check("wireguardMTUV6 is 1421")
}
