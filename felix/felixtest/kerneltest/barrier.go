package kerneltest

import (
	"encoding/binary"
	"errors"
	"os"
	"runtime"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	// barrierType is the EtherType of a barrier frame (Local Experimental EtherType 1 of IEEE 802).
	barrierType = 0x88b5
	// maxHops bounds the links that a packet crosses: into the host, through lo after a translation, and out.
	maxHops = 4
	// loopbackIndex is the index of lo in every namespace.
	loopbackIndex = 1
)

// deliver calls send, and returns when the kernel has delivered or dropped each packet of it.
//
// veth and lo append a packet to the backlog of the sending CPU, which is a FIFO (enqueue_to_backlog in
// net/core/dev.c). A barrier frame that the same CPU sends later therefore arrives after the packet has made one hop.
// The frame uses lo in FarNS, so the host's rules do not see it.
func (l *Lab) deliver(send func() error) error {
	return onOneCPU(func() error {
		if err := send(); err != nil {
			return err
		}
		for range maxHops {
			if err := l.passBarrier(); err != nil {
				return err
			}
		}
		return nil
	})
}

// passBarrier sends one barrier frame and receives it.
func (l *Lab) passBarrier() error {
	frame := binary.BigEndian.AppendUint16(make([]byte, 12), barrierType)
	frame = append(frame, 0) // the kernel needs a payload
	to := &unix.SockaddrLinklayer{Ifindex: loopbackIndex, Protocol: hton(barrierType)}
	if err := unix.Sendto(l.barrier, frame, 0, to); err != nil {
		return os.NewSyscallError("sendto", err)
	}
	fds := []unix.PollFd{{Fd: int32(l.barrier), Events: unix.POLLIN}}
	for {
		n, err := unix.Poll(fds, int(sandbox.Slow(time.Minute).Milliseconds()))
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return os.NewSyscallError("poll", err)
		case n == 0:
			return errors.New("the barrier frame has not arrived")
		}
		_, err = unix.Read(l.barrier, frame)
		return os.NewSyscallError("read", err)
	}
}

// onOneCPU calls f on a thread that cannot move to another CPU.
func onOneCPU(f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var cpu uint32
	if _, _, errno := unix.RawSyscall(unix.SYS_GETCPU, uintptr(unsafe.Pointer(&cpu)), 0, 0); errno != 0 {
		return os.NewSyscallError("getcpu", errno)
	}
	var allowed, current unix.CPUSet
	if err := unix.SchedGetaffinity(0, &allowed); err != nil {
		return os.NewSyscallError("sched_getaffinity", err)
	}
	current.Set(int(cpu))
	if err := unix.SchedSetaffinity(0, &current); err != nil {
		return os.NewSyscallError("sched_setaffinity", err)
	}
	err := f()
	return errors.Join(err, os.NewSyscallError("sched_setaffinity", unix.SchedSetaffinity(0, &allowed)))
}
