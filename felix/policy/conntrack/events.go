package conntrack

import (
	"errors"
	"fmt"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

const (
	// eventBuffer is the socket buffer of each kind of event. The kernel doubles it, and charges about 1 KiB per event.
	eventBuffer = 8 << 20
	eventSize   = 1024
	eventBatch  = 64
	// maxBatches limits one Receive. It exceeds a full buffer.
	maxBatches = 512
)

// EventKind is a kind of conntrack event.
type EventKind int

// The kinds.
const (
	Started EventKind = iota // NEW
	Ended                    // DESTROY
)

// Events receives the kernel's conntrack events. Each kind has its own socket, so that losses are counted by kind.
// Delivery is not reliable, because that would keep dying entries in the kernel's table.
type Events struct {
	sockets [2]*nlmsg.Socket
	dropped [2]uint32
	wake    int // an eventfd
}

// Subscribe opens the sockets in the calling thread's network namespace.
func Subscribe() (*Events, error) {
	return subscribe([2][]uint{Started: {unix.NFNLGRP_CONNTRACK_NEW}, Ended: {unix.NFNLGRP_CONNTRACK_DESTROY}})
}

// SubscribeChanges is Subscribe for NEW and UPDATE events. Both have the kind Started, which keeps their order.
func SubscribeChanges() (*Events, error) {
	return subscribe([2][]uint{Started: {unix.NFNLGRP_CONNTRACK_NEW, unix.NFNLGRP_CONNTRACK_UPDATE}})
}

func subscribe(groups [2][]uint) (_ *Events, err error) {
	e := new(Events)
	if e.wake, err = unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK); err != nil {
		return nil, fmt.Errorf("conntrack events: %w", err)
	}
	for kind := range groups {
		// Without NETLINK_NO_ENOBUFS, a socket that overflowed drops all events until it is empty.
		e.sockets[kind], err = nlmsg.Open(nlmsg.Config{
			Protocol: unix.NETLINK_NETFILTER, Nonblock: true, Receive: eventBuffer, Read: eventSize * eventBatch,
			Groups: groups[kind], Options: []int{unix.NETLINK_NO_ENOBUFS},
		})
		if err != nil {
			e.Close()
			return nil, fmt.Errorf("conntrack events: %w", err)
		}
	}
	return e, nil
}

// Close closes the sockets. No other method may run during or after it.
func (e *Events) Close() {
	e.sockets[Started].Close()
	e.sockets[Ended].Close()
	unix.Close(e.wake)
}

// Wait blocks until an event is queued, Wake is called or the timeout passes. It may run beside Receive. It avoids the
// runtime's poller, which would wake a thread for every event even while no goroutine waits.
func (e *Events) Wait(timeout time.Duration) {
	var fds [3]unix.PollFd
	for i, fd := range [...]int{e.wake, e.sockets[Started].FD, e.sockets[Ended].FD} {
		fds[i] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN}
	}
	_, _ = unix.Poll(fds[:], int(max(timeout.Milliseconds(), 0))) // an early return is harmless
	if fds[0].Revents != 0 {
		_, _ = unix.Read(e.wake, make([]byte, 8))
	}
}

// Wake ends the current or the next Wait.
func (e *Events) Wake() {
	_, _ = unix.Write(e.wake, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // fails only if the eventfd is already readable
}

// Receive calls each for the queued events of a kind, and returns how many were lost since the last call. It does not
// block. each must not keep the Flow.
func (e *Events) Receive(kind EventKind, each func(*Flow)) (lost uint64, err error) {
	s := e.sockets[kind]
	var f Flow
	for range maxBatches {
		err := s.ReceiveMany(eventSize, func(m nlmsg.Message) error {
			if f.parse(m.Body) != nil {
				lost++
				return nil
			}
			f.started = kind == Started
			f.Edited = m.Port != 0
			each(&f)
			return nil
		})
		if errors.Is(err, unix.EAGAIN) {
			break
		} else if errors.Is(err, unix.ENOBUFS) { // an event exceeds eventSize
			lost++
		} else if err != nil {
			return lost, fmt.Errorf("conntrack events: %w", err)
		}
	}
	// netlink_overrun in net/netlink/af_netlink.c counts each dropped message.
	var info [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(info))
	if _, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(s.FD), unix.SOL_SOCKET, unix.SO_MEMINFO, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0); errno != 0 {
		return lost, fmt.Errorf("conntrack events: SO_MEMINFO: %w", errno)
	}
	lost += uint64(info[unix.SK_MEMINFO_DROPS] - e.dropped[kind])
	e.dropped[kind] = info[unix.SK_MEMINFO_DROPS]
	return lost, nil
}
