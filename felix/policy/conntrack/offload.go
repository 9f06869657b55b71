package conntrack

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Constants of nfnetlink_conntrack.h, nf_conntrack_common.h and nf_conntrack_tcp.h.
const (
	attrStatus     = 3
	attrProtoInfo  = 4
	attrTimeout    = 7
	attrStatusMask = 26

	statusOffload = 1 << 14 // IPS_OFFLOAD

	attrProtoInfoTCP  = 1
	attrTCPState      = 1
	attrTCPFlagsOrig  = 4
	attrTCPFlagsReply = 5

	tcpEstablished    = 3    // TCP_CONNTRACK_ESTABLISHED
	tcpLiberal        = 0x08 // IP_CT_TCP_FLAG_BE_LIBERAL
	tcpUnacknowledged = 0x10 // IP_CT_TCP_FLAG_DATA_UNACKNOWLEDGED
)

// offloadTimeout is the timeout that the kernel gives to offloaded entries, in seconds (NF_CT_DAY).
const offloadTimeout = 24 * 60 * 60

// CountOffloaded returns the number of connections that are in a flowtable.
func (t *Table) CountOffloaded(ctx context.Context) (n int, err error) {
	s, err := t.open()
	if err != nil {
		return 0, err
	}
	defer s.Close()
	filter := func(e *encoder) { // kernels before 5.15 ignore it
		e.Big32(attrStatus, statusOffload)
		e.Big32(attrStatusMask, statusOffload)
	}
	err = s.dump(ctx, unix.AF_UNSPEC, filter, func(f *Flow) {
		if f.Offloaded {
			n++
		}
	})
	return n, err
}

// RestoreTimeouts extends the timeout of TCP connections that have left a flowtable with data that only seems
// unacknowledged, and returns their number.
//
// If a pod's packets leave on one uplink and the replies arrive on another, only the pod's packets are offloaded.
// Conntrack then sees data without acknowledgements, and applies nf_conntrack_tcp_timeout_unacknowledged. The entry of
// an idle connection would expire after 5 minutes, and with it the connection's NAT and its permission by policy.
func (t *Table) RestoreTimeouts(ctx context.Context) (int, error) {
	s, err := t.open()
	if err != nil {
		return 0, err
	}
	defer s.Close()
	var found []Flow
	err = s.dump(ctx, unix.AF_UNSPEC, nil, func(f *Flow) {
		if f.timeout < offloadTimeout/2 && missedAcknowledgements(f.protoInfo) {
			found = append(found, f.Clone())
		}
	})
	if err != nil {
		return 0, fmt.Errorf("reading connections: %w", err)
	}
	var errs []error
	err = s.commands(ctx, len(found), func(e *encoder, seq uint32, i int) {
		at := e.begin(cmdNew, 0, seq, found[i].family())
		e.Bytes(attrOrig|nlmsg.Nested, found[i].orig...)
		e.zone(found[i].Zone)
		e.Big32(attrTimeout, offloadTimeout)
		// Clear the flag, so that the entry of a dead connection is extended only once. The values are flags and mask.
		info := e.BeginAttr(attrProtoInfo | nlmsg.Nested)
		tcp := e.BeginAttr(attrProtoInfoTCP | nlmsg.Nested)
		e.Bytes(attrTCPFlagsOrig, 0, tcpUnacknowledged)
		e.Bytes(attrTCPFlagsReply, 0, tcpUnacknowledged)
		e.EndAttr(tcp)
		e.EndAttr(info)
		e.End(at)
	}, nil, func(i int, err error) {
		if !errors.Is(err, unix.ENOENT) {
			errs = append(errs, fmt.Errorf("setting the timeout of %s: %w", &found[i], err))
		}
	})
	return len(found), errors.Join(err, errors.Join(errs...))
}

// missedAcknowledgements reports whether CTA_PROTOINFO describes an established TCP connection with unacknowledged data
// and without window tracking. The kernel disables window tracking when it offloads a connection.
func missedAcknowledgements(protoInfo []byte) bool {
	state, orig, reply := tcpInfo(protoInfo)
	return state == tcpEstablished && orig&reply&tcpLiberal != 0 && (orig|reply)&tcpUnacknowledged != 0
}

// Established reports whether the flow is a TCP connection in the state ESTABLISHED. It is false for a clone.
func (f *Flow) Established() bool {
	state, _, _ := tcpInfo(f.protoInfo)
	return state == tcpEstablished
}

// Closed reports whether the flow is a TCP connection that has ended. It is false for a clone.
func (f *Flow) Closed() bool {
	const timeWait, closed = 7, 8 // enum tcp_conntrack
	state, _, _ := tcpInfo(f.protoInfo)
	return state == timeWait || state == closed
}

// tcpInfo returns the state and the flags of both directions from CTA_PROTOINFO. They are 0 for other protocols.
func tcpInfo(protoInfo []byte) (state, orig, reply byte) {
	for protocol, info := range nlmsg.Attributes(protoInfo) {
		for typ, v := range nlmsg.Attributes(info) {
			switch {
			case protocol != attrProtoInfoTCP || len(v) == 0:
			case typ == attrTCPState:
				state = v[0]
			case typ == attrTCPFlagsOrig:
				orig = v[0]
			case typ == attrTCPFlagsReply:
				reply = v[0]
			}
		}
	}
	return state, orig, reply
}
