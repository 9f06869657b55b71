package nlmsg

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// mmsghdr is the structure of recvmmsg(2).
type mmsghdr struct {
	unix.Msghdr
	received uint32
}

// ReceiveMany is Receive for notifications, of which the kernel sends each in a datagram of its own: it reads as many
// as the buffer has room for, at size bytes each. A longer one is lost, and reported like any other loss, as ENOBUFS.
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
