package capture

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/nft"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// The messages and attributes of nfnetlink_queue.h and nfnetlink_log.h in include/uapi/linux/netfilter.
const (
	queuePacket  = unix.NFNL_SUBSYS_QUEUE << 8
	queueVerdict = queuePacket | 1
	queueConfig  = queuePacket | 2
	logPacket    = unix.NFNL_SUBSYS_ULOG << 8
	logConfig    = logPacket | 1

	configCommand = 1 // of both
	queueLength   = 3
	queueMask     = 4
	queueFlags    = 5
	logThreshold  = 5
	attrVerdict   = 2

	commandUnbind = 2
	flagFailOpen  = 1
)

const (
	// maxQueued is higher than the number of packets that fit into the socket, whose overrun the kernel reports.
	maxQueued     = 65535
	receiveBuffer = 8 << 20
	maxPacket     = 65535
	maxMessage    = 68 << 10
	// MaxBatch is the highest number of packets of one Receive.
	MaxBatch = 16
)

// Socket receives the packets. One goroutine may call Receive and MarkBacklog while others call the remaining methods.
type Socket struct {
	sock    *nlmsg.Socket
	file    *os.File // the same descriptor, in the runtime's poller
	raw     syscall.RawConn
	dropped *resender
	backlog bool // Receive has not reached the position of MarkBacklog yet
}

// Open binds the queue and the NFLOG group. Packets arrive after the next Heartbeat.
func Open(ctx context.Context) (*Socket, error) {
	// The kernel drops the packets that arrive between the creation of a queue and its configuration.
	deactivate(ctx)
	sock, err := nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_NETFILTER, Nonblock: true, Send: 1 << 20, Receive: receiveBuffer, Read: MaxBatch * maxMessage})
	if err != nil {
		return nil, err
	}
	s := &Socket{sock: sock, dropped: newResender(), file: os.NewFile(uintptr(sock.FD), "nfnetlink_queue")}
	s.raw, err = s.file.SyscallConn()
	if err == nil {
		err = sock.BindLog(LogGroup, maxPacket, func(e *nlmsg.Encoder) { e.Big32(logThreshold, 1) })
	}
	if err == nil {
		err = sock.BindQueue(Queue, maxPacket, func(e *nlmsg.Encoder) {
			e.Big32(queueLength, maxQueued)
			e.Big32(queueMask, flagFailOpen)
			e.Big32(queueFlags, flagFailOpen)
		})
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func begin(e *nlmsg.Encoder, msg, number uint16, seq uint32) (at int) {
	at = e.Begin(msg, 0, seq)
	e.Buf = binary.BigEndian.AppendUint16(append(e.Buf, unix.AF_UNSPEC, unix.NFNETLINK_V0), number)
	return at
}

func appendMessage(e *nlmsg.Encoder, msg, number uint16, attrs func(*nlmsg.Encoder)) {
	at := begin(e, msg, number, 0)
	attrs(e)
	e.End(at)
}

// ErrOverrun reports that packets have passed unread. The socket remains usable.
var ErrOverrun = errors.New("the socket was full")

// SetDeadline sets the time at which Receive returns os.ErrDeadlineExceeded.
func (s *Socket) SetDeadline(t time.Time) { _ = s.file.SetReadDeadline(t) }

// MarkBacklog makes Receive ignore its deadline until it has returned the packets that are in the socket now. The mark is
// the acknowledgement of an empty request, which the kernel appends to those packets.
func (s *Socket) MarkBacklog() error {
	var e nlmsg.Encoder
	e.End(e.Begin(unix.NLMSG_NOOP, unix.NLM_F_ACK, 0))
	s.backlog = true
	_, err := s.file.Write(e.Buf)
	return err
}

// Receive waits for packets, and calls each for them. Packet.Data is valid during that call.
func (s *Socket) Receive(each func(Packet)) error {
	if s.backlog {
		err := s.ReceiveNow(each)
		if !errors.Is(err, unix.EAGAIN) {
			return err
		}
		s.backlog = false // the socket was too full for the mark
	}
	var failed error
	if err := s.raw.Read(func(uintptr) bool {
		failed = s.ReceiveNow(each)
		return !errors.Is(failed, unix.EAGAIN)
	}); err != nil {
		return err
	}
	return failed
}

// ReceiveNow is Receive, but returns unix.EAGAIN instead of waiting.
func (s *Socket) ReceiveNow(each func(Packet)) error {
	err := s.sock.ReceiveMany(maxMessage, func(m nlmsg.Message) error {
		p, isPacket := parse(m)
		switch {
		case isPacket:
			s.dropped.keep(&p)
			each(p)
		case m.Type == unix.NLMSG_ERROR && m.Errno() == unix.ENOENT:
			s.dropped.resend(m.Seq)
		case m.Type == unix.NLMSG_ERROR && m.Errno() == 0:
			s.backlog = false
		}
		return nil
	})
	if errors.Is(err, unix.ENOBUFS) {
		return ErrOverrun
	}
	return err
}

// Release lets queued answers continue to their clients.
func (s *Socket) Release(ids []uint32) error {
	if len(ids) == 0 {
		return nil
	}
	e := nlmsg.Encoder{Buf: make([]byte, 0, 32*len(ids))}
	for _, id := range ids {
		appendAccept(&e, id, nil)
	}
	_, err := s.file.Write(e.Buf)
	return err
}

// appendAccept appends a verdict, whose sequence number identifies the packet in an error. data is optional, and replaces
// the packet.
func appendAccept(e *nlmsg.Encoder, id uint32, data []byte) {
	at := begin(e, queueVerdict, Queue, id)
	e.Bytes(attrVerdict, binary.BigEndian.AppendUint32([]byte{0, 0, 0, nft.Accept}, id)...)
	if data != nil {
		e.Bytes(queuePayload, data...)
	}
	e.End(at)
}

// Bypass makes all further packets pass. The caller must then receive and release the remaining answers, because Close
// drops them.
func (s *Socket) Bypass() error {
	defer deactivate(context.Background()) // another program may bind the queue next
	var e nlmsg.Encoder
	appendMessage(&e, queueConfig, Queue, func(e *nlmsg.Encoder) { e.Big32(queueLength, 0) })
	appendMessage(&e, logConfig, LogGroup, func(e *nlmsg.Encoder) { e.Bytes(configCommand, commandUnbind) })
	_, err := s.file.Write(e.Buf)
	return err
}

// Close closes the socket.
func (s *Socket) Close() {
	s.file.Close()
	s.dropped.close()
}
