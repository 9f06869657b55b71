package conntrack

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Constants of nfnetlink_conntrack.h and nf_conntrack_common.h.
const (
	attrHelp = 5

	statusSourceNAT      = 1 << 4
	statusDestinationNAT = 1 << 5
	statusSequenceAdjust = 1 << 6
)

// Bypass counts packets of a connection that have bypassed conntrack.
type Bypass struct {
	Tuples
	Start int64     // as in Usage
	Since time.Time // all packets have passed after this time
	// Packets and Bytes are those of the original and of the reply direction.
	Packets, Bytes [2]uint64
}

// CanBypass reports whether the connection is established, and needs no more of netfilter than its NAT. A helper and
// SYNPROXY must see each packet. So must IPVS, whose entries are translated without the status of NAT. It is not
// available in a clone.
func (f *Flow) CanBypass() bool {
	status := nlmsg.Big(nested(f.attributes, attrStatus))
	switch {
	case status&statusAssured == 0, f.Protocol == unix.IPPROTO_TCP && !f.Established():
		return false
	case status&statusSequenceAdjust != 0, nested(f.attributes, attrHelp) != nil, f.oneWay():
		return false
	case f.First != f.Destination && status&statusDestinationNAT == 0:
		return false
	}
	return f.ReplyTo == f.Source || status&statusSourceNAT != 0
}
