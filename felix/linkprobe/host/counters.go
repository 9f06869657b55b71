package host

import (
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/linkprobe/exchange"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Errors returns the counters of a link that indicate a bad cable, optic or MTU, by their names in sysfs.
func (h *Host) Errors(link exchange.Link) map[string]uint64 {
	l := h.link(link.Index, "")
	if l == nil || l.Attrs().Statistics == nil {
		return nil
	}
	s := l.Attrs().Statistics
	return map[string]uint64{
		"rx_errors": s.RxErrors, "rx_crc_errors": s.RxCrcErrors, "rx_frame_errors": s.RxFrameErrors, "rx_length_errors": s.RxLengthErrors,
		"tx_errors": s.TxErrors, "tx_carrier_errors": s.TxCarrierErrors,
	}
}

// QueueDrops returns the numbers of packets that the node's own queues have dropped, by the queue's description.
func (h *Host) QueueDrops(links []exchange.Link) map[string]uint64 {
	out := map[string]uint64{"the kernel's backlog queue": backlogDrops()}
	for _, link := range links {
		if l := h.link(link.Index, ""); l != nil && l.Attrs().Statistics != nil {
			s := l.Attrs().Statistics
			out["the receive queue of "+link.Name] = s.RxMissedErrors + s.RxFifoErrors + s.RxOverErrors
		}
	}
	h.request(unix.RTM_GETQDISC, unix.NLM_F_DUMP, new(nl.TcMsg).Serialize(), 0, nil, func(body []byte) {
		index := int(nl.DeserializeTcMsg(body).Ifindex)
		if at := slices.IndexFunc(links, func(l exchange.Link) bool { return l.Index == index }); at >= 0 {
			out["the qdisc of "+links[at].Name] += qdiscDrops(body[nl.SizeofTcMsg:])
		}
	})
	return out
}

// qdiscDrops ignores netem, with which operators imitate a lossy link, and the filters of ingress and clsact.
func qdiscDrops(attributes []byte) (drops uint64) {
	for typ, value := range nlmsg.Attributes(attributes) {
		switch {
		case typ == nl.TCA_KIND && slices.Contains([]string{"netem", "ingress", "clsact"}, unix.ByteSliceToString(value)):
			return 0
		case typ == nl.TCA_STATS && len(value) >= 16:
			drops = uint64(native.Uint32(value[12:])) // struct tc_stats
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
