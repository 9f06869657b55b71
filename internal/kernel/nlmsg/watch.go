package nlmsg

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/sockfilter"
)

// Watcher receives the notifications of multicast groups.
type Watcher struct {
	socket *os.File
	read   []byte
}

// Watch joins cfg.Groups, whose numbers must not exceed 32. It ignores cfg.Nonblock.
func Watch(cfg Config) (*Watcher, error) {
	cfg.Nonblock = true // so that Close interrupts a read
	s, err := Open(cfg)
	if err != nil {
		return nil, err
	}
	return &Watcher{os.NewFile(uintptr(s.FD), "netlink"), s.read}, nil
}

// Run calls each for every notification, and lost after an overrun (ENOBUFS) or a truncated datagram. It returns nil when
// ctx is cancelled, and closes the socket.
//
// After lost the caller must read the kernel's state. Every later change is reported, by each or by another call of lost.
func (w *Watcher) Run(ctx context.Context, each func(Message), lost func()) error {
	defer w.socket.Close()
	defer context.AfterFunc(ctx, func() { w.socket.Close() })()
	deliver := func(m Message) error {
		each(m)
		return nil
	}
	for {
		n, err := w.socket.Read(w.read)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, unix.ENOBUFS):
			for errors.Is(err, unix.ENOBUFS) {
				err = w.discard()
				lost()
			}
		case err != nil:
			return fmt.Errorf("read notifications: %w", err)
		default:
			if err := messages(w.read[:n], deliver); err != nil {
				lost()
			}
		}
	}
}

// discard empties the queue after an overrun. Until then the kernel drops all notifications, and reports no further
// error (NETLINK_S_CONGESTED in net/netlink/af_netlink.c).
//
// It returns EAGAIN, or ENOBUFS if the socket has overflowed again.
func (w *Watcher) discard() error {
	return w.control(func(fd int) error {
		for {
			// Without a buffer, recvfrom(2) dequeues a datagram and copies nothing.
			if _, _, err := unix.Recvfrom(fd, nil, 0); err != nil {
				return err
			}
		}
	})
}

// Close closes the socket. A running Run then returns an error.
func (w *Watcher) Close() error { return w.socket.Close() }

// Filter makes the kernel drop the notifications for which a classic BPF program returns 0.
func (w *Watcher) Filter(program []bpf.Instruction) error {
	return w.control(func(fd int) error { return sockfilter.Attach(fd, program...) })
}

// LinkName returns the name of a link in the socket's network namespace, or "" if no link has the index.
func (w *Watcher) LinkName(index int) string {
	request, _ := unix.NewIfreq("") // only a long name is an error
	request.SetUint32(uint32(index))
	if w.control(func(fd int) error { return unix.IoctlIfreq(fd, unix.SIOCGIFNAME, request) }) != nil {
		return ""
	}
	return request.Name()
}

func (w *Watcher) control(f func(fd int) error) error {
	conn, err := w.socket.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = conn.Control(func(fd uintptr) { failed = f(int(fd)) })
	return errors.Join(err, failed)
}
