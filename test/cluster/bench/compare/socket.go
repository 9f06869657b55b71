package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	probeInterval = time.Millisecond      // between two SYNs; the resolution of the latencies
	blockedAfter  = 50 * time.Millisecond // a SYN without a response for this time was dropped
	socketTimeout = 10 * time.Second
)

// inNamespace runs a function on a thread in a pod's network namespace.
type inNamespace func(func() error) error

// listener is a TCP socket in a pod. The probes use system calls directly, to keep Go's scheduler out of the figures.
type listener struct {
	fd   int
	addr *unix.SockaddrInet4
}

func newSocket() (int, error) {
	return unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
}

func listen(pod *cluster.Pod, port int) (*listener, error) {
	l := &listener{fd: -1, addr: &unix.SockaddrInet4{Addr: pod.Addr(false).As4(), Port: port}}
	err := pod.Do(func() (err error) {
		if l.fd, err = newSocket(); err != nil {
			return err
		}
		return errors.Join(unix.SetsockoptInt(l.fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), unix.Bind(l.fd, l.addr), unix.Listen(l.fd, unix.SOMAXCONN))
	})
	if err != nil {
		l.close()
		return nil, fmt.Errorf("%s: listen on port %d: %w", pod, port, err)
	}
	return l, nil
}

func (l *listener) close() { unix.Close(l.fd) }

// awaitEvent returns os.ErrDeadlineExceeded after the timeout, and the socket's error if it has one.
func awaitEvent(fd int, event int16, timeout time.Duration) error {
	fds := []unix.PollFd{{Fd: int32(fd), Events: event}}
	for {
		n, err := unix.Poll(fds, int(timeout.Milliseconds()))
		switch {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return err
		case n == 0:
			return os.ErrDeadlineExceeded
		case fds[0].Revents&unix.POLLERR != 0:
			errno, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ERROR)
			return errors.Join(unix.Errno(errno), err)
		}
		return nil
	}
}

// dial connects from the calling thread's namespace. Closing the socket sends a reset, which leaves no port in TIME_WAIT.
func (l *listener) dial(timeout time.Duration) (int, error) {
	fd, err := newSocket()
	if err != nil {
		return 0, err
	}
	if err = unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}); err == nil {
		err = unix.Connect(fd, l.addr)
	}
	if errors.Is(err, unix.EINPROGRESS) {
		err = awaitEvent(fd, unix.POLLOUT, timeout)
	}
	if err != nil {
		unix.Close(fd)
		return 0, fmt.Errorf("connect to port %d: %w", l.addr.Port, err)
	}
	return fd, nil
}

// connection opens a connection, calls use with both of its ends, and resets it.
func (l *listener) connection(use func(client, server int) error) error {
	client, err := l.dial(socketTimeout)
	if err != nil {
		return err
	}
	var server int
	if err = awaitEvent(l.fd, unix.POLLIN, socketTimeout); err == nil {
		server, _, err = unix.Accept4(l.fd, unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK)
	}
	if err != nil {
		unix.Close(client)
		return fmt.Errorf("accept: %w", err)
	}
	return errors.Join(use(client, server), unix.Close(client), unix.Close(server))
}

// awaitOpen returns the time of the first completed handshake. Each attempt has a new socket, so none waits for a retransmission.
func (l *listener) awaitOpen(ctx context.Context, from inNamespace) (at time.Time, err error) {
	err = from(func() error {
		for deadline := time.Now().Add(sandbox.Slow(30 * time.Second)); ; {
			next := time.Now().Add(probeInterval)
			fd, err := l.dial(probeInterval)
			if at = time.Now(); err == nil {
				return unix.Close(fd)
			}
			if ctx.Err() != nil || at.After(deadline) {
				return errors.Join(err, ctx.Err())
			}
			time.Sleep(time.Until(next))
		}
	})
	return at, err
}

// awaitBlocked waits until a SYN is dropped.
func (l *listener) awaitBlocked(ctx context.Context, from inNamespace) error {
	return from(func() error {
		return sandbox.Wait{Interval: blockedAfter}.Poll(ctx, func() error {
			fd, err := l.dial(blockedAfter)
			if err == nil {
				unix.Close(fd)
				return fmt.Errorf("port %d is open, although no policy allows it", l.addr.Port)
			}
			if errors.Is(err, os.ErrDeadlineExceeded) {
				return nil
			}
			return err
		})
	})
}
