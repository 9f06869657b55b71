package twotors

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/felixtest/kerneltest"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

var networks = []string{"tcp4", "tcp6", "udp4", "udp6"}

// perNetwork is so large that ECMP puts connections of each network on both ToRs.
const perNetwork = 12

// connection is a long connection with both of its sockets. The two ends send one byte in turn.
type connection struct {
	network        string
	client, server net.Conn
	roundTrips     atomic.Int64
	timeouts       atomic.Int64
}

type connections []*connection

// connect opens connections between two pods, and uses them until the test ends.
func connect(t *testing.T, from, to *lab.Pod) (all connections) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	for i := range perNetwork * len(networks) {
		c := &connection{network: networks[i%len(networks)]}
		kerneltest.Must(t, c.open(from, to, netip.AddrPortFrom(to.Address(strings.HasSuffix(c.network, "6")), uint16(7000+i))))
		t.Cleanup(func() { c.client.Close(); c.server.Close() })
		running.Go(func() {
			if err := c.run(t.Context()); err != nil && t.Context().Err() == nil {
				t.Errorf("%s to %s: %v", c.network, c.client.RemoteAddr(), err)
			}
		})
		all = append(all, c)
	}
	return all
}

func (c *connection) open(from, to *lab.Pod, at netip.AddrPort) error {
	dial := func() (err error) {
		c.client, err = net.DialTimeout(c.network, at.String(), lab.Slow(time.Minute))
		return err
	}
	if strings.HasPrefix(c.network, "udp") {
		if err := from.Do(dial); err != nil {
			return err
		}
		return to.Do(func() (err error) {
			c.server, err = net.DialUDP(c.network, net.UDPAddrFromAddrPort(at), c.client.LocalAddr().(*net.UDPAddr))
			return err
		})
	}
	var listener net.Listener
	err := to.Do(func() (err error) {
		config := net.ListenConfig{}
		config.SetMultipathTCP(false)
		listener, err = config.Listen(context.Background(), c.network, at.String())
		return err
	})
	if err != nil {
		return err
	}
	defer listener.Close()
	if err := from.Do(dial); err != nil {
		return err
	}
	c.server, err = listener.Accept()
	return err
}

// run makes round trips until ctx is cancelled or a TCP connection breaks.
func (c *connection) run(ctx context.Context) error {
	tick := time.NewTicker(lab.Slow(40 * time.Millisecond))
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		switch err := errors.Join(c.pass(c.client, c.server), c.pass(c.server, c.client)); {
		case err == nil:
			c.roundTrips.Add(1)
		case strings.HasPrefix(c.network, "udp"):
			c.timeouts.Add(1)
		default:
			return err
		}
	}
	return nil
}

// pass sends one byte and receives it. TCP needs no deadline, because it retransmits.
func (c *connection) pass(from, to net.Conn) error {
	if strings.HasPrefix(c.network, "udp") {
		if err := to.SetReadDeadline(time.Now().Add(lab.Slow(time.Second))); err != nil {
			return err
		}
	}
	b := []byte{0}
	if _, err := from.Write(b); err != nil {
		return err
	}
	_, err := io.ReadFull(to, b)
	return err
}

// awaitRoundTrip waits until each connection has begun and completed a round trip.
func (all connections) awaitRoundTrip(t *testing.T) {
	t.Helper()
	want := map[*connection]int64{}
	for _, c := range all {
		want[c] = c.roundTrips.Load() + 2
	}
	scenario.Eventually(t, time.Minute, "all connections work", func() error {
		for _, c := range all {
			if c.roundTrips.Load() < want[c] {
				return fmt.Errorf("%s to %s has no reply", c.network, c.client.RemoteAddr())
			}
		}
		return nil
	})
}

// losses is the number of lost packets by network.
type losses map[string]int64

// since returns the networks that have lost packets after an earlier reading.
func (l losses) since(earlier losses) losses {
	for network := range l {
		l[network] -= earlier[network]
	}
	maps.DeleteFunc(l, func(_ string, n int64) bool { return n <= 0 })
	return l
}

// losses counts UDP's failed round trips and TCP's retransmissions. A retransmission that the receiver reports as a
// duplicate (D-SACK) is no loss: a stalled machine causes those.
func (all connections) losses(t *testing.T) losses {
	t.Helper()
	all.awaitRoundTrip(t) // a pending loss ends first
	out := losses{}
	for _, c := range all {
		out[c.network] += c.timeouts.Load()
		for _, end := range []net.Conn{c.client, c.server} {
			tcp, ok := end.(*net.TCPConn)
			if !ok {
				continue
			}
			raw, err := tcp.SyscallConn()
			kerneltest.Must(t, err)
			var info *unix.TCPInfo
			kerneltest.Must(t, raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) }))
			kerneltest.Must(t, err)
			out[c.network] += int64(info.Total_retrans) - int64(info.Dsack_dups)
		}
	}
	return out
}

// loseNothing returns a function that fails the test if a packet was lost since this call.
func (all connections) loseNothing(t *testing.T) (check func()) {
	before := all.losses(t)
	return func() {
		t.Helper()
		if t.Failed() {
			return
		}
		if lost := all.losses(t).since(before); len(lost) > 0 {
			t.Errorf("lost packets: %v", lost)
		}
	}
}
