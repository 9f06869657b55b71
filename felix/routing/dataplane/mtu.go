package dataplane

import (
	"fmt"

	"github.com/causeway-net/causeway/internal/model"
)

// mtuFields are the FelixConfiguration fields of the tunnels' MTUs.
var mtuFields = [model.AddressedTunnels]string{"ipipMTU", "vxlanMTU", "vxlanMTUV6", "wireguardMTU", "wireguardMTUV6"}

// OversizedMTUs returns a warning for each tunnel in use whose configured MTU does not fit the uplink's.
func OversizedMTUs(snap *model.Snapshot, uplink int) (out []string) {
	var configured [model.AddressedTunnels]int
	for i := range snap.Pools {
		if t, mode := encapsulation(&snap.Pools[i], &snap.Felix); mode != model.EncapNever {
			configured[t] = snap.Felix.TunnelMTU[t]
		}
	}
	for f, device := range snap.Felix.WireGuard.Devices {
		if device.Enabled {
			configured[model.WireGuardTunnel(f)] = device.MTU
		}
	}
	for t, mtu := range configured {
		overhead := model.Tunnel(t).Overhead()
		if mtu > 0 && mtu+overhead > uplink {
			out = append(out, fmt.Sprintf("FelixConfiguration: %s is %d, but the uplink's MTU of %d leaves only %d, so large packets are fragmented or lost; "+
				"remove the field or raise the uplink's MTU to %d, and restart pods that have a larger MTU than the tunnel", mtuFields[t], mtu, uplink, uplink-overhead, mtu+overhead))
		}
	}
	return out
}
