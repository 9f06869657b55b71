package nlmsg

import (
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// The values that nfnetlink_log.h and nfnetlink_queue.h in include/uapi/linux/netfilter share.
const (
	configCommand = 1
	configMode    = 2
	commandBind   = 1
	copyPacket    = 2
)

// BindLog binds a netfilter socket to an NFLOG group. It receives up to size bytes of each packet. more adds further
// attributes of the configuration.
func (s *Socket) BindLog(group uint16, size uint32, more func(*Encoder)) error {
	return s.bind("NFLOG group", "nfnetlink_log", unix.NFNL_SUBSYS_ULOG<<8|1, group, func(e *Encoder) {
		e.Bytes(configCommand, commandBind)
		e.Bytes(configMode, append(binary.BigEndian.AppendUint32(nil, size), copyPacket, 0)...)
		more(e)
	})
}

// BindQueue is BindLog for an NFQUEUE.
func (s *Socket) BindQueue(queue uint16, size uint32, more func(*Encoder)) error {
	return s.bind("NFQUEUE", "nfnetlink_queue", unix.NFNL_SUBSYS_QUEUE<<8|2, queue, func(e *Encoder) {
		e.Bytes(configCommand, commandBind, 0, 0, 0)
		e.Bytes(configMode, append(binary.BigEndian.AppendUint32(nil, size), copyPacket)...)
		more(e)
	})
}

func (s *Socket) bind(object, module string, msg, number uint16, attrs func(*Encoder)) error {
	var e Encoder
	at := e.Begin(msg, unix.NLM_F_ACK, 0)
	e.Buf = binary.BigEndian.AppendUint16(append(e.Buf, unix.AF_UNSPEC, unix.NFNETLINK_V0), number)
	attrs(&e)
	e.End(at)
	switch err := s.Request(e.Buf, func(Message) {}); { // the kernel responds during the write
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("the kernel lacks %s: load the module", module)
	case errors.Is(err, unix.EPERM), errors.Is(err, unix.EBUSY):
		return fmt.Errorf("another process is bound to %s %d: give it another number", object, number)
	case err != nil:
		return fmt.Errorf("bind %s %d: %w", object, number, err)
	}
	return nil
}
