package check

import (
	"math/bits"
	"slices"
	"strconv"

	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
	"github.com/causeway-net/causeway/takeover/detect"
)

// checkWireGuard finds the traffic that Calico encrypts and a taken node would not.
func (c *checker) checkWireGuard(snap *model.Snapshot) {
	enabled := [2]bool{c.felixPlaces("wireguardEnabled", detect.IsTrue) != nil, c.felixPlaces("wireguardEnabledV6", detect.IsTrue) != nil}
	before := len(c.Blockers)
	if snap.Felix.WireGuard.Required {
		c.block("Calico ignores WireGuard's required mode, and taken nodes would drop the traffic to nodes without a key.",
			"Remove the annotation until the takeover is finished.", "FelixConfiguration default: "+watch.AnnotationWireGuardRequired)
	}
	if !enabled[0] && !enabled[1] {
		return
	}
	if c.Calico.UsesPodCIDR() {
		c.block("WireGuard cannot be taken over with host-local IPAM: Causeway's peers need IPAMBlocks of all nodes.",
			"If BGP also routes the podCIDRs and clear text is acceptable meanwhile, disable WireGuard until the takeover is finished. Otherwise follow docs/guides/migration.md.")
	}
	for _, place := range c.felixPlaces("wireguardHostEncryptionEnabled", detect.IsTrue) {
		c.block("Calico encrypts the traffic between the nodes' own addresses. Taken nodes would send it in clear text.",
			"If encryption of the pods' traffic is enough, set wireguardHostEncryptionEnabled to false.", place)
	}
	for _, place := range slices.Concat(c.felixPlaces("iptablesMarkMask", usesBypassMark), c.felixPlaces("nftablesMarkMask", usesBypassMark)) {
		c.block("Felix's policy uses the packet mark 0x200000, with which packets bypass Causeway's WireGuard while a node is taken.",
			"Use the default mask 0xffff0000, or one without that bit.", place)
	}
	subnets := snap.Subnets()
	for i := range snap.Blocks {
		if b := &snap.Blocks[i]; b.Node != "" && enabled[model.FamilyIndex(b.CIDR.Addr().Is6())] && (model.Inside(b.CIDR, subnets) || slices.Contains(subnets, b.CIDR)) {
			c.block("Calico encrypts the traffic of blocks inside a subnet of the nodes. Causeway does not.",
				"Move their pods to an IPPool outside that subnet.", "IPAMBlock "+b.CIDR.String()+" of "+b.Node)
		}
	}
	for _, place := range c.felixPlaces("wireguardThreadingEnabled", detect.IsTrue) {
		c.differ("WireGuard's devices return to the kernel's default threading when a taken node reboots.", "Set /sys/class/net/DEVICE/threaded with a udev rule.", place)
	}
	if len(c.Blockers) == before {
		c.Same = append(c.Same, "WireGuard, also between taken nodes and Calico's. Each node keeps its devices and keys.")
	}
}

// usesBypassMark reports whether numbers.WireGuardMark is among the five lowest bits of a mask, which Felix uses for policy.
func usesBypassMark(value string) bool {
	mask, err := strconv.ParseUint(value, 0, 32)
	return err == nil && mask&numbers.WireGuardMark != 0 && bits.OnesCount64(mask&(numbers.WireGuardMark-1)) < 5
}
