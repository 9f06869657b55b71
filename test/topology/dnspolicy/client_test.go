package dnspolicy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/dnstest"
)

// client resolves each family at the server's address of that family.
type client struct {
	dnstest.Client
	bed     *bed
	pod     *lab.Pod // nil for a host
	servers []netip.AddrPort
}

func (b *bed) clientIn(in dnstest.Space) client {
	pod, _ := in.(*lab.Pod)
	return client{Client: dnstest.Client{In: in, Timeout: lab.Slow(10 * time.Second)}, bed: b, pod: pod, servers: mockIP.at(53)}
}

func (b *bed) newName() string { return fmt.Sprint("c", b.serial.Add(1)) }

// newClient adds a pod in a new namespace, whose policy has the rules.
func (b *bed) newClient(t *testing.T, rules string) client {
	t.Helper()
	name := b.newName()
	b.apply(t, name, egressPolicy(name, rules))
	return b.clientIn(addPod(t, b.node, name, name))
}

// sibling adds another pod with the same policy.
func (c client) sibling(t *testing.T) client {
	t.Helper()
	return c.bed.clientIn(addPod(t, c.bed.node, c.pod.Namespace, c.bed.newName()))
}

func (c client) setRules(t *testing.T, rules string) {
	t.Helper()
	c.bed.apply(t, c.pod.Namespace, egressPolicy(c.pod.Namespace, rules))
}

func (c client) using(server pair) client {
	c.servers = server.at(53)
	return c
}

func (c client) overTCP() client {
	c.TCP = true
	return c
}

var families = []bool{false, true}

func (c client) family(v6 bool) dnstest.Client {
	if c.Server = c.servers[0]; v6 {
		c.Server = c.servers[1]
	}
	return c.Client
}

// resolve returns the addresses of both families.
func (c client) resolve(t *testing.T, name string) (all []netip.Addr) {
	t.Helper()
	for _, v6 := range families {
		addrs, err := c.family(v6).Resolve(name, v6)
		must(t, err)
		all = append(all, addrs...)
	}
	return all
}

// visit resolves a name and connects at once. A repeated SYN is an error.
func (c client) visit(name string, v6 bool) error {
	repeated, err := c.family(v6).Visit(name, v6, https)
	if repeated > 0 {
		return fmt.Errorf("%s: %d repeated SYNs (IPv6: %t)", name, repeated, v6)
	}
	return err
}

func (c client) visits(t *testing.T, name string) {
	t.Helper()
	for _, v6 := range families {
		must(t, c.visit(name, v6))
	}
}

// visitNew visits a fresh address of each family.
func (c client) visitNew() error {
	for _, addr := range c.bed.fresh() {
		if err := c.visit(dnstest.Name(addr), addr.Is6()); err != nil {
			return err
		}
	}
	return nil
}

// learns visits fresh addresses after queries over UDP and TCP.
func (c client) learns(t *testing.T) {
	t.Helper()
	if err := c.visitNew(); err != nil {
		t.Fatalf("DNS over UDP: %v; the agent has %+v", err, c.bed.counters(t))
	}
	if err := c.overTCP().visitNew(); err != nil {
		t.Fatalf("DNS over TCP: %v; the agent has %+v", err, c.bed.counters(t))
	}
}

// recovers waits until an answer opens its address again.
func (c client) recovers(t *testing.T) {
	t.Helper()
	impatient := c
	impatient.Timeout = lab.Slow(500 * time.Millisecond)
	wait.Succeeds(t, impatient.visitNew)
	c.learns(t)
}

// resolveNew resolves fresh addresses of each family over UDP and TCP.
func (c client) resolveNew(t *testing.T) []netip.Addr {
	t.Helper()
	addrs := c.bed.many(2)
	for i, addr := range addrs {
		c.TCP = i >= 2
		_, err := c.family(addr.Is6()).Resolve(dnstest.Name(addr), addr.Is6())
		must(t, err)
	}
	return addrs
}

// inside calls f with a client that is already in the namespace, which makes each socket cheaper.
func (c client) inside(f func(client) error) error {
	in := c.In
	c.In = dnstest.SpaceFunc(func(f func() error) error { return f() })
	return in.Do(func() error { return f(c) })
}

// connect fails unless the first SYN is answered.
func (c client) connect(addr netip.Addr) (net.Conn, error) {
	conn, repeated, err := c.Connect(netip.AddrPortFrom(addr, https))
	if repeated > 0 {
		conn.Close()
		return nil, fmt.Errorf("%s: %d repeated SYNs", addr, repeated)
	}
	return conn, err
}

func (c client) tryAll(addrs ...netip.Addr) error {
	return c.inside(func(c client) error {
		for _, addr := range addrs {
			conn, err := c.connect(addr)
			if err != nil {
				return err
			}
			conn.Close()
		}
		return nil
	})
}

func (c client) allowed(t *testing.T, addrs ...netip.Addr) {
	t.Helper()
	must(t, c.tryAll(addrs...))
}

// silence is the time after which a packet counts as dropped. Over veth, a handshake completes within connect(2).
var silence = lab.Slow(50 * time.Millisecond)

func (c client) denied(t *testing.T, addrs ...netip.Addr) {
	t.Helper()
	for _, addr := range addrs {
		if reaches(t, c.In, netip.AddrPortFrom(addr, https), silence) {
			t.Errorf("%s reaches %s", c.In, addr)
		}
	}
}

func (c client) awaitDenied(t *testing.T, addrs ...netip.Addr) {
	t.Helper()
	for _, addr := range addrs {
		wait.Until(t, addr.String()+" is denied", func() bool { return !reaches(t, c.In, netip.AddrPortFrom(addr, https), silence) })
	}
}

// reaches reports whether a SYN is answered. It reads the socket's state after the time has passed, so a starved test
// process cannot take an allowed connection for a denied one.
func reaches(t *testing.T, in dnstest.Space, to netip.AddrPort, within time.Duration) bool {
	t.Helper()
	var fd int
	must(t, in.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	}))
	defer unix.Close(fd)
	must(t, unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}))
	if err := unix.Connect(fd, &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}); !errors.Is(err, unix.EINPROGRESS) {
		t.Fatalf("connect to %s: %v", to, err)
	}
	for {
		socket := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}
		if _, err := unix.Poll(socket, int(within.Milliseconds())); !errors.Is(err, unix.EINTR) {
			must(t, err)
			return socket[0].Revents == unix.POLLOUT
		}
	}
}

// connections are established connections to the echo server.
type connections []net.Conn

func (c client) open(t *testing.T, addrs ...netip.Addr) (open connections) {
	t.Helper()
	for _, addr := range addrs {
		conn, err := c.connect(addr)
		closing(t)(conn, err)
		open = append(open, conn)
	}
	open.alive(t)
	return open
}

func echo(conn net.Conn, timeout time.Duration) error {
	b := []byte{0}
	if _, err := conn.Write(b); err != nil {
		return err
	}
	if err := conn.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	_, err := conn.Read(b)
	return err
}

func (open connections) alive(t *testing.T) {
	t.Helper()
	for _, conn := range open {
		must(t, echo(conn, lab.Slow(20*time.Second)))
	}
}

func (open connections) awaitCut(t *testing.T) {
	t.Helper()
	for _, conn := range open {
		wait.Until(t, fmt.Sprint("the connection to ", conn.RemoteAddr(), " is cut"), func() bool {
			return errors.Is(echo(conn, 10*silence), os.ErrDeadlineExceeded)
		})
	}
}

// repeat calls step in four goroutines until the returned function is called, which fails the test if a step has failed.
func (c client) repeat(t *testing.T, pause time.Duration, step func(client) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	var steps atomic.Int32
	errs := make([]error, 4)
	for i := range errs {
		group.Go(func() {
			errs[i] = c.inside(func(c client) error {
				for ctx.Err() == nil {
					began := time.Now()
					steps.Add(1)
					if err := step(c); err != nil {
						return fmt.Errorf("at %s: %w", began.Format(time.StampMilli), err)
					}
					time.Sleep(lab.Slow(pause))
				}
				return nil
			})
		})
	}
	wait.Until(t, "the clients run", func() bool { return int(steps.Load()) >= len(errs) })
	return func() {
		t.Helper()
		cancel()
		group.Wait()
		t.Logf("%d steps", steps.Load())
		if err := errors.Join(errs...); err != nil {
			t.Error(err)
		}
	}
}

// keepVisiting repeats visits of knownName, which the client has resolved before.
func (c client) keepVisiting(t *testing.T) (stop func()) {
	return c.repeat(t, 5*time.Millisecond, func(c client) error { return errors.Join(c.visit(knownName, false), c.visit(knownName, true)) })
}
