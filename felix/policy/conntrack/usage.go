package conntrack

import (
	"encoding/binary"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Constants of nfnetlink_conntrack.h and nf_conntrack_common.h.
const (
	attrCountersOrig  = 9
	attrCountersReply = 10
	attrTimestamp     = 20
	attrEventTime     = 27

	statusSeenReply = 1 << 1
	statusAssured   = 1 << 2
)

// Usage is the state and the accounting of a connection.
type Usage struct {
	ID uint32
	// Start is the Unix time in nanoseconds, or 0 without nf_conntrack_timestamp. NEW events have it since Linux 6.14.
	Start int64
	// Packets and Bytes are those of the original and of the reply direction. They are 0 without nf_conntrack_acct.
	Packets, Bytes [2]uint64
	Timeout        uint32 // seconds until the entry expires
	// Answered is set after a finished TCP or SCTP handshake, or after a reply in another protocol.
	Answered bool
	// Open is set while a TCP connection is in the state ESTABLISHED.
	Open bool
}

// Usage parses the remaining attributes. It is not available in a clone.
func (f *Flow) Usage() Usage {
	u := Usage{ID: f.id, Timeout: f.timeout, Open: f.Offloaded}
	for typ, v := range nlmsg.Attributes(f.attributes) {
		switch typ {
		case attrCountersOrig, attrCountersReply:
			u.Packets[typ-attrCountersOrig], u.Bytes[typ-attrCountersOrig] = big64(nested(v, 1)), big64(nested(v, 2))
		case attrTimestamp:
			u.Start = int64(big64(nested(v, 1)))
		case attrEventTime:
			if f.started {
				u.Start = int64(big64(v))
			}
		case attrStatus:
			status := nlmsg.Big(v)
			handshake := f.Protocol == unix.IPPROTO_TCP || f.Protocol == unix.IPPROTO_SCTP // a reset or an ABORT is no answer
			u.Answered = status&statusAssured != 0 || !handshake && status&statusSeenReply != 0
		case attrProtoInfo:
			u.Open = u.Open || nlmsg.Big(nested(nested(v, attrProtoInfoTCP), attrTCPState)) == tcpEstablished
		}
	}
	return u
}

func nested(attributes []byte, wanted uint16) []byte {
	for typ, v := range nlmsg.Attributes(attributes) {
		if typ == wanted {
			return v
		}
	}
	return nil
}

func big64(b []byte) uint64 {
	if len(b) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(b)
}

// ParseAttributes parses the connection that NFLOG attaches to a packet. The Flow refers to the attributes.
func ParseAttributes(attributes []byte) (f Flow, err error) {
	err = f.parseAttributes(attributes)
	return f, err
}
