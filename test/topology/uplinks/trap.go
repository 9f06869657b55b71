package uplinks

import (
	"context"
	"errors"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/test/lab"
)

// killAt makes the kernel kill the node's agent at the event that begins a stage of an ADD, by signal-driven I/O
// (fcntl(2), F_SETSIG). Some stages last only microseconds, so a timer could not hit them.
func killAt(ctx context.Context, t *testing.T, n *lab.Node, stage string) (cancel func()) {
	t.Helper()
	pid, err := n.Daemon("agent").PID(ctx)
	if err != nil {
		t.Fatal(err)
	}
	fd, err := eventsOf(n, stage)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range [][2]int{{unix.F_SETOWN, pid}, {unix.F_SETSIG, int(unix.SIGKILL)}, {unix.F_SETFL, unix.O_ASYNC}} {
		if _, err := unix.FcntlInt(uintptr(fd), x[0], x[1]); err != nil {
			t.Fatal(errors.Join(err, unix.Close(fd)))
		}
	}
	return func() { unix.Close(fd) }
}

// eventsOf opens a descriptor that becomes readable when the stage begins.
func eventsOf(n *lab.Node, stage string) (fd int, err error) {
	if stage == "promised" {
		if fd, err = unix.InotifyInit1(unix.IN_CLOEXEC); err == nil {
			_, err = unix.InotifyAddWatch(fd, n.Path("/var/lib/causeway/journal"), unix.IN_MODIFY)
		}
		return fd, err
	}
	group := map[string]uint{"linked": unix.RTNLGRP_LINK, "routed": unix.RTNLGRP_IPV4_ROUTE}[stage]
	err = n.Do(func() error {
		s, err := nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Receive: 1 << 16, Groups: []uint{group}})
		if err == nil {
			fd = s.FD
		}
		return err
	})
	return fd, err
}
