package model

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/numbers"
)

// WireGuard is the configuration of encryption between nodes. Its zero value is Calico's defaults.
type WireGuard struct {
	// Devices are those of IPv4 and IPv6.
	Devices [2]WireGuardDevice `json:"Devices"`
	// Required drops the packets between pods that cannot be encrypted. It implies that both devices are enabled.
	Required     bool          `json:"Required"`
	RulePriority int           `json:"RulePriority"` // 0: DefaultWireGuardRulePriority
	KeepAlive    time.Duration `json:"KeepAlive"`    // 0: off
	NoMetrics    bool          `json:"NoMetrics"`
}

// WireGuardDevice is the configuration of one IP family.
type WireGuardDevice struct {
	Enabled bool   `json:"Enabled"`
	Name    string `json:"Name"` // empty: Tunnel.Device
	Port    int    `json:"Port"` // 0: 51820 for IPv4, 51821 for IPv6
	MTU     int    `json:"MTU"`  // 0: the uplink's MTU minus Tunnel.Overhead
}

// WireGuardAlias begins the alias of the WireGuard devices, which marks them as Causeway's.
const WireGuardAlias = "causeway wireguard"

// Enabled reports whether WireGuard is enabled for any IP family.
func (w *WireGuard) Enabled() bool { return w.Devices[0].Enabled || w.Devices[1].Enabled }

// Device returns the configuration of a family (0 for IPv4, 1 for IPv6), with the default name and port filled in.
func (w *WireGuard) Device(family int) WireGuardDevice {
	d := w.Devices[family]
	d.Name, d.Port = cmp.Or(d.Name, WireGuardTunnel(family).Device()), cmp.Or(d.Port, numbers.WireGuardPort+family)
	return d
}

// MinMTUIPv6 is the smallest MTU with which a link has IPv6, in bytes (RFC 8200, section 5).
const MinMTUIPv6 = 1280

// MTU returns the MTU of a family's device on an uplink of the given MTU, in bytes. That of IPv6 is at least MinMTUIPv6,
// so the kernel fragments the outer packets on a small uplink.
func (w *WireGuard) MTU(family, uplink int) int {
	return max(cmp.Or(w.Devices[family].MTU, uplink-WireGuardTunnel(family).Overhead()), family*MinMTUIPv6)
}

// IsPodPool reports whether pods can have addresses of a pool. A disabled pool without blocks only exempts other machines
// from natOutgoing.
func (s *Snapshot) IsPodPool(p *Pool) bool {
	return !p.Allows(UseLoadBalancer) && (!p.Disabled || slices.ContainsFunc(s.Blocks, func(b Block) bool { return p.CIDR.Overlaps(b.CIDR) }))
}

// WireGuardTunnel returns the Tunnel of a family (0 for IPv4, 1 for IPv6).
func WireGuardTunnel(family int) Tunnel { return TunnelWireGuard4 + Tunnel(family) }

// WireGuardEnd is what a node publishes about one of its WireGuard devices.
type WireGuardEnd struct {
	Key  string     `json:"Key"`  // the public key in base64; empty if the node has none
	Addr netip.Addr `json:"Addr"` // the device's address, or the zero Addr
}
