package egress

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	loadInterval  = 100 * time.Millisecond // between two writes of a TCP connection
	probeInterval = 10 * time.Millisecond  // between two packets of a UDP probe
)

var kinds = map[uint16]string{portEcho: "echo", portDownload: "download", portPush: "push"}

// load is the traffic of all clients to partner.
type load struct {
	server      *server
	connections []*connection
	// probes has the UDP flows of each node. They measure the outage without TCP's retransmission timer.
	probes map[string][]*traffic.Probe
}

// connection is the client's end of a TCP connection. Only with portEcho does the client send data.
type connection struct {
	net.Conn
	node string
	port uint16

	mu       sync.Mutex
	received time.Time     // the last data
	gap      time.Duration // the longest time without data since the last check
	err      error
}

// startLoad opens count connections of each kind and family from each client. It returns when each has carried
// data. They end with the test.
func (f *fabric) startLoad(t *testing.T, count int) *load {
	l := &load{server: f.server, probes: map[string][]*traffic.Probe{}}
	for node, pod := range f.clients {
		for _, to := range partner {
			p := &traffic.Probe{Mode: traffic.UDPFlow, From: pod, To: "partner", Target: netip.AddrPortFrom(to, portEcho), Interval: lab.Slow(probeInterval)}
			must(t, f.server.prober.Start(t.Context(), p))
			l.probes[node] = append(l.probes[node], p)
			for port := range kinds {
				for range count {
					conn, err := dial(pod, "tcp", to, port, time.Minute)
					must(t, err)
					t.Cleanup(func() { conn.Close() })
					c := &connection{Conn: conn, node: node, port: port, received: time.Now()}
					l.connections = append(l.connections, c)
					go c.read()
					go c.write(t.Context())
				}
			}
		}
	}
	if r := l.check(t, "n1", "n2", "n3"); r.survived < r.connections {
		t.Fatalf("before any fault: %s", r)
	}
	return l
}

func (c *connection) String() string {
	return fmt.Sprintf("%s from %s on %s", kinds[c.port], c.LocalAddr(), c.node)
}

func (c *connection) write(ctx context.Context) {
	if c.port == portPush {
		fmt.Fprintln(c, c.LocalAddr())
	}
	for ; c.port == portEcho && ctx.Err() == nil; time.Sleep(lab.Slow(loadInterval)) {
		if _, err := c.Write([]byte{0}); err != nil {
			return
		}
	}
}

func (c *connection) read() {
	for buffer := make([]byte, 16<<10); ; {
		_, err := c.Read(buffer)
		c.mu.Lock()
		if c.err = err; err == nil {
			c.gap, c.received = max(c.gap, time.Since(c.received)), time.Now()
		}
		c.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// state reports whether data has arrived since a time, and the error that ended the connection.
func (c *connection) state(since time.Time) (alive bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err == nil && c.received.After(since), c.err
}

func (c *connection) takeGap() (gap time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	gap, c.gap = c.gap, 0
	return gap
}

// result describes the load of some nodes since the last check.
type result struct {
	connections, survived int
	lost                  int           // packets of the UDP probes
	outage                time.Duration // the longest run of them
	gap                   time.Duration // the longest time without data of an echo or download connection
}

func (r result) String() string {
	return fmt.Sprintf("outage %s (%d UDP packets lost), longest TCP pause %s, %s", r.outage.Round(time.Millisecond), r.lost, r.gap.Round(time.Millisecond), r.survival())
}

func (r result) survival() string {
	return fmt.Sprintf("%d of %d connections survived (%.1f %%)", r.survived, r.connections, 100*float64(r.survived)/float64(r.connections))
}

// check makes the server write to the idle connections of the nodes' clients, and waits until each of their connections
// has received new data. A broken connection fails the test.
func (l *load) check(t *testing.T, nodes ...string) (r result) {
	t.Helper()
	var probes []*traffic.Probe
	for _, node := range nodes {
		probes = append(probes, l.probes[node]...)
	}
	must(t, traffic.AwaitReplies(t.Context(), probes...))
	end := time.Now()
	l.server.prober.Settle(t.Context(), end, 2*time.Second, probes...)
	for _, p := range probes {
		lost, outage := traffic.Loss(p.Take(end))
		r.lost, r.outage = r.lost+lost, max(r.outage, outage)
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	var broken []string
	since := time.Now()
	for _, c := range l.connections {
		if !slices.Contains(nodes, c.node) {
			continue
		}
		r.connections++
		wg.Go(func() {
			err := l.await(t.Context(), c, since)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				broken = append(broken, fmt.Sprintf("%s: %v", c, err))
				return
			}
			if r.survived++; c.port != portPush {
				r.gap = max(r.gap, c.takeGap())
			}
		})
	}
	wg.Wait()
	if slices.Sort(broken); len(broken) > 0 {
		t.Fatalf("%s; these have broken:\n%s", r, strings.Join(broken, "\n"))
	}
	return r
}

// await returns nil when the connection has received data after since.
func (l *load) await(ctx context.Context, c *connection, since time.Time) error {
	wait := sandbox.Wait{Interval: 50 * time.Millisecond}
	pushed := c.port != portPush
	var ended error
	err := wait.Poll(ctx, func() error {
		if far, ok := l.server.idle.Load(c.LocalAddr().String()); ok && !pushed {
			pushed = true
			if _, ended = far.(net.Conn).Write([]byte{0}); ended != nil {
				return nil
			}
		}
		alive, err := c.state(since)
		if ended = err; !alive && err == nil {
			return errors.New("no data arrives")
		}
		return nil
	})
	return errors.Join(err, ended)
}
