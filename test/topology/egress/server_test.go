package egress

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// The server's ports.
const (
	portSource   = 7000 // TCP: writes the client's address, and closes
	portEcho     = 7001 // TCP and UDP: returns all data
	portDownload = 7002 // TCP: writes all the time
	portPush     = 7003 // TCP: idle until the test writes
)

// recordSources counts the packets of each source and destination, before conntrack or a socket can drop them. It
// omits neighbour discovery, the ICMP errors of routers and nodes, and the resets of markOwnResets.
const recordSources = `table inet sources {
	set v4 { type ipv4_addr . ipv4_addr; flags dynamic; counter; }
	set v6 { type ipv6_addr . ipv6_addr; flags dynamic; counter; }
	chain record {
		type filter hook prerouting priority -400;
		icmp type { destination-unreachable, time-exceeded } ip saddr != 10.244.0.0/15 accept
		icmpv6 type { destination-unreachable, packet-too-big, time-exceeded } ip6 saddr != fd00:10:244::/47 accept
		icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
		tcp flags rst ip ttl > 64 accept
		tcp flags rst ip6 hoplimit > 64 accept
		update @v4 { ip saddr . ip daddr }
		update @v6 { ip6 saddr . ip6 daddr }
	}
}`

// markOwnResets raises the TTL of the resets of a node's own TCP stack. The pods' packets do not pass this hook.
// A change of the selection can interrupt a masqueraded connection. The server then retransmits to the node's address,
// and the node replies with a reset.
const markOwnResets = `table inet resets {
	chain output {
		type filter hook output priority -400;
		tcp dport { 7000, 7001 } tcp flags rst ip ttl set 128
		tcp dport { 7000, 7001 } tcp flags rst ip6 hoplimit set 128
	}
}`

// server is the host beyond the spine.
type server struct {
	node   *lab.Node
	prober traffic.Prober
	idle   sync.Map // the server's end of each connection to portPush, by the client's first line
}

func startServer(t *testing.T, n *lab.Node) *server {
	s := &server{node: n}
	sh(t, n, "nft '%s'", recordSources)
	serve(t, n, portSource, writeSource)
	serve(t, n, portEcho, func(c net.Conn) { _, _ = io.Copy(c, c) })
	serve(t, n, portDownload, func(c net.Conn) {
		for data := make([]byte, 2000); ; time.Sleep(lab.Slow(loadInterval)) {
			if _, err := c.Write(data); err != nil {
				return
			}
		}
	})
	serve(t, n, portPush, func(c net.Conn) {
		var name string
		if _, err := fmt.Fscanln(c, &name); err == nil {
			s.idle.Store(name, c)
			_, _ = io.Copy(io.Discard, c)
		}
	})
	for _, a := range slices.Concat(partner[:], public[:]) {
		scenario.Eventually(t, time.Minute, "a socket at "+a.String(), func() error { // a new IPv6 address is tentative
			return s.prober.ServeUDP(t.Context(), traffic.Server{At: n, Address: a, Port: portEcho})
		})
	}
	return s
}

func writeSource(c net.Conn) { fmt.Fprint(c, c.RemoteAddr()) }

// serve accepts TCP connections of both families until the test ends. It closes each when handle returns.
func serve(t *testing.T, at traffic.Space, port int, handle func(net.Conn)) {
	t.Helper()
	for _, network := range []string{"tcp4", "tcp6"} {
		var l net.Listener
		must(t, at.Do(func() (err error) {
			l, err = (&net.ListenConfig{KeepAlive: -1}).Listen(context.Background(), network, fmt.Sprint(":", port))
			return err
		}))
		t.Cleanup(func() { l.Close() })
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				go func() {
					defer context.AfterFunc(t.Context(), func() { c.Close() })()
					defer c.Close()
					handle(c)
				}()
			}
		}()
	}
}

var sourceElement = regexp.MustCompile(`(\S+) \. (\S+) counter packets (\d+)`)

// onlyFrom fails the test if a packet to one of the server's addresses has had another source than want.
func (s *server) onlyFrom(t *testing.T, to, want pair) {
	t.Helper()
	right := 0
	for _, m := range sourceElement.FindAllStringSubmatch(sh(t, s.node, "nft list table inet sources"), -1) {
		switch i := slices.Index(to[:], netip.MustParseAddr(m[2])); {
		case i < 0:
		case m[1] == want[i].String():
			right++
		default:
			t.Errorf("WRONG SOURCE: %s packets from %s to %s, want the source %s", m[3], m[1], m[2], want[i])
		}
	}
	if right != len(want) {
		t.Errorf("the server has recorded packets from %d of the addresses %s", right, want)
	}
}

// forget deletes the records of one of the server's addresses.
func (s *server) forget(t *testing.T, to pair) {
	t.Helper()
	for _, m := range sourceElement.FindAllStringSubmatch(sh(t, s.node, "nft list table inet sources"), -1) {
		if i := slices.Index(to[:], netip.MustParseAddr(m[2])); i >= 0 {
			sh(t, s.node, "nft delete element inet sources %s '{ %s . %s }'", []string{"v4", "v6"}[i], m[1], m[2])
		}
	}
}

// dial opens a connection without keepalives, which would hide a lost translation of an idle connection.
func dial(from traffic.Space, network string, to netip.Addr, port uint16, timeout time.Duration) (c net.Conn, err error) {
	err = from.Do(func() (err error) {
		c, err = (&net.Dialer{Timeout: lab.Slow(timeout), KeepAlive: -1}).Dial(network, netip.AddrPortFrom(to, port).String())
		return err
	})
	return c, err
}

// readSource returns the address that portSource reports.
func readSource(c net.Conn, timeout time.Duration) (netip.Addr, error) {
	if err := c.SetDeadline(time.Now().Add(lab.Slow(timeout))); err != nil {
		return netip.Addr{}, err
	}
	text, err := io.ReadAll(c)
	if err != nil {
		return netip.Addr{}, err
	}
	source, err := netip.ParseAddrPort(string(text))
	return source.Addr(), err
}

// hasSource returns nil if new connections of both families arrive with the wanted source.
func hasSource(from traffic.Space, to, want pair) error {
	const timeout = 500 * time.Millisecond
	for i := range to {
		c, err := dial(from, "tcp", to[i], portSource, timeout)
		if err != nil {
			return fmt.Errorf("%s: %w", from, err)
		}
		got, err := readSource(c, timeout)
		c.Close()
		if err != nil || got != want[i] {
			return errors.Join(err, fmt.Errorf("%s reaches %s from %s, want %s", from, to[i], got, want[i]))
		}
	}
	return nil
}

func awaitSource(t *testing.T, from traffic.Space, to, want pair) {
	t.Helper()
	scenario.Eventually(t, time.Minute, "the source address", func() error { return hasSource(from, to, want) })
}

// awaitUnreachable waits until new connections of both families get no SYN-ACK and no reset.
func awaitUnreachable(t *testing.T, from traffic.Space, to pair, port uint16) {
	t.Helper()
	for _, a := range to {
		scenario.Eventually(t, time.Minute, fmt.Sprintf("%s cannot reach %s", from, a), func() error {
			c, err := dial(from, "tcp", a, port, 300*time.Millisecond)
			if err == nil {
				c.Close()
				return errors.New("it has connected")
			}
			if errors.Is(err, unix.ECONNREFUSED) {
				return err
			}
			return nil
		})
	}
}

// control calls f with the descriptor of a TCP or UDP connection.
func control(c net.Conn, f func(fd int) error) error {
	raw, err := c.(syscall.Conn).SyscallConn()
	if err != nil {
		return err
	}
	var inner error
	err = raw.Control(func(fd uintptr) { inner = f(int(fd)) })
	return errors.Join(err, inner)
}
