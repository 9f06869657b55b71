package conntrack

import (
	"context"
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Create makes UDP entries by hand, for half an hour; replies come from where Destination says.
func (t *Table) Create(flows []Flow) error {
	s, err := t.open()
	if err != nil {
		return err
	}
	defer s.Close()
	var errs []error
	err = s.commands(context.Background(), len(flows), func(e *encoder, seq uint32, i int) {
		f := &flows[i]
		at := e.begin(cmdNew, unix.NLM_F_CREATE|unix.NLM_F_EXCL, seq, f.family())
		e.portTuple(attrOrig, unix.IPPROTO_UDP, f.Source, f.First)
		e.portTuple(attrReply, unix.IPPROTO_UDP, f.Destination, f.ReplyTo)
		e.Big32(attrTimeout, 1800)
		e.Big32(attrMark, f.Mark)
		e.End(at)
	}, nil, func(_ int, err error) { errs = append(errs, err) })
	return errors.Join(err, errors.Join(errs...))
}

func (e *encoder) portTuple(typ uint16, protocol uint8, from, to netip.AddrPort) {
	at := e.BeginAttr(typ | nlmsg.Nested)
	ip := e.BeginAttr(attrIP | nlmsg.Nested)
	src, dst := uint16(attrSrc4), uint16(attrDst4)
	if from.Addr().Is6() {
		src, dst = attrSrc6, attrDst6
	}
	e.Bytes(src, from.Addr().AsSlice()...)
	e.Bytes(dst, to.Addr().AsSlice()...)
	e.EndAttr(ip)
	proto := e.BeginAttr(attrProto | nlmsg.Nested)
	e.Bytes(attrProtoNum, protocol)
	e.Big16(attrSrcPort, from.Port())
	e.Big16(attrDstPort, to.Port())
	e.EndAttr(proto)
	e.EndAttr(at)
}

// familiar is a Kernel that knows one master.
type familiar struct {
	master Flow
	there  bool
}

func (k familiar) Flows(context.Context, []netip.Addr, func(*Flow)) error { return nil }
func (k familiar) Mark(context.Context, uint32, []Flow, []Flow) ([]Flow, error) {
	return nil, nil
}
func (k familiar) Master(context.Context, *Flow) (Flow, bool, error)    { return k.master, k.there, nil }
func (k familiar) Own(context.Context) (map[netip.Addr]struct{}, error) { return nil, nil }
