// Package offload decides whether a VXLAN device may use transmit checksum offload. Offload lets the kernel encapsulate
// up to 64 KiB at once. It is on only if the kernel, all NICs of the underlay and the host's NAT rules are known to work
// with it.
//
// The decision depends only on the kernel's state, so a restarted agent makes the same decision.
package offload

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/process/rundir"
)

// Tunnel describes the outer packets of a VXLAN device.
type Tunnel struct {
	Local netip.Addr
	Port  int
	Peers []netip.Addr
}

// Decision is the setting, and its reason as a phrase for `causewayctl status`.
type Decision struct {
	On     bool
	Reason string
}

// Detector makes the decisions of one node. It is not safe for concurrent use.
type Detector struct {
	// NATFile is created when NAT of outer packets is detected, and keeps offload off for the next agents. It must not
	// survive a reboot. Optional.
	NATFile string

	sawNAT bool
}

// Detect decides for the network namespace of the calling thread. If a read fails, offload is off.
func (d *Detector) Detect(t Tunnel) Decision {
	var host unix.Utsname
	unameErr := unix.Uname(&host)
	nics, err := readNICs(t)
	if err = errors.Join(unameErr, err); err != nil {
		return Decision{Reason: "cannot read the uplinks: " + err.Error()}
	}
	decision := decide(unix.ByteSliceToString(host.Release[:]), nics)
	if !decision.On {
		return decision
	}
	// Conntrack entries expire, but the rule that created them stays. The result is therefore kept.
	if _, err := os.Stat(d.NATFile); err != nil && !d.sawNAT {
		if d.sawNAT, err = sourceNAT(t); err != nil {
			return Decision{Reason: "cannot read the conntrack table: " + err.Error()}
		}
		if !d.sawNAT {
			return decision
		}
		if d.NATFile != "" {
			_ = rundir.Save(d.NATFile, nil) // without the file, the next agent detects the NAT again
		}
	}
	return Decision{Reason: fmt.Sprintf("a NAT rule of the host changed the source of VXLAN packets since boot; exempt UDP port %d from it", t.Port)}
}

// nic is a link at the bottom of the underlay, below any bond, bridge or VLAN.
type nic struct {
	name, driver string
	checksum     bool // transmit checksum offload is on
	tunnelTSO    bool // the NIC segments UDP tunnel packets
	bonded       bool
}

// support is what a driver does with an encapsulated packet that needs a checksum or segmentation.
type support uint8

const (
	// unknown includes vmxnet3, which loses such packets on some ESXi versions and ports (projectcalico/calico#9433), and
	// NICs that parse the tunnel's headers in firmware.
	unknown support = iota
	// software drivers have no checksum offload in hw_enc_features. The kernel then segments and computes the inner
	// checksum (netif_skb_features, net/core/dev.c), so the NIC receives the same packets as without offload.
	software
	// generic drivers compute a checksum at any offset (NETIF_F_HW_CSUM).
	generic
)

var drivers = map[string]support{
	"e1000": software, "e1000e": software, "ena": software, "gve": software, "tg3": software, "virtio_net": software,
	"igb": generic, "igc": generic, "ixgbe": generic, "mlx5_core": generic, "veth": generic,
}

// objection returns why the NIC prevents offload, or "".
func (n nic) objection() string {
	switch s := drivers[n.driver]; {
	case !n.checksum: // the kernel computes all checksums, with any driver
	case s == unknown:
		return "is not known to work"
	case s == software && n.tunnelTSO: // virtio_net since Linux 6.17, which passes the work to an unknown host NIC
		return "is not known to work with tx-udp_tnl-segmentation"
	case n.bonded && n.tunnelTSO: // projectcalico/calico#11435 reports 200 Mbit/s on a bond of unnamed NICs
		return "is not known to work with tx-udp_tnl-segmentation in a bond"
	}
	return ""
}

// decide applies the rules for the kernel's release and the NICs.
func decide(release string, nics []nic) Decision {
	// Linux 5.7 has "netfilter: nat: never update the UDP checksum when it's 0". Backports cannot be detected.
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil || major < 5 || major == 5 && minor < 7 {
		return Decision{Reason: fmt.Sprintf("Linux %s is not 5.7 or later", release)}
	}
	if len(nics) == 0 {
		return Decision{Reason: "no uplink was found"}
	}
	var names []string
	for _, n := range nics {
		if objection := n.objection(); objection != "" {
			return Decision{Reason: fmt.Sprintf("driver %s of %s %s", n.driver, n.name, objection)}
		}
		detail := n.driver
		if !n.checksum {
			detail += ", checksums in software"
		}
		names = append(names, fmt.Sprintf("%s (%s)", n.name, detail))
	}
	return Decision{On: true, Reason: "supported by " + strings.Join(names, ", ")}
}
