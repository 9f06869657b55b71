package balancer

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab/traffic"
)

const (
	// requestMark begins each request, and is in no reply.
	requestMark = "payload-of-the-client "
	maxLine     = 128
	// udpRetry equals TCP's least retransmission timeout.
	udpRetry = 200 * time.Millisecond
)

var errOtherPod = errors.New("another pod replied")

// target is port 80 of an address.
type target struct {
	network string // tcp or udp
	address netip.Addr
}

func (to target) String() string { return to.network + " " + to.address.String() }

// pair has an IPv4 and an IPv6 address.
type pair [2]netip.Addr

func pairOf(v4, v6 string) pair { return pair{netip.MustParseAddr(v4), netip.MustParseAddr(v6)} }

// like returns the address that has the family of a.
func (p pair) like(a netip.Addr) netip.Addr {
	if a.Is4() {
		return p[0]
	}
	return p[1]
}

// targetsOf returns TCP and UDP for each address.
func targetsOf(pairs ...pair) (all []target) {
	for _, p := range pairs {
		for _, address := range p {
			all = append(all, target{"tcp", address}, target{"udp", address})
		}
	}
	return all
}

// client opens connections.
type client struct {
	in   traffic.Space
	bind pair   // optional
	port uint16 // optional
}

// udpFlows gives each UDP flow its own source port. A reused port would continue the earlier flow.
var udpFlows atomic.Uint32

// conn is a TCP connection or a UDP flow.
type conn struct {
	net.Conn
	to       target
	replies  *bufio.Reader
	requests int
	pod      string // the sender of the first reply
	source   string // the client's address as that pod sees it
}

func (c *conn) String() string { return fmt.Sprintf("%s from %s, pod %q", c.to, c.LocalAddr(), c.pod) }

// open connects, and waits for a first reply.
func (from client) open(to target, timeout time.Duration) (*conn, error) {
	dialer := net.Dialer{Timeout: timeout, KeepAlive: -1, Control: reuseAddress}
	port := from.port
	if port == 0 && to.network == "udp" {
		port = uint16(12_000 + udpFlows.Add(1)%50_000)
	}
	local := netip.AddrPortFrom(from.bind.like(to.address), port)
	if to.network == "udp" {
		dialer.LocalAddr = net.UDPAddrFromAddrPort(local)
	} else if local != (netip.AddrPort{}) {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(local)
	}
	c := &conn{to: to}
	err := from.in.Do(func() (err error) {
		c.Conn, err = dialer.Dial(to.network, netip.AddrPortFrom(to.address, 80).String())
		return err
	})
	if err != nil {
		return nil, err
	}
	c.replies = bufio.NewReaderSize(c, maxLine)
	if err := c.exchange(timeout); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func reuseAddress(_, _ string, socket syscall.RawConn) error {
	var setErr error
	err := socket.Control(func(fd uintptr) { setErr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) })
	return errors.Join(err, setErr)
}

// exchange sends a request and waits for its reply. With UDP it repeats the request.
func (c *conn) exchange(timeout time.Duration) error {
	c.requests++
	if c.to.network == "tcp" {
		return c.attempt(timeout)
	}
	err := os.ErrDeadlineExceeded
	for attempts := timeout / udpRetry; attempts > 0 && errors.Is(err, os.ErrDeadlineExceeded); attempts-- {
		err = c.attempt(udpRetry)
	}
	return err
}

func (c *conn) attempt(timeout time.Duration) error {
	if _, err := fmt.Fprintf(c, "%s%d\n", requestMark, c.requests); err != nil {
		return err
	}
	if err := c.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	for number := 0; number != c.requests; { // skips the replies to earlier, repeated requests
		line, err := c.replies.ReadString('\n')
		if err != nil {
			return err
		}
		var pod, source string
		if _, err := fmt.Sscan(line, &pod, &source, &number); err != nil {
			return fmt.Errorf("reply %q: %w", line, err)
		}
		if c.pod == "" {
			c.pod = pod
			c.source = source
		}
		if pod != c.pod {
			return fmt.Errorf("%w: %s", errOtherPod, pod)
		}
	}
	return nil
}

// sample opens and closes count connections. It returns their number by pod, and by the source that the pod saw.
func (from client) sample(to target, count int, timeout time.Duration) (pods, sources map[string]int, err error) {
	pods = map[string]int{}
	sources = map[string]int{}
	err = from.in.Do(func() error {
		from.in = thisThread{from.in}
		for range count {
			c, err := from.open(to, timeout)
			if err != nil {
				return err
			}
			pods[c.pod]++
			sources[c.source]++
			c.Close()
		}
		return nil
	})
	return pods, sources, err
}

// thisThread is a namespace that the caller has entered already. That saves a thread for each connection.
type thisThread struct{ traffic.Space }

func (thisThread) Do(f func() error) error { return f() }

// paced calls f with each number below count. It starts a call when the previous one has returned, or after a millisecond.
// A burst would measure the machine's queues, and a strict sequence would wait for each stalled connection.
func paced(calls *sync.WaitGroup, count int, f func(int)) {
	for i := range count {
		done := make(chan struct{})
		calls.Go(func() {
			defer close(done)
			f(i)
		})
		select {
		case <-done:
		case <-time.After(time.Millisecond):
		}
	}
}

// each is paced for a slice, and waits for all calls. Its error has the number of failures, and the first three.
func each[T any](items []T, f func(T) error) error {
	var calls sync.WaitGroup
	var mu sync.Mutex
	var errs []error
	paced(&calls, len(items), func(i int) {
		if err := f(items[i]); err != nil {
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, fmt.Errorf("%v: %w", items[i], err))
		}
	})
	calls.Wait()
	if len(errs) == 0 {
		return nil
	}
	return fmt.Errorf("%d of %d failed:\n%w", len(errs), len(items), errors.Join(errs[:min(3, len(errs))]...))
}
