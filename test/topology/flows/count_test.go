package flows

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/flows"
	"github.com/causeway-net/causeway/test/sandbox"
)

var seed = flag.Uint64("seed", sandbox.Seed(), "seed of the connections")

// mixture makes connections of many kinds from n1 to n2.
type mixture struct {
	*cluster
	random               *rand.Rand
	open, reused, closed uint16 // destination ports
	servers              map[uint16]server
	datagrams            uint16 // since conntrack was flushed
	seen                 *capture
}

func (c *cluster) newMixture(t *testing.T) *mixture {
	t.Log("-seed", *seed)
	m := &mixture{cluster: c, random: rand.New(rand.NewPCG(*seed, 0)), open: c.port(), reused: c.port(), closed: c.port()}
	m.servers = map[uint16]server{m.open: listen(t, c.n2.server, m.open), m.reused: listen(t, c.n2.server, m.reused)}
	m.seen = startCapture(t, c.n1.client, m.open, m.reused, m.closed)
	return m
}

func (m *mixture) connect() error {
	var from netip.AddrPort
	port, size, target := m.open, 1+m.random.IntN(500), m.n2.server.Address(m.random.IntN(2) == 1)
	if m.random.IntN(3) == 0 {
		from, port = netip.AddrPortFrom(netip.Addr{}, uint16(9000+m.random.IntN(4))), m.reused
	}
	s, to := m.servers[port], netip.AddrPortFrom(target, port)
	switch kind := m.random.IntN(5); kind {
	case 0, 1: // without and with a reply
		m.datagrams++
		return s.datagram(netip.AddrPortFrom(netip.Addr{}, 10000+m.datagrams), to, size, kind*2*size)
	case 2:
		return s.request(from, to, size)
	case 3:
		c, err := s.connect(from, to)
		if err != nil {
			return err
		}
		return c.reset()
	}
	if _, err := s.connect(from, netip.AddrPortFrom(target, m.closed)); !errors.Is(err, syscall.ECONNREFUSED) {
		return errors.Join(errors.New("the closed port did not refuse"), err)
	}
	return nil
}

const batchSize = 4000

// batch makes batchSize connections, and returns the number of all connections in the capture.
func (m *mixture) batch(t *testing.T) uint64 {
	must(t, m.n1.client.Do(func() (err error) {
		for i := 0; i < batchSize && err == nil; i++ {
			err = m.connect()
		}
		return err
	}))
	return sum(m.seen.read(t)).connections
}

func sum(classes map[class]totals) (all totals) {
	for _, one := range classes {
		all = all.plus(one)
	}
	return all
}

// TestLongCount checks against a capture that each connection is counted once. It queries n2 all the time, so that dumps
// overlap the events.
func TestLongCount(t *testing.T) {
	c := up(t)
	c.start(t)
	m := c.newMixture(t)
	ctx, stop := context.WithCancel(t.Context())
	var queries sync.WaitGroup
	defer queries.Wait()
	defer stop()
	queries.Go(func() {
		for ctx.Err() == nil {
			if _, err := c.n2.segments(ctx); err != nil && ctx.Err() == nil {
				t.Error(err)
			}
			time.Sleep(200 * time.Millisecond)
		}
	})
	for m.batch(t) < 100_000 {
		for _, n := range c.nodes {
			sh(t, n, "conntrack -F") // all labs share the kernel's hash table
			n.awaitRead(t)
		}
		m.datagrams = 0
		clear(m.seen.opened)
	}
	stop()
	t.Logf("capture: %+v; gaps: %v", sum(m.seen.read(t)), c.report(t).Gaps)
	c.agree(t, m.seen)
	for _, n := range c.nodes {
		if lost := gaps(c.report(t), n, flows.LostStarts, flows.LostEnds, flows.Summarized); len(lost) > 0 {
			t.Errorf("complete records have the gaps %v", lost)
		}
	}
}

// listeners returns the number of sockets for conntrack's events, their queued bytes, and the dropped NEW events.
func (n *node) listeners(t *testing.T) (sockets, queued, droppedStarts int) {
	const groupNew, groupDestroy = 1, 4
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/netlink", n.InitPID()))
	must(t, err)
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line) // sk Eth Pid Groups Rmem Wmem Dump Locks Drops
		if groups, _ := strconv.ParseUint(f[3], 16, 32); f[1] == strconv.Itoa(syscall.NETLINK_NETFILTER) && groups&(groupNew|groupDestroy) != 0 {
			bytes, _ := strconv.Atoi(f[4])
			drops, _ := strconv.Atoi(f[8])
			sockets, queued, droppedStarts = sockets+1, queued+bytes, droppedStarts+drops*int(groups&groupNew)
		}
	}
	return sockets, queued, droppedStarts
}

// awaitRead waits until the agent has read all events, so that a busy machine loses none.
func (n *node) awaitRead(t *testing.T) {
	wait.Until(t, n.Name()+" reads its events", func() bool { _, queued, _ := n.listeners(t); return queued == 0 })
}

// TestLongStoppedAgent overflows the sockets of n2 (scope#1137, kindling#87, hubble#1737).
func TestLongStoppedAgent(t *testing.T) {
	c := up(t)
	c.start(t)
	earlier := route{from: c.n1.client, to: c.n2.server, port: c.port()}.request(t)
	m := c.newMixture(t)
	must(t, c.n2.Kill(t.Context(), syscall.SIGSTOP))
	for dropped := 0; dropped == 0; _, _, dropped = c.n2.listeners(t) {
		if m.batch(t) > 100_000 {
			t.Fatal("the socket does not overflow")
		}
	}
	overflow := time.Now()
	// A refused connection ends at once, so as many again also overflow the socket of DESTROY events.
	refused := sum(m.seen.read(t)).connections
	must(t, c.n1.client.Do(func() (err error) {
		for ; refused > 0 && err == nil; refused-- {
			err = sendSYN(netip.AddrPort{}, netip.AddrPortFrom(c.n2.server.Address(false), m.closed))
		}
		return err
	}))
	must(t, c.n2.Kill(t.Context(), syscall.SIGCONT))
	c.report(t) // its dump finds connections whose events were lost
	m.batch(t)
	want := sum(m.seen.read(t))
	wait.Eventually(t, func() string {
		got, r := sum(byReporter(c.records(t, m.seen.ports...))["n2 Dst"]), c.report(t)
		lost := count(gaps(r, c.n2, flows.LostStarts))
		result := fmt.Sprintf("capture: %+v; recorded: %+v; reported as lost: %d", want, got, lost)
		if got.connections+lost != want.connections || got.bytes > want.bytes || got.replyBytes > want.replyBytes {
			return result
		}
		t.Log(result)
		return ""
	})
	c.awaitGap(t, c.n2, overflow, flows.LostStarts)
	c.awaitGap(t, c.n2, overflow, flows.LostEnds)
	c.expect(t, earlier, c.n1.src(clientToServer), c.n2.dst(clientToServer))
	c.betweenPods(t, c.n1, c.n2)
}
