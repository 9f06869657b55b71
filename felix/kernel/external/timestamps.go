package external

import (
	"fmt"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// CapTimestamps gives a tunnel device a qdisc that replaces timestamps, if the host uses the qdisc fq.
//
// While any socket requests receive timestamps, each packet has one from the wall clock, and "dup" keeps it. fq reads it
// as a departure time in the far future, and drops the packet.
func CapTimestamps(name string, device int) error {
	const handle = 0xca11 << 16
	qdiscs, err := nlmsg.RetryDump(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(nil) })
	if err != nil {
		return fmt.Errorf("list qdiscs: %w", err)
	}
	qdiscs = slices.DeleteFunc(qdiscs, func(q netlink.Qdisc) bool { return q.Type() != "fq" })
	own := func(q netlink.Qdisc) bool { return q.Attrs().LinkIndex == device && q.Attrs().Handle == handle }
	if len(qdiscs) == 0 || slices.ContainsFunc(qdiscs, own) {
		return nil
	}
	fq := netlink.NewFq(netlink.QdiscAttrs{LinkIndex: device, Parent: netlink.HANDLE_ROOT, Handle: handle})
	fq.Horizon = 1 // in microseconds
	fq.HorizonDropPolicy = netlink.HORIZON_DROP_POLICY_CAP
	if err := netlink.QdiscReplace(fq); err != nil {
		return fmt.Errorf("add the qdisc fq to %s: %w", name, err)
	}
	return nil
}
