package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

const (
	port = 5202
	// Connections differ by their collisions in the kernel's hash tables.
	connections = 7
	// A batch is shorter than the kernel's tick, so that most batches contain no other work.
	batches    = 40
	roundTrips = 10
)

// namespace is a pod or a node.
type namespace interface{ Do(func() error) error }

// path is a client and a server with its address.
type path struct {
	from, to namespace
	addr     netip.Addr
}

// count returns the instructions of a TCP packet with one byte, from the write to the end of the read. The kernel
// delivers a packet across veth links within the sender's system call.
func (p path) count(ctx context.Context) (float64, error) {
	var listener net.Listener
	err := p.to.Do(func() (err error) {
		var config net.ListenConfig
		config.SetMultipathTCP(false)
		listener, err = config.Listen(ctx, "tcp4", fmt.Sprint(":", port))
		return err
	})
	if err != nil {
		return 0, err
	}
	defer listener.Close()
	counts := make([]float64, connections)
	for i := range counts {
		if counts[i], err = p.countConnection(listener); err != nil {
			return 0, err
		}
	}
	slices.Sort(counts)
	return counts[connections/2], nil
}

// countConnection returns the lower quartile of the batches of a new connection.
func (p path) countConnection(listener net.Listener) (float64, error) {
	var client *os.File
	err := p.from.Do(func() (err error) {
		client, err = detach(net.DialTimeout("tcp4", netip.AddrPortFrom(p.addr, port).String(), time.Minute))
		return err
	})
	if err != nil {
		return 0, err
	}
	defer client.Close()
	server, err := detach(listener.Accept())
	if err != nil {
		return 0, err
	}
	defer server.Close()
	a, b := int(client.Fd()), int(server.Fd())
	times := make([]time.Duration, batches)
	for i := range times {
		began := time.Now()
		for range roundTrips {
			if err := errors.Join(pass(a, b), pass(b, a)); err != nil {
				return 0, err
			}
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return float64(times[batches/4].Nanoseconds()) / (2 * roundTrips), nil
}

// detach turns a connection into a blocking socket outside Go's poller, whose wake-ups would be counted.
func detach(c net.Conn, err error) (*os.File, error) {
	if err != nil {
		return nil, err
	}
	defer c.Close()
	polled, err := c.(*net.TCPConn).File()
	if err != nil {
		return nil, err
	}
	defer polled.Close()
	fd, err := unix.FcntlInt(polled.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	err = unix.SetNonblock(fd, false)
	return os.NewFile(uintptr(fd), "socket"), err
}

func pass(from, to int) error {
	var b [1]byte
	if _, err := unix.Write(from, b[:]); err != nil {
		return err
	}
	_, err := unix.Read(to, b[:])
	return err
}
