package nlmsg

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// mmsghdr is struct mmsghdr of recvmmsg(2).
type mmsghdr struct {
	unix.Msghdr
	received uint32
}

// ReceiveMany is like Receive, but reads many datagrams with one recvmmsg(2). It is for notifications, which the
// kernel sends one per datagram. Each datagram gets size bytes of the read buffer. A longer one is dropped and
// reported as ENOBUFS, like a socket overrun.
func (s *Socket) ReceiveMany(size int, each func(Message) error) error {
	if len(s.batch) == 0 || int(s.batch[0].Iov.Len) != size {
		s.batch = make([]mmsghdr, len(s.read)/size)
		for i := range s.batch {
			s.batch[i].Iov, s.batch[i].Iovlen = &unix.Iovec{Base: &s.read[i*size]}, 1
			s.batch[i].Iov.SetLen(size)
		}
	}
	n, errno := uintptr(0), unix.EINTR
	for errno == unix.EINTR {
		n, _, errno = unix.Syscall6(unix.SYS_RECVMMSG, uintptr(s.FD), uintptr(unsafe.Pointer(&s.batch[0])), uintptr(len(s.batch)), unix.MSG_WAITFORONE, 0, 0)
	}
	if errno != 0 {
		return wrap(errno)
	}
	var lost error
	for i, h := range s.batch[:n] {
		if h.Flags&unix.MSG_TRUNC != 0 {
			lost = unix.ENOBUFS
		} else if err := messages(s.read[i*size:][:h.received], each); err != nil {
			return err
		}
	}
	return wrap(lost)
}
