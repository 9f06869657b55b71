package balancer

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/internal/numbers"
)

// reachability is the result of a member's probes.
type reachability uint8

const (
	unknown     reachability = iota // the first probes are outstanding, or no tunnel is possible
	starting                        // the same for a member that is older than this agent, and so can have connections
	reachable                       // it replies
	late                            // lateAfter probes in a row had no reply
	unreachable                     // unreachableAfter had none, or a new member has never replied
)

// awaited reports whether a member's UDP flows wait for its reply.
func (r reachability) awaited() bool { return r == late || r == starting }

const (
	probeInterval = 100 * time.Millisecond
	// After lateAfter probes without a reply, connections avoid a member. Its UDP flows, and its share of new ones, wait
	// until unreachableAfter, so that a short loss gives them no other pod.
	lateAfter        = 3
	unreachableAfter = 30
	// A node sends at most probesPerInterval probes in each interval. Every node probes each member, so the interval
	// grows by intervalPerNode in a large cluster.
	probesPerInterval = 50
	intervalPerNode   = 200 * time.Microsecond
)

// prober sends ICMP echo requests through the tunnel. A member's kernel replies, also while its agent is down. Results
// depend on the number of unanswered probes and not on time, so a stalled agent loses no member.
type prober struct {
	family  family
	changed func()
	request []byte
	stop    func() // nil without a socket; it belongs to the caller of listen
	bound   probeSource

	mu        sync.Mutex // guards the fields below
	targets   map[netip.Addr]*target
	queue     []netip.Addr // the rest of this round
	interval  time.Duration
	isolation isolation
}

// probeSource is the node's address and the index of the tunnel device.
type probeSource struct {
	addr   netip.Addr
	device int
}

type target struct {
	state reachability
	// unanswered counts the probes since the last reply. missed omits those during this node's isolation.
	unanswered, missed int
}

// echoHeader is the size of the type, the code and the checksum.
const echoHeader = 4

func newProber(f family, changed func(), sent func() uint64) *prober {
	request := []byte{pick[byte](f, 8, 128), 0, 0, 0, probeID >> 8, probeID & 0xff, 0, 0}
	request = binary.BigEndian.AppendUint32(request, probeMagic)
	request = append(request, rand.Text()[:16]...)
	if f == ipv4 { // the kernel computes the checksum of ICMPv6
		binary.BigEndian.PutUint16(request[2:], checksum.Internet(request))
	}
	return &prober{family: f, changed: changed, request: request, isolation: isolation{sent: sent}}
}

// set replaces the members, and returns their results. nodes is the size of the cluster.
func (p *prober) set(members map[string]netip.Addr, nodes int) map[string]reachability {
	p.mu.Lock()
	defer p.mu.Unlock()
	targets := make(map[netip.Addr]*target, len(members))
	out := make(map[string]reachability, len(members)+1)
	initial := unknown
	if p.targets == nil {
		initial = starting
	}
	for name, addr := range members {
		t := p.targets[addr]
		if t == nil {
			t = &target{state: initial}
			p.queue = append(p.queue, addr)
		}
		targets[addr] = t
		out[name] = t.state
	}
	p.targets = targets
	p.interval = max(probeInterval, time.Duration(nodes)*intervalPerNode)
	return out
}

// silent reports whether a member has not replied for unreachableAfter probes, for whatever reason.
func (p *prober) silent(addr netip.Addr) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.targets[addr]
	return t != nil && t.unanswered > unreachableAfter
}

// listen starts the probes from a source, or ends them for a source without an address.
func (p *prober) listen(ctx context.Context, source probeSource) error {
	if source == p.bound {
		return nil
	}
	p.close()
	if !source.addr.IsValid() {
		return nil
	}
	// Only a socket that is bound to the device keeps IPv6 from taking another route. The replies arrive on an uplink.
	// The probes of a dead node wait in the send buffer for its neighbour entry.
	sender, err := p.open(ctx, source.addr, map[int]int{unix.SO_BINDTOIFINDEX: source.device, unix.SO_MARK: numbers.ExemptMark, unix.SO_SNDBUFFORCE: 4 << 20})
	if err != nil {
		return err
	}
	receiver, err := p.open(ctx, source.addr, map[int]int{unix.SO_RCVBUFFORCE: 1 << 20})
	if err != nil {
		return errors.Join(err, sender.Close())
	}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { p.send(ctx, sender) })
	running.Go(func() { p.receive(receiver) })
	p.bound = source
	p.stop = func() {
		cancel()
		sender.Close()
		receiver.Close()
		running.Wait()
	}
	return nil
}

// open returns an ICMP socket at an address, with options of the level SOL_SOCKET.
func (p *prober) open(ctx context.Context, addr netip.Addr, options map[int]int) (*net.IPConn, error) {
	configure := func(_, _ string, c syscall.RawConn) error {
		var errs []error
		err := c.Control(func(fd uintptr) {
			for option, value := range options {
				errs = append(errs, unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, option, value))
			}
		})
		return errors.Join(err, errors.Join(errs...))
	}
	config := net.ListenConfig{Control: configure}
	socket, err := config.ListenPacket(ctx, pick(p.family, "ip4:1", "ip6:58"), addr.String())
	if err != nil {
		return nil, fmt.Errorf("open a socket for probes: %w", err)
	}
	return socket.(*net.IPConn), nil
}

func (p *prober) close() {
	if p.stop != nil {
		p.stop()
	}
	p.stop = nil
	p.bound = probeSource{}
}

func (p *prober) send(ctx context.Context, socket *net.IPConn) {
	for {
		due, interval := p.takeDue()
		for _, addr := range due {
			_, _ = socket.WriteToIP(p.request, &net.IPAddr{IP: addr.AsSlice()}) // a failure is a missed reply
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(interval):
		}
	}
}

// takeDue returns the next members to probe, and counts a missed reply for each.
func (p *prober) takeDue() (due []netip.Addr, interval time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		p.queue = slices.SortedFunc(maps.Keys(p.targets), netip.Addr.Compare)
	}
	isolated := p.isolation.tick()
	rest := max(len(p.queue)-probesPerInterval, 0)
	for _, addr := range p.queue[rest:] {
		t := p.targets[addr]
		switch {
		case t == nil:
			continue
		case t.missed >= unreachableAfter, t.unanswered >= lateAfter && t.state == unknown:
			p.setState(t, unreachable)
		case t.missed >= lateAfter && t.state == reachable, t.unanswered >= lateAfter && t.state == starting:
			p.setState(t, late)
		}
		t.unanswered++
		if !isolated {
			t.missed++
		}
		due = append(due, addr)
	}
	p.queue = p.queue[:rest]
	return due, p.interval
}

// setState is called with mu held.
func (p *prober) setState(t *target, state reachability) {
	if t.state != state {
		t.state = state
		p.changed()
	}
}

// receive reads replies until the socket is closed.
func (p *prober) receive(socket *net.IPConn) {
	buf := make([]byte, 128)
	for {
		n, from, err := socket.ReadFromIP(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n != len(p.request) || !bytes.Equal(buf[echoHeader:n], p.request[echoHeader:]) {
			continue
		}
		addr, _ := netip.AddrFromSlice(from.IP)
		p.mu.Lock()
		if t := p.targets[addr.Unmap()]; t != nil {
			t.unanswered = 0
			t.missed = 0
			p.isolation.replied()
			p.setState(t, reachable)
		}
		p.mu.Unlock()
	}
}
