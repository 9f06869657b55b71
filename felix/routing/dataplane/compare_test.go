package dataplane

import (
	"net/netip"
	"testing"

	"github.com/causeway-net/causeway/internal/model"
)

// TestOverlayComparisons changes one input at a time. felix/routing/overlay skips a change that the comparisons miss.
func TestOverlayComparisons(t *testing.T) {
	const vxlan = model.TunnelVXLAN4
	snapshot := func() *model.Snapshot {
		s := overlaySnapshot(model.Felix{}, pool4(model.EncapNever, model.EncapAlways))
		s.BlocksKnown = true
		return s
	}
	type same struct{ hops, devices, all bool }
	devicesDiffer := same{hops: true}
	hopsDiffer := same{devices: true}
	bothDiffer := same{}
	restDiffers := same{hops: true, devices: true}
	for name, c := range map[string]struct {
		change func(*model.Snapshot)
		want   same
	}{
		"nothing":               {func(*model.Snapshot) {}, same{true, true, true}},
		"explicit default port": {func(s *model.Snapshot) { s.Felix.VXLANPort = model.DefaultVXLANPort }, same{true, true, true}},

		"port":             {func(s *model.Snapshot) { s.Felix.VXLANPort = 8472 }, devicesDiffer},
		"VNI":              {func(s *model.Snapshot) { s.Felix.VXLANVNI = 7 }, devicesDiffer},
		"MTU":              {func(s *model.Snapshot) { s.Felix.TunnelMTU[vxlan] = 1300 }, devicesDiffer},
		"offload enabled":  {func(s *model.Snapshot) { s.Felix.ChecksumOffload = true }, devicesDiffer},
		"offload disabled": {func(s *model.Snapshot) { s.Felix.ChecksumOffloadBroken = true }, devicesDiffer},

		"mode of the pool": {func(s *model.Snapshot) { s.Pools[0].VXLANMode = model.EncapCrossSubnet }, hopsDiffer},
		"CIDR of the pool": {func(s *model.Snapshot) { s.Pools[0].CIDR = prefix("10.0.0.0/15") }, hopsDiffer},

		"own address":              {func(s *model.Snapshot) { s.Nodes[0].IPv4 = prefix("192.0.2.9/24") }, bothDiffer},
		"further tunnel":           {func(s *model.Snapshot) { s.Pools = append(s.Pools, pool6(model.EncapAlways)) }, bothDiffer},
		"name of a peer":           {func(s *model.Snapshot) { s.Nodes[3].Name = "e" }, bothDiffer},
		"address of a peer":        {func(s *model.Snapshot) { s.Nodes[1].IPv4 = prefix("192.0.2.9/24") }, bothDiffer},
		"tunnel address of a peer": {func(s *model.Snapshot) { s.Nodes[1].Tunnels[vxlan].Addr = addr("10.1.1.3") }, bothDiffer},
		"MAC address of a peer":    {func(s *model.Snapshot) { s.Nodes[1].Tunnels[vxlan].MAC = "66:00:00:00:00:02" }, bothDiffer},
		"removed node":             {func(s *model.Snapshot) { s.Nodes = s.Nodes[:3] }, bothDiffer},

		"external nodes":   {func(s *model.Snapshot) { s.Felix.ExternalNodes = []netip.Prefix{prefix("203.0.113.0/24")} }, restDiffers},
		"IPIP of pods":     {func(s *model.Snapshot) { s.Felix.PodsIPIP = true }, restDiffers},
		"VXLAN of pods":    {func(s *model.Snapshot) { s.Felix.PodsVXLAN = true }, restDiffers},
		"unknown blocks":   {func(s *model.Snapshot) { s.BlocksKnown = false }, restDiffers},
		"owner of a block": {func(s *model.Snapshot) { s.Blocks[1].Node = "c" }, restDiffers},
	} {
		changed := snapshot()
		c.change(changed)
		before, after := NewOverlay(snapshot(), "a"), NewOverlay(changed, "a")
		if got := (same{before.SameHops(after), before.SameDevices(after), before.Equal(after)}); got != c.want {
			t.Errorf("%s: the same are %+v, want %+v", name, got, c.want)
		}
	}

	// Neither overlay detects the offload, so only the setting differs.
	on, off := snapshot(), snapshot()
	on.Felix.ChecksumOffload = true
	off.Felix.ChecksumOffloadBroken = true
	if NewOverlay(on, "a").SameDevices(NewOverlay(off, "a")) {
		t.Error("the devices with and without checksum offload are the same")
	}

	// The node's name determines the MAC address of its device.
	renamed := snapshot()
	renamed.Nodes[0].Name = "a2"
	if NewOverlay(snapshot(), "a").SameDevices(NewOverlay(renamed, "a2")) {
		t.Error("the devices of nodes with different names are the same")
	}

	// Without other nodes, only the set of tunnels differs.
	direct, tunnelled := snapshot(), snapshot()
	direct.Nodes = direct.Nodes[:1]
	tunnelled.Nodes = tunnelled.Nodes[:1]
	direct.Pools[0].VXLANMode = model.EncapNever
	if NewOverlay(direct, "a").SameDevices(NewOverlay(tunnelled, "a")) {
		t.Error("the devices of a single node with and without a tunnel are the same")
	}
}
