package host

import (
	"encoding/binary"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/felix/routing/tunnel/ethtool"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Counters is a sample of a link's counters.
type Counters struct {
	// Errors indicate a bad cable, optic or MTU. They have their names in sysfs.
	Errors map[string]uint64
	// In and Out are in bytes, and Speed in bytes per second. Speed is 0 if the driver reports none.
	In, Out, Speed float64
}

// ReadCounters returns zero Counters for a missing link.
func ReadCounters(link exchange.Link) Counters {
	l := readLink(link.Index)
	if l == nil || l.Attrs().Statistics == nil {
		return Counters{}
	}
	s := l.Attrs().Statistics
	return Counters{In: float64(s.RxBytes), Out: float64(s.TxBytes), Speed: float64(ethtool.Speed(link.Name)) * 1e6 / 8, Errors: map[string]uint64{
		"rx_errors": s.RxErrors, "rx_crc_errors": s.RxCrcErrors, "rx_frame_errors": s.RxFrameErrors, "rx_length_errors": s.RxLengthErrors,
		"tx_errors": s.TxErrors, "tx_carrier_errors": s.TxCarrierErrors,
	}}
}

// QueueDrops returns the numbers of packets that the node's own queues have dropped, by the queue's description.
func QueueDrops(links []exchange.Link) map[string]uint64 {
	out := map[string]uint64{"the kernel's backlog queue": backlogDrops()}
	devices := map[int]*netlink.LinkAttrs{}
	for _, link := range links {
		addDevices(devices, readLink(link.Index))
	}
	for _, device := range devices {
		if s := device.Statistics; s != nil {
			out["the receive queue of "+device.Name] = s.RxMissedErrors + s.RxFifoErrors + s.RxOverErrors
		}
	}
	for _, body := range request(unix.RTM_GETQDISC, unix.NLM_F_DUMP, new(nl.TcMsg)) {
		if device := devices[int(nl.DeserializeTcMsg(body).Ifindex)]; device != nil {
			out["the qdisc of "+device.Name] += qdiscDrops(body[nl.SizeofTcMsg:])
		}
	}
	return out
}

// addDevices adds a link and the devices below it, which have the queues of a VLAN, bond or bridge.
func addDevices(devices map[int]*netlink.LinkAttrs, link netlink.Link) {
	if link == nil || devices[link.Attrs().Index] != nil {
		return
	}
	devices[link.Attrs().Index] = link.Attrs()
	addDevices(devices, parent(link))
	for _, member := range members(link) {
		addDevices(devices, member)
	}
}

// qdiscDrops ignores netem, with which operators imitate a lossy link, and the filters of ingress and clsact.
func qdiscDrops(attributes []byte) (drops uint64) {
	for typ, value := range nlmsg.Attributes(attributes) {
		switch {
		case typ == nl.TCA_KIND && slices.Contains([]string{"netem", "ingress", "clsact"}, unix.ByteSliceToString(value)):
			return 0
		case typ == nl.TCA_STATS && len(value) >= 16:
			drops = uint64(binary.NativeEndian.Uint32(value[12:])) // struct tc_stats
		}
	}
	return drops
}

// backlogDrops sums the second column of softnet_stat, which has a line for each CPU.
func backlogDrops() (sum uint64) {
	text, _ := os.ReadFile("/proc/net/softnet_stat") // without it the other counters remain
	for line := range strings.Lines(string(text)) {
		if fields := strings.SplitN(line, " ", 3); len(fields) == 3 {
			n, _ := strconv.ParseUint(fields[1], 16, 64)
			sum += n
		}
	}
	return sum
}
