package flows

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/flows"
)

type follower struct {
	conn *net.UnixConn
	body *bufio.Reader
}

// follow requests the stream of new rows, and reads only its header.
func (n *node) follow(t *testing.T) follower {
	conn, err := net.Dial("unix", n.Path(socket))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	must(t, conn.SetDeadline(deadline()))
	_, err = fmt.Fprintf(conn, "GET %s?follow=true HTTP/1.1\r\nHost: agent\r\n\r\n", flows.Path)
	must(t, err)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if must(t, err); response.StatusCode != http.StatusOK {
		t.Fatal(response.Status)
	}
	return follower{conn.(*net.UnixConn), bufio.NewReader(response.Body)}
}

func (f follower) next(t *testing.T) *flows.Segment {
	must(t, f.conn.SetDeadline(deadline()))
	line, err := f.body.ReadBytes('\n')
	must(t, err)
	s, err := flows.ParseLine(line)
	must(t, err)
	return s
}

// unread returns the bytes in the socket.
func (f follower) unread(t *testing.T) (bytes int) {
	raw, err := f.conn.SyscallConn()
	must(t, err)
	must(t, raw.Control(func(fd uintptr) { bytes, err = unix.IoctlGetInt(int(fd), unix.SIOCINQ) }))
	must(t, err)
	return bytes
}

// TestLongFollowers fills the socket of a follower that does not read. The agent must abort that stream instead of queueing
// without a limit, and another follower must get each connection once (antrea#2516).
func TestLongFollowers(t *testing.T) {
	c := up(t)
	c.start(t)
	sh(t, c.outside, "sysctl -w net.ipv6.ip_nonlocal_bind=1; ip route add local 2001:db8::/32 dev lo")
	stalled, reading := c.n2.follow(t), c.n2.follow(t)
	var sent, received uint64
	receive := func() {
		for _, row := range reading.next(t).Rows {
			if row.Port.Protocol == unix.IPPROTO_TCP {
				received += row.Started
			}
		}
	}
	// One round without growth proves nothing, because the agent may serve the other follower first.
	for unchanged := 0; unchanged < 3; unchanged++ {
		before := stalled.unread(t)
		c.flood(t, c.outside, batchSize, func(i int) (from, to netip.AddrPort) {
			source := public[1].As16()
			rand.Read(source[4:]) // these rows do not compress
			return netip.AddrPortFrom(netip.AddrFrom16(source), 0), netip.AddrPortFrom(c.n2.server.Address(true), uint16(3000+i%8))
		})
		sent += batchSize
		wait.Until(t, "the follower has all connections", func() bool { receive(); return received >= sent })
		if stalled.unread(t) > before {
			unchanged = -1
		}
	}
	c.betweenPods(t, c.n1, c.n2)
	for range 12 { // more segments than the agent queues
		receive()
	}
	if received != sent+2 {
		t.Errorf("the follower got %d of %d connections", received, sent+2)
	}
	must(t, stalled.conn.SetDeadline(deadline()))
	if _, err := io.Copy(io.Discard, stalled.body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the stalled stream was not aborted: %v", err)
	}
}
