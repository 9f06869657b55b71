package conntrack

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
)

const (
	// statusReserved is IPS_SEEN_REPLY, IPS_ASSURED and IPS_CONFIRMED. Each packet then renews the timeout of a stream.
	statusReserved = 1<<1 | 1<<2 | 1<<3
	// reservedSeconds is the default of nf_conntrack_udp_timeout_stream.
	reservedSeconds = 120
)

// reserveEgressPorts keeps the translated ports of deleted UDP flows with egress addresses in use. Their servers may go on
// sending, and a pod that got such a port would receive these datagrams. The new entries lead to no pod, and expire when
// the server has stopped.
func (s *socket) reserveEgressPorts(ctx context.Context, deleted []Flow) error {
	flows := slices.DeleteFunc(slices.Clone(deleted), func(f Flow) bool {
		return f.Protocol != unix.IPPROTO_UDP || f.Zone != 0 || !model.IsEgressAlias(f.ReplyTo.Addr())
	})
	var errs []error
	err := s.commands(ctx, len(flows), func(e *encoder, seq uint32, i int) {
		f := &flows[i]
		at := e.begin(cmdNew, unix.NLM_F_CREATE|unix.NLM_F_EXCL, seq, f.family())
		e.Bytes(attrOrig|nlmsg.Nested, f.reply...)
		e.inverseOfReply(f)
		e.Big32(attrStatus, statusReserved)
		e.Big32(attrTimeout, reservedSeconds)
		e.End(at)
	}, nil, func(i int, err error) {
		if !errors.Is(err, unix.EEXIST) { // a datagram of the server has created the entry
			errs = append(errs, fmt.Errorf("reserving the port of %s: %w", &flows[i], err))
		}
	})
	return errors.Join(append(errs, err)...)
}

// inverseOfReply appends a reply tuple from the translated source to the destination.
func (e *encoder) inverseOfReply(f *Flow) {
	source, destination := uint16(attrSrc4), uint16(attrDst4)
	if f.ReplyTo.Addr().Is6() {
		source, destination = attrSrc6, attrDst6
	}
	tuple := e.BeginAttr(attrReply | nlmsg.Nested)
	at := e.BeginAttr(attrIP | nlmsg.Nested)
	e.Bytes(source, f.ReplyTo.Addr().AsSlice()...)
	e.Bytes(destination, f.Destination.Addr().AsSlice()...)
	e.EndAttr(at)
	at = e.BeginAttr(attrProto | nlmsg.Nested)
	e.Bytes(attrProtoNum, f.Protocol)
	e.Big16(attrSrcPort, f.ReplyTo.Port())
	e.Big16(attrDstPort, f.Destination.Port())
	e.EndAttr(at)
	e.EndAttr(tuple)
}
