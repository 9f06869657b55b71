package tenant_test

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// probe is one UDP datagram.
type probe struct {
	from    *lab.Pod
	source  string // empty: the pod's address
	to      netip.AddrPort
	allowed bool
	effect  effect // if the verdict differs
}

// packets sends numbered datagrams, and records which arrive.
type packets struct {
	sent    int
	arrived sync.Map // by number, as text
}

func (p *packets) listen(t *testing.T, at traffic.Space, ports ...int) {
	t.Helper()
	for _, port := range ports {
		var conn *net.UDPConn
		must(t, at.Do(func() (err error) {
			conn, err = net.ListenUDP("udp4", &net.UDPAddr{Port: port})
			return err
		}))
		t.Cleanup(func() { conn.Close() })
		go func() {
			for buffer := make([]byte, 20); ; {
				n, err := conn.Read(buffer)
				if err != nil {
					return
				}
				p.arrived.Store(string(buffer[:n]), true)
			}
		}()
	}
}

// wrong sends the probes in order, and returns those whose verdict is not the expected one.
func (p *packets) wrong(t *testing.T, probes []probe) (out []probe) {
	t.Helper()
	first := p.sent
	for _, x := range probes {
		must(t, x.send(t.Context(), p.sent))
		p.sent++
	}
	arrived := func(i int) bool {
		_, ok := p.arrived.Load(strconv.Itoa(first + i))
		return ok
	}
	// The last probes are allowed ones. They take the same links as the earlier ones.
	_ = sandbox.Wait{Timeout: 100 * time.Millisecond, Interval: 10 * time.Millisecond}.Reached(func() bool {
		for i, x := range probes {
			if x.allowed && !arrived(i) {
				return false
			}
		}
		return true
	})
	for i, x := range probes {
		if arrived(i) != x.allowed {
			out = append(out, x)
		}
	}
	return out
}

// send uses a new source port for each number, so that no datagram belongs to an earlier connection.
func (x probe) send(ctx context.Context, number int) error {
	config := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		if failed := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_TRANSPARENT, 1) }); failed != nil {
			return failed
		}
		return err
	}}
	return x.from.Do(func() error {
		conn, err := config.ListenPacket(ctx, "udp4", net.JoinHostPort(x.source, strconv.Itoa(10000+number%50000)))
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.WriteTo([]byte(strconv.Itoa(number)), net.UDPAddrFromAddrPort(x.to))
		return err
	})
}
