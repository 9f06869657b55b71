package ipvs_test

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// serve echoes TCP on all addresses of a backend's namespace, and UDP on the backend's own.
func (n *node) serve(b backend) {
	n.must(sandbox.Do(b.at.ns, func() error {
		for family, addr := range b.at.addrs {
			stream, err := net.Listen([]string{"tcp4", "tcp6"}[family], fmt.Sprint(":", b.port))
			if err != nil {
				return err
			}
			n.Cleanup(func() { stream.Close() })
			go echoStreams(stream)
			datagrams, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(addr, b.port)))
			if err != nil {
				return err
			}
			n.Cleanup(func() { datagrams.Close() })
			go echoDatagrams(datagrams)
		}
		return nil
	}))
}

func echoStreams(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			_, _ = io.Copy(conn, conn)
		}()
	}
}

func echoDatagrams(conn *net.UDPConn) {
	buf := make([]byte, 16)
	for {
		size, from, err := conn.ReadFromUDPAddrPort(buf)
		if err != nil {
			return
		}
		_, _ = conn.WriteToUDPAddrPort(buf[:size], from)
	}
}

// replyTime is how long a probe waits. A late reply causes another round.
var replyTime = sandbox.Slow(time.Second)

func dial(from endpoint, protocol string, to netip.AddrPort) (conn net.Conn, err error) {
	err = sandbox.Do(from.ns, func() (err error) {
		conn, err = net.DialTimeout(protocol, to.String(), replyTime)
		return err
	})
	return conn, err
}

// echoes reports whether one byte comes back.
func echoes(conn net.Conn) bool {
	_ = conn.SetDeadline(time.Now().Add(replyTime))
	if _, err := conn.Write([]byte{1}); err != nil {
		return false
	}
	_, err := conn.Read(make([]byte, 1))
	return err == nil
}

// probe is a new connection, and its expected result.
type probe struct {
	what, protocol string
	to             netip.AddrPort
	want           bool
}

// probes returns a probe for each backend, kind of address, family and protocol. Only the named backends should reply.
func (n *node) probes(reachable ...string) (out []probe) {
	for i, b := range n.backends {
		for _, front := range []addresses{clusterIPs, externalIPs, loadBalancerIPs, nodeAddresses} {
			port := firstPort + i
			if front == nodeAddresses {
				port = firstNodePort + i
			}
			for _, addr := range front {
				for _, protocol := range []string{"tcp", "udp"} {
					out = append(out, probe{b.name, protocol, netip.AddrPortFrom(addr, uint16(port)), slices.Contains(reachable, b.name)})
				}
			}
		}
	}
	return out
}

// listener returns the probes of a TCP port of the host that is no Service's.
func listener(at addresses, port uint16, want bool) []probe {
	return []probe{{"listener", "tcp", netip.AddrPortFrom(at[0], port), want}, {"listener", "tcp", netip.AddrPortFrom(at[1], port), want}}
}

// expect sends rounds of probes until all probes of one round have the expected result.
func (n *node) expect(what string, from endpoint, probes ...[]probe) {
	n.Helper()
	all := slices.Concat(probes...)
	wait.Eventually(n.T, func() string {
		wrong := make([]string, len(all))
		var running sync.WaitGroup
		for i, p := range all {
			running.Go(func() {
				conn, err := dial(from, p.protocol, p.to)
				if err == nil {
					defer conn.Close()
				}
				if got := err == nil && echoes(conn); got != p.want {
					wrong[i] = fmt.Sprintf("\n%s: %s %s (%s) replied: %t", what, p.protocol, p.to, p.what, got)
				}
			})
		}
		running.Wait()
		return strings.Join(wrong, "")
	})
	n.Logf("%s %s: %d connections as expected", time.Now().Format(time.TimeOnly), what, len(all))
}
