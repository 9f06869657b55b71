package nlmsg

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Watcher receives the notifications of multicast groups.
type Watcher struct{ socket *os.File }

// Watch joins multicast groups of a netlink protocol. Their numbers must not exceed 32.
func Watch(protocol int, groups ...uint) (*Watcher, error) {
	s, err := Open(Config{Protocol: protocol, Nonblock: true, Receive: 1 << 20, Groups: groups})
	if err != nil {
		return nil, err
	}
	return &Watcher{os.NewFile(uintptr(s.FD), "netlink")}, nil
}

// Run calls changed for each notification that concerns selects, and after notifications were lost. It returns nil when
// ctx is cancelled, and closes the socket.
func (w *Watcher) Run(ctx context.Context, concerns func(Message) bool, changed func()) error {
	defer w.socket.Close()
	defer context.AfterFunc(ctx, func() { w.socket.Close() })()
	each := func(m Message) error {
		if concerns(m) {
			changed()
		}
		return nil
	}
	for buf := make([]byte, 32<<10); ; {
		switch n, err := w.socket.Read(buf); {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, unix.ENOBUFS) || err == nil && messages(buf[:n], each) != nil:
			changed()
		case err != nil:
			return fmt.Errorf("read notifications: %w", err)
		}
	}
}
