package offload

import (
	"net"
	"reflect"
	"testing"

	"github.com/vishvananda/netlink"
)

// TestDecide includes the hosts of public bug reports. felix/routing/tunnel tests the detection on the real kernel.
func TestDecide(t *testing.T) {
	eth0 := func(driver string, tunnelTSO bool) []nic {
		return []nic{{name: "eth0", driver: driver, checksum: true, tunnelTSO: tunnelTSO}}
	}
	const vmxnet3 = "driver vmxnet3 of eth0 is not known to work"
	for _, tt := range []struct {
		name, release string
		nics          []nic
		on            bool
		reason        string
	}{
		{"EC2", "6.1.0-28-cloud-amd64", eth0("ena", false), true, "supported by eth0 (ena)"},
		{"KVM", "5.7.0", eth0("virtio_net", false), true, "supported by eth0 (virtio_net)"},
		{"a server", "10.0", eth0("mlx5_core", true), true, "supported by eth0 (mlx5_core)"},
		{"KVM with tunnel offload", "6.17.1", eth0("virtio_net", true), false, "driver virtio_net of eth0 is not known to work with tx-udp_tnl-segmentation"},
		{"calico#3145, flannel#1279: CentOS 7", "3.10.0-1062.el7.x86_64", eth0("virtio_net", false), false, "Linux 3.10.0-1062.el7.x86_64 is not 5.7 or later"},
		{"Flatcar#183", "5.4.35-flatcar", eth0("mlx5_core", true), false, "Linux 5.4.35-flatcar is not 5.7 or later"},
		{"calico#9433, calico#4727: vSphere", "5.15.0-134-generic", eth0("vmxnet3", true), false, vmxnet3},
		{"cilium#21801: vSphere without tunnel segmentation", "5.10.106", eth0("vmxnet3", false), false, vmxnet3},
		{"calico#9433 after ethtool -K eth0 tx off", "5.15.0", []nic{{name: "eth0", driver: "vmxnet3"}}, true, "supported by eth0 (vmxnet3, checksums in software)"},
		{"calico#6842: Azure", "5.15.0-1019-azure", eth0("hv_netvsc", false), false, "driver hv_netvsc of eth0 is not known to work"},
		{
			"calico#11435: a bond", "6.12.54-flatcar", []nic{{name: "eth0", driver: "ixgbe", checksum: true, tunnelTSO: true, bonded: true}},
			false, "driver ixgbe of eth0 is not known to work with tx-udp_tnl-segmentation in a bond",
		},
		{"one of two NICs", "6.1.0", append(eth0("ena", false), eth0("vmxnet3", true)...), false, vmxnet3},
		{"no NIC", "6.1.0", nil, false, "no uplink was found"},
		{"an unparsable release", "next", eth0("ena", false), false, "Linux next is not 5.7 or later"},
	} {
		if got, want := decide(tt.release, tt.nics), (Decision{tt.on, tt.reason}); got != want {
			t.Errorf("%s: got %+v, want %+v", tt.name, got, want)
		}
	}
}

func TestLowerLinks(t *testing.T) {
	var links []netlink.Link
	add := func(name, kind string, master, parent int) *netlink.LinkAttrs {
		links = append(links, &netlink.GenericLink{LinkType: kind, LinkAttrs: netlink.LinkAttrs{
			Index: len(links) + 1, Name: name, MasterIndex: master, ParentIndex: parent, NetNsID: -1, Flags: net.FlagUp,
		}})
		return links[len(links)-1].Attrs()
	}
	lo := add("lo", "device", 0, 0)
	lo.Flags |= net.FlagLoopback
	bridge, bond := add("br0", "bridge", 0, 0), add("bond0", "bond", 0, 0)
	add("bond0.7", "vlan", bridge.Index, bond.Index)
	add("eth0", "device", bond.Index, 0)
	add("eth1", "device", bond.Index, 0).Flags = 0 // a backup that is down
	eth2 := add("eth2", "device", 0, 0)
	add("eth3", "device", 0, 0).Flags = 0
	add("tailscale0", "tuntap", 0, 0)
	foreign := add("net1", "macvlan", 0, eth2.Index)
	foreign.NetNsID = 0
	bonded := []nic{{name: "eth0", bonded: true}, {name: "eth1", bonded: true}}
	for uplink, want := range map[*netlink.LinkAttrs][]nic{
		bridge:  bonded,
		eth2:    {{name: "eth2"}},
		lo:      {bonded[0], bonded[1], {name: "eth2"}},
		foreign: {{name: "net1"}},
	} {
		if got := lowerLinks(links, map[int]bool{uplink.Index: true}); !reflect.DeepEqual(got, want) {
			t.Errorf("below %s: got %+v, want %+v", uplink.Name, got, want)
		}
	}
}
