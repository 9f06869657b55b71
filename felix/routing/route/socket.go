package route

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

var (
	errOverrun     = errors.New("netlink: events were lost (ENOBUFS)")
	errInterrupted = errors.New("netlink: the kernel's routes changed while they were read (NLM_F_DUMP_INTR)")
)

const (
	// eventBuffer and writeBuffer are socket buffers in bytes. The first holds what happens
	// while one chunk is written, and a link that drops its routes; each message costs
	// about 1 KiB there. Memory is taken only while messages queue.
	eventBuffer = 64 << 20
	writeBuffer = 8 << 20
	// eventSize holds a route with 500 next hops. A larger notification counts as lost, and leads to a dump.
	eventSize = 16 << 10
	skipStats = 1 << 3 // RTEXT_FILTER_SKIP_STATS, linux/rtnetlink.h
)

// sockets are the real kernel: one netlink socket each for notifications, dumps and
// writes. Writes are pipelined: a batch is one sendmsg, only its last message asks for an
// acknowledgement, and the kernel answers the others when they fail.
type sockets struct {
	proto  uint8
	events *nlmsg.Socket
	dumps  *nlmsg.Socket
	writes *nlmsg.Socket // notifications that carry its port are echoes of our own

	file  *os.File // of events, for the poller
	rearm chan struct{}
	quit  chan struct{}
	wg    sync.WaitGroup

	seq   uint64 // of the last write sent
	acked uint64 // of the last write acknowledged
	echo  uint64 // of the last write known to lie before all further events
	enc   encoder
	ev    event
}

// openSockets opens them in the network namespace at path, or in the calling thread's.
// Notifications are subscribed to before it returns, so that a dump after it misses
// nothing.
func openSockets(path string, proto uint8, poke func()) (*sockets, error) {
	s := &sockets{proto: proto, rearm: make(chan struct{}, 1), quit: make(chan struct{})}
	err := inNetNS(path, s.openAll)
	if err != nil {
		s.close()
		return nil, err
	}
	s.file = os.NewFile(uintptr(s.events.FD), "netlink events")
	conn, err := s.file.SyscallConn()
	if err != nil {
		s.close()
		return nil, fmt.Errorf("netlink events: %w", err)
	}
	s.wg.Go(func() { s.watch(conn, poke) })
	return s, nil
}

// inNetNS runs f on a thread in the namespace at path; the thread is not used again.
func inNetNS(path string, f func() error) error {
	if path == "" {
		return f()
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", path, err)
	}
	defer unix.Close(fd)
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if err := unix.Setns(fd, unix.CLONE_NEWNET); err != nil {
			done <- fmt.Errorf("network namespace %s: setns: %w", path, err)
			return
		}
		done <- f()
	}()
	return <-done
}

func (s *sockets) openAll() (err error) {
	groups := []uint{
		unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE,
		unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV6_IFADDR,
	}
	cfg := nlmsg.Config{Protocol: unix.NETLINK_ROUTE, Send: writeBuffer, Receive: writeBuffer, Read: 256 << 10, Options: []int{unix.NETLINK_EXT_ACK, unix.NETLINK_GET_STRICT_CHK}}
	events := cfg
	events.Nonblock, events.Send, events.Receive, events.Groups = true, eventBuffer, eventBuffer, groups
	if s.events, err = nlmsg.Open(events); err != nil {
		return err
	}
	if s.dumps, err = nlmsg.Open(cfg); err != nil {
		return err
	}
	s.writes, err = nlmsg.Open(cfg)
	return err
}

// watch pokes when events wait, once per drain.
func (s *sockets) watch(conn syscall.RawConn, poke func()) {
	for {
		err := conn.Read(func(fd uintptr) bool {
			// poll and not recv with MSG_PEEK, which would eat an ENOBUFS.
			fds := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
			n, err := unix.Poll(fds, 0)
			return err == nil && n > 0
		})
		if err != nil {
			return // closed
		}
		poke()
		select {
		case <-s.rearm:
		case <-s.quit:
			return
		}
	}
}

func (s *sockets) close() {
	close(s.quit)
	if s.file != nil {
		_ = s.file.Close()
	} else {
		s.events.Close()
	}
	s.dumps.Close()
	s.writes.Close()
	s.wg.Wait()
}

// drain implements kernel.
func (s *sockets) drain(tell func(*event)) error {
	defer func() {
		select {
		case s.rearm <- struct{}{}:
		default:
		}
	}()
	var overrun error
	for {
		err := s.events.ReceiveMany(eventSize, func(m nlmsg.Message) error {
			if m.Port == s.writes.Port {
				// The echo of a write. Its sequence number places all events around it.
				s.echo = max(s.echo, s.seq-uint64(uint32(s.seq)-m.Seq))
				return nil
			}
			s.ev.dump, s.ev.after = false, s.echo
			if s.ev.parse(m.Type, m.Flags, m.Body) {
				tell(&s.ev)
			}
			return nil
		})
		switch {
		case errors.Is(err, unix.EAGAIN):
			// The kernel notifies before it acknowledges: whatever comes now is younger
			// than every write that was acknowledged.
			s.echo = s.acked
			return overrun
		case errors.Is(err, unix.ENOBUFS):
			overrun = errOverrun
		case err != nil:
			return fmt.Errorf("netlink events: %w", err)
		}
	}
}

// dump implements kernel.
func (s *sockets) dump(ctx context.Context, tell func(*event)) error {
	requests := []struct {
		typ  uint16
		body []byte
	}{
		{unix.RTM_GETLINK, make([]byte, unix.SizeofIfInfomsg)},
		{unix.RTM_GETROUTE, []byte{unix.AF_INET, 0, 0, 0, unix.RT_TABLE_LOCAL, 0, 0, typeLocal, 0, 0, 0, 0}},
		{unix.RTM_GETROUTE, []byte{unix.AF_INET, 0, 0, 0, unix.RT_TABLE_MAIN, 0, 0, 0, 0, 0, 0, 0}},
		{unix.RTM_GETROUTE, []byte{unix.AF_INET6, 0, 0, 0, unix.RT_TABLE_LOCAL, 0, 0, typeLocal, 0, 0, 0, 0}},
		{unix.RTM_GETROUTE, []byte{unix.AF_INET6, 0, 0, 0, unix.RT_TABLE_MAIN, 0, 0, 0, 0, 0, 0, 0}},
	}
	for _, r := range requests {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := s.dumpOne(r.typ, r.body, tell); err != nil {
			return err
		}
	}
	return nil
}

func (s *sockets) dumpOne(typ uint16, body []byte, tell func(*event)) error {
	e := encoder{}
	at := e.Begin(typ, unix.NLM_F_DUMP, 1)
	e.Buf = append(e.Buf, body...)
	if typ == unix.RTM_GETLINK {
		e.Uint32(unix.IFLA_EXT_MASK, skipStats)
	}
	e.End(at)
	if err := s.dumps.Send(e.Buf); err != nil {
		return fmt.Errorf("netlink dump: %w", err)
	}
	interrupted, done := false, false
	var failed error
	for !done {
		err := s.dumps.Receive(func(m nlmsg.Message) error {
			interrupted = interrupted || m.Flags&unix.NLM_F_DUMP_INTR != 0
			switch m.Type {
			case unix.NLMSG_DONE, unix.NLMSG_ERROR:
				done = true
				if code := m.Errno(); code != 0 {
					failed = code
				}
			default:
				s.ev.dump, s.ev.after = true, s.acked
				if s.ev.parse(m.Type, 0, m.Body) {
					tell(&s.ev)
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("netlink dump: %w", err)
		}
	}
	switch {
	case errors.Is(failed, unix.EINTR) || interrupted:
		return errInterrupted
	case errors.Is(failed, unix.ENOENT), errors.Is(failed, unix.EAFNOSUPPORT), errors.Is(failed, unix.EOPNOTSUPP):
		return nil // a table that does not exist yet, a kernel without IPv6
	case failed != nil:
		return fmt.Errorf("netlink dump: %w", failed)
	}
	return nil
}

// write implements kernel.
func (s *sockets) write(ops []op) (first uint64, failed map[int]error, err error) {
	first = s.seq + 1
	fail := func(i int, err error) {
		if failed == nil {
			failed = map[int]error{}
		}
		failed[i] = err
	}
	s.enc.Buf = s.enc.Buf[:0]
	last, lastSeq := -1, uint32(0)
	for i := range ops {
		s.seq++
		at := len(s.enc.Buf)
		if err := s.enc.route(&ops[i], s.proto, uint32(s.seq)); err != nil {
			fail(i, err)
			continue
		}
		last, lastSeq = at, uint32(s.seq)
	}
	if last < 0 {
		return first, failed, nil
	}
	s.enc.RequestAck(last)
	if err := s.writes.Send(s.enc.Buf); err != nil {
		return first, nil, fmt.Errorf("netlink write: %w", err)
	}
	for done := false; !done; {
		err := s.writes.Receive(func(m nlmsg.Message) error {
			if m.Type != unix.NLMSG_ERROR {
				return nil
			}
			i := int(m.Seq - uint32(first))
			if err := parseError(m.Flags, m.Body); err != nil && i >= 0 && i < len(ops) {
				fail(i, err)
			}
			done = done || m.Seq == lastSeq
			return nil
		})
		if err != nil {
			return first, nil, fmt.Errorf("netlink write: %w", err)
		}
	}
	s.acked = s.seq
	return first, failed, nil
}
