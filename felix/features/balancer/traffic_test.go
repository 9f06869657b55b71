package balancer

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// serve replies to each line or datagram with the pod's address, the client's address and the request.
func serve(t *testing.T, ns string, at netip.AddrPort) {
	var stream net.Listener
	var datagrams net.PacketConn
	must(t, sandbox.Do(ns, func() (err error) { stream, err = net.Listen("tcp", at.String()); return err }))
	must(t, sandbox.Do(ns, func() (err error) { datagrams, err = net.ListenPacket("udp", at.String()); return err }))
	t.Cleanup(func() { stream.Close(); datagrams.Close() })
	go func() {
		for {
			conn, err := stream.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				for lines := bufio.NewScanner(conn); lines.Scan(); {
					fmt.Fprintln(conn, at.Addr(), conn.RemoteAddr(), lines.Text())
				}
			}()
		}
	}()
	go func() {
		for buf := make([]byte, 1<<13); ; {
			n, from, err := datagrams.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = datagrams.WriteTo(fmt.Appendf(nil, "%s %s %s", at.Addr(), from, buf[:n]), from)
		}
	}()
}

// connection is a TCP connection or a UDP flow of the client.
type connection struct {
	net.Conn
	replies  *bufio.Reader
	sequence int
	pod      string // the sender of the first reply
}

func replyTimeout() time.Duration { return sandbox.Slow(time.Minute) }

// silenceTimeout is the wait for a reply that must not arrive, or that may be lost.
const silenceTimeout = 200 * time.Millisecond

func (l *lab) dial(network string, from netip.Addr, timeout time.Duration) (*connection, error) {
	dialer := net.Dialer{Timeout: timeout, KeepAlive: -1, LocalAddr: &net.TCPAddr{IP: from.AsSlice()}}
	if network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: from.AsSlice()}
	}
	to := serviceAddr[ipv4]
	if from.Is6() {
		to = serviceAddr[ipv6]
	}
	c := &connection{}
	err := sandbox.Do(l.client, func() (err error) {
		c.Conn, err = dialer.Dial(network, netip.AddrPortFrom(to, servicePort).String())
		return err
	})
	if err != nil {
		return nil, err
	}
	l.t.Cleanup(func() { c.Close() })
	c.replies = bufio.NewReaderSize(c, 1<<13)
	return c, c.exchange(0, timeout)
}

// dialDropped opens connections until a counter shows the drop of one. Each must time out. After a stall, a TCP
// connection can do so before it has sent a packet.
func (l *lab) dialDropped(situation, network string, from netip.Addr, counter string) {
	l.t.Helper()
	before := l.count(counter)
	wait.Until(l.t, situation+": the counter "+counter, func() bool {
		_, err := l.dial(network, from, silenceTimeout)
		if timeout, ok := errors.AsType[net.Error](err); !ok || !timeout.Timeout() {
			l.t.Fatalf("%s: %s from %s: %v", situation, network, from, err)
		}
		return l.count(counter) > before
	})
}

// exchange sends a request of at least size bytes. The first pod must reply, and must see the client's address.
func (c *connection) exchange(size int, timeout time.Duration) error {
	c.sequence++
	request := fmt.Sprintf("%0*d", size, c.sequence)
	_ = c.SetWriteDeadline(time.Now().Add(replyTimeout()))
	if _, err := fmt.Fprintln(c, request); err != nil {
		return err
	}
	_ = c.SetReadDeadline(time.Now().Add(timeout))
	for {
		line, err := c.replies.ReadString('\n')
		if err != nil {
			return fmt.Errorf("pod %s: %w", c.pod, err)
		}
		reply := strings.Fields(line)
		if c.pod == "" {
			c.pod = reply[0]
		}
		if reply[0] != c.pod || reply[1] != c.LocalAddr().String() {
			return fmt.Errorf("%s %s of pod %s: pod %s has replied to %s", c.LocalAddr().Network(), c.LocalAddr(), c.pod, reply[0], reply[1])
		}
		if reply[2] == request {
			return nil
		}
	}
}

// open returns count connections of each family and network.
func (l *lab) open(count int, networks ...string) (out []*connection) {
	l.t.Helper()
	timeout := replyTimeout()
	for _, network := range networks {
		for i := range count {
			for _, from := range clientAddr(i % clientAddrs) {
				c, err := l.dial(network, from, timeout)
				must(l.t, err)
				out = append(out, c)
			}
		}
	}
	return out
}

// use makes one exchange on each connection. UDP does not repeat it.
func (l *lab) use(connections []*connection) {
	l.t.Helper()
	timeout := replyTimeout()
	for _, c := range connections {
		must(l.t, c.exchange(0, timeout))
	}
}

// useEverywhere is use with each node as the receiving node.
func (l *lab) useEverywhere(connections []*connection) {
	l.t.Helper()
	for i := range l.nodes {
		l.route(i)
		l.use(connections)
	}
}

// on reports whether the connection's pod is on a node.
func (c *connection) on(n *node) bool {
	for i := range podsPerNode {
		if pod := n.pod(i); c.pod == pod[0].String() || c.pod == pod[1].String() {
			return true
		}
	}
	return false
}
