package nlmsg

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// receiveTimeout limits a blocking read (SO_RCVTIMEO).
const receiveTimeout = 20 * time.Second

// Config configures a Socket.
type Config struct {
	Protocol int // for example unix.NETLINK_ROUTE
	Nonblock bool
	// Send and Receive are the socket buffer sizes in bytes. They may exceed wmem_max and rmem_max. The kernel
	// allocates memory only for queued messages.
	Send, Receive int
	Read          int    // read buffer size; must exceed a dump datagram (32 KiB) and the largest message
	Options       []int  // SOL_NETLINK options to enable in addition to NETLINK_CAP_ACK
	Groups        []uint // multicast groups to join
}

// Socket is a netlink socket. It is not safe for concurrent use.
type Socket struct {
	FD   int
	Port uint32 // the port ID; notifications caused by this socket's requests carry it
	read []byte

	batch []mmsghdr // slices of read, for ReceiveMany
}

// Open opens a socket in the network namespace of the calling thread.
func Open(cfg Config) (*Socket, error) {
	mode := unix.SOCK_RAW | unix.SOCK_CLOEXEC
	if cfg.Nonblock {
		mode |= unix.SOCK_NONBLOCK
	}
	fd, err := unix.Socket(unix.AF_NETLINK, mode, cfg.Protocol)
	if err != nil {
		return nil, fmt.Errorf("netlink socket: %w", err)
	}
	addr := &unix.SockaddrNetlink{Family: unix.AF_NETLINK}
	for _, g := range cfg.Groups {
		addr.Groups |= 1 << (g - 1)
	}
	timeout := unix.NsecToTimeval(receiveTimeout.Nanoseconds())
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, cfg.Send),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, cfg.Receive),
		unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &timeout),
		unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_CAP_ACK, 1),
	)
	for _, o := range cfg.Options {
		optionErr := unix.SetsockoptInt(fd, unix.SOL_NETLINK, o, 1)
		if errors.Is(optionErr, unix.ENOPROTOOPT) {
			optionErr = fmt.Errorf("the kernel lacks option %d; Linux 4.20 or RHEL 8.2 is required: %w", o, optionErr)
		}
		err = errors.Join(err, optionErr)
	}
	if err = errors.Join(err, unix.Bind(fd, addr)); err == nil {
		var own unix.Sockaddr
		if own, err = unix.Getsockname(fd); err == nil {
			return &Socket{FD: fd, Port: own.(*unix.SockaddrNetlink).Pid, read: make([]byte, cfg.Read)}, nil
		}
	}
	unix.Close(fd)
	return nil, fmt.Errorf("netlink socket: %w", err)
}

// Close closes the socket. It does nothing if s is nil.
func (s *Socket) Close() {
	if s != nil {
		unix.Close(s.FD)
	}
}

// Send writes all messages with one system call.
func (s *Socket) Send(messages []byte) error {
	for {
		if _, err := unix.Write(s.FD, messages); err != unix.EINTR {
			return wrap(err)
		}
	}
}

func wrap(err error) error {
	if err != nil {
		return fmt.Errorf("netlink: %w", err)
	}
	return nil
}

// Message is a received netlink message.
type Message struct {
	Type, Flags uint16
	Seq, Port   uint32
	Body        []byte // valid until the next Receive
}

// Errno returns the error code of an NLMSG_ERROR or NLMSG_DONE message; 0 means success.
func (m Message) Errno() unix.Errno {
	if len(m.Body) < 4 {
		return 0
	}
	return unix.Errno(-int32(ne.Uint32(m.Body)))
}

// Receive reads one datagram and calls each for its messages. It stops at the first error.
func (s *Socket) Receive(each func(Message) error) error {
	n, err := unix.Read(s.FD, s.read)
	for err == unix.EINTR {
		n, err = unix.Read(s.FD, s.read)
	}
	if err != nil {
		return wrap(err)
	}
	return messages(s.read[:n], each)
}

// messages calls each for the messages in a datagram.
func messages(b []byte, each func(Message) error) error {
	for len(b) >= HeaderLen {
		size := int(ne.Uint32(b))
		if size < HeaderLen || size > len(b) {
			return errors.New("netlink: malformed message")
		}
		m := Message{ne.Uint16(b[4:]), ne.Uint16(b[6:]), ne.Uint32(b[8:]), ne.Uint32(b[12:]), b[HeaderLen:size]}
		if err := each(m); err != nil {
			return err
		}
		b = b[min((size+3)&^3, len(b)):]
	}
	return nil
}

// RetryDump calls dump again, up to 20 times in all, while a concurrent change (NLM_F_DUMP_INTR) or a signal interrupts
// it.
func RetryDump[T any](dump func() (T, error)) (out T, err error) {
	for range 20 {
		if out, err = dump(); !errors.Is(err, nl.ErrDumpInterrupted) && !errors.Is(err, unix.EINTR) {
			break
		}
	}
	return out, err
}

// Request sends one request that has NLM_F_ACK or NLM_F_DUMP, and returns the kernel's error. It calls each for the
// messages of a dump. The socket must be blocking.
func (s *Socket) Request(request []byte, each func(Message)) error {
	var result error
	err := s.Send(request)
	for err == nil {
		err = s.Receive(func(m Message) error {
			if m.Flags&unix.NLM_F_DUMP_INTR != 0 {
				result = nl.ErrDumpInterrupted
			}
			switch {
			case m.Type != unix.NLMSG_ERROR && m.Type != unix.NLMSG_DONE:
				each(m)
				return nil
			case m.Errno() != 0:
				result = m.Errno()
			}
			return io.EOF
		})
	}
	if errors.Is(err, io.EOF) {
		return result
	}
	return err
}
