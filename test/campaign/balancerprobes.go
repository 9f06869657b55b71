package campaign

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/traffic"
)

const (
	// The connections to each balanced address. The idle ones are used once after each round.
	balancedFlows, busyConnections, idleConnections = 6, 3, 25
	// messageSize needs full segments, which must fit into the tunnel.
	messageSize = 3000
	// maxStall is the time after which a TCP exchange with a retransmission counts as a lost packet.
	maxStall = time.Second

	newTCPConnections traffic.Mode = "new TCP connections"
)

func (b *testbed) newBalancedProbe(mode traffic.Mode, receiver string, target netip.AddrPort) *probe {
	return &probe{balanced: true, Probe: &traffic.Probe{
		Mode: mode, From: b.lab.Node("outside"), Source: nodeAddresses(outsideNumber)[choose(target.Addr().Is4(), 0, 1)],
		To: receiver, Target: target, Interval: lab.Slow(2 * probeInterval), OneWay: target.Port() == portDenied,
	}}
}

// connectBalanced starts the servers of the balanced Services, and adds the UDP probes.
func (ps *probes) connectBalanced(ctx context.Context, b *testbed) error {
	if !b.Balancer {
		return nil
	}
	for _, h := range b.hosts {
		if err := errors.Join(ps.serve(ctx, h.server, portBalanced), serveEcho(ctx, h.server)); err != nil {
			return err
		}
	}
	sourcePort := uint16(5000)
	for _, s := range balancedServices {
		for _, address := range s.addresses {
			open, denied := netip.AddrPortFrom(address, portBalanced), netip.AddrPortFrom(address, portDenied)
			ps.all = append(ps.all, b.newBalancedProbe(traffic.NewConnections, s.name, open), b.newBalancedProbe(traffic.NewConnections, s.name, denied))
			for range balancedFlows {
				sourcePort++
				flow := b.newBalancedProbe(traffic.UDPFlow, fmt.Sprintf("%s, from port %d,", s.name, sourcePort), open)
				flow.SourcePort = sourcePort
				ps.all = append(ps.all, flow)
			}
		}
	}
	return b.awaitConverged(ctx, time.Second) // the flows must start when all nodes have the same owners
}

// serveEcho runs a TCP server on portBalanced. Unlike the prober's, it releases a connection when the client closes it.
func serveEcho(ctx context.Context, pod *lab.Pod) error {
	return pod.Do(func() error {
		config := net.ListenConfig{KeepAlive: -1}
		config.SetMultipathTCP(false)
		l, err := config.Listen(ctx, "tcp", fmt.Sprintf("[::]:%d", portBalanced))
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { l.Close() })
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go func() {
					defer conn.Close()
					_, _ = io.Copy(conn, conn) // the client reports a failure
				}()
			}
		}()
		return nil
	})
}

// startBalancedTCP opens the busy and the idle connections, and starts the series of new ones.
func (ps *probes) startBalancedTCP(ctx context.Context, b *testbed) error {
	for _, s := range choose(b.Balancer, balancedServices, nil) {
		for _, address := range s.addresses {
			target := netip.AddrPortFrom(address, portBalanced)
			for i := range busyConnections + idleConnections {
				p := b.newBalancedProbe(traffic.TCPFlow, s.name, target)
				conn, err := p.dialTCP(ctx)
				if err != nil {
					return fmt.Errorf("%s: %w", p, err)
				}
				context.AfterFunc(ctx, func() { conn.Close() })
				if i < busyConnections {
					go ps.repeat(ctx, b, p, func() (bool, error) { return echo(conn, retransmissions(conn)) })
				} else {
					ps.tcp = append(ps.tcp, conn)
				}
			}
			p := b.newBalancedProbe(newTCPConnections, s.name, target)
			go ps.repeat(ctx, b, p, func() (bool, error) { return p.connectOnce(ctx) })
		}
	}
	return nil
}

// repeat records each TCP exchange as one packet. No fault excuses a broken connection.
func (ps *probes) repeat(ctx context.Context, b *testbed, p *probe, exchange func() (retransmitted bool, err error)) {
	for ; ctx.Err() == nil; sleep(ctx, p.Interval) {
		began := time.Now()
		id := ps.visits.begin(p, began)
		retransmitted, err := exchange()
		ps.visits.update(id, func(k *packet) {
			k.Last = time.Now()
			stalled := retransmitted && k.Last.Sub(k.Sent) >= maxStall
			k.Answered = err == nil && !stalled
		})
		if err != nil && !errors.Is(err, errLostHandshake) {
			b.failed.add(fmt.Errorf("BROKEN CONNECTION between %s and %s: %s: %w", began.Format(clock), time.Now().Format(clock), p, err))
			return
		}
	}
}

func (p *probe) dialTCP(ctx context.Context) (conn *net.TCPConn, err error) {
	err = p.From.Do(func() error {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: p.Source.AsSlice()}, Timeout: lab.Slow(recoveryTimeout), KeepAlive: -1}
		c, err := dialer.DialContext(ctx, "tcp", p.Target.String())
		conn, _ = c.(*net.TCPConn)
		return err
	})
	return conn, err
}

var errLostHandshake = errors.New("a packet of the handshake was lost")

func (p *probe) connectOnce(ctx context.Context) (retransmitted bool, err error) {
	began := time.Now()
	conn, err := p.dialTCP(ctx)
	handshake := time.Since(began)
	if err == nil {
		defer conn.Close()
		retransmitted, err = echo(conn, 0)
	}
	return retransmitted, choose(lostHandshake(err, handshake), errLostHandshake, err)
}

// echo sends a message and waits for its return. before is the number of the connection's earlier retransmissions.
func echo(conn *net.TCPConn, before uint32) (retransmitted bool, err error) {
	err = exchange(conn, messageSize, lab.Slow(recoveryTimeout))
	return retransmissions(conn) > before, err
}

// retransmissions returns 0 for a closed connection.
func retransmissions(conn *net.TCPConn) (n uint32) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			n = info.Total_retrans
		}
	})
	return n
}

// flowPods has the pods that a balanced UDP flow has reached, each with the time of its last packet.
type flowPods map[string]time.Time

func (f flowPods) current() string {
	return slices.MaxFunc(slices.Collect(maps.Keys(f)), func(a, b string) int { return f[a].Compare(f[b]) })
}

func describeMove(p packet) string {
	pods := p.probe.pods
	last := pods.current()
	return fmt.Sprintf("from %s at %s to %s at %s: %s", last, pods[last].Format(clock), p.Server, p.Sent.Format(clock), p.probe)
}

// checkFlowPods fails if a balanced UDP flow has reached another pod without an excuse. packets are in the order of sending.
func checkFlowPods(packets []packet, windows []window) (excused []string, err error) {
	for _, p := range packets {
		flow := p.probe
		if !flow.balanced || flow.Mode != traffic.UDPFlow || p.Server == "" {
			continue
		}
		switch {
		case flow.pods == nil:
			flow.pods = flowPods{}
		case p.Sent.Sub(flow.pods[p.Server]) < udpStreamTimeout:
		case slices.ContainsFunc(windows, func(w window) bool { return w.movesFlow(p) }):
			excused = append(excused, describeMove(p))
		default:
			err = errors.Join(err, errors.New("MOVED FLOW "+describeMove(p)))
		}
		flow.pods[p.Server] = p.Sent
	}
	return excused, err
}
