package campaign

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab"
)

// The ports of the probes. objects.go has the policies.
const (
	portAllowed      = 7001
	portDenied       = 7002 // by the server's ingress policy
	portEgressDenied = 7003 // by the client's egress policy
	portSwitched     = 7004 // faults allow and deny it in turn
)

const (
	probeInterval = 100 * time.Millisecond // between two packets of one probe
	probeSlots    = 5                      // the probes take turns within that time, so that they notice short gaps
)

// probe is a series of UDP packets from a client to one address and port.
type probe struct {
	from, to *host  // to is nil for the outside host
	pod      string // the receiver
	target   netip.AddrPort
	// flow is the socket of a long flow, whose packets the server returns. nil: each packet opens a new connection.
	flow *net.UDPConn
}

func (p *probe) String() string {
	return fmt.Sprintf("%s from %s to %s at %s", choose(p.flow != nil, "long flow", "new connections"), p.from, p.pod, p.target)
}

// packet is the record of one packet. The kernel handled it between first and last.
type packet struct {
	probe             *probe
	first, last       time.Time
	arrived, returned bool
}

// delivered reports whether an allowed packet completed its path.
func (p *packet) delivered() bool { return choose(p.probe.flow != nil, p.returned, p.arrived) }

// probes sends packets from each node's client to the servers of that node and of the next node.
type probes struct {
	hosts []*host
	tcp   []net.Conn // connections that stay open during the whole run

	mu      sync.Mutex
	active  map[*host][]*probe // by sender
	sockets map[*lab.Pod][]io.Closer
	packets []packet // not evaluated yet; a packet carries its index plus offset
	offset  uint64

	wrongSources     int // packets at the outside host
	firstWrongSource string
}

func startProbes(ctx context.Context, b *testbed) (*probes, error) {
	ps := &probes{hosts: b.hosts, active: map[*host][]*probe{}, sockets: map[*lab.Pod][]io.Closer{}}
	context.AfterFunc(ctx, ps.close)
	for _, h := range b.hosts {
		if err := errors.Join(ps.serve(h.server, portAllowed, portDenied, portEgressDenied, portSwitched), ps.serve(h.open, portAllowed), ps.serveTCP(h.server)); err != nil {
			return nil, err
		}
	}
	for _, to := range b.hosts {
		for _, from := range ps.senders(to) {
			if err := ps.connect(ctx, from, to); err != nil {
				return nil, err
			}
		}
	}
	if err := ps.connectOutside(ctx, b); err != nil {
		return nil, err
	}
	for _, h := range b.hosts {
		b.background.Go(func() {
			b.failed.add(h.client.Do(func() error { return ps.send(ctx, h) }))
		})
	}
	return ps, nil
}

// senders returns the hosts whose clients send to the pods of a host: that host and the previous one.
func (ps *probes) senders(to *host) []*host {
	for i, h := range ps.hosts {
		if ps.hosts[(i+1)%len(ps.hosts)] == to {
			return []*host{to, h}
		}
	}
	return nil
}

// connect waits until from reaches the pods of to, and adds the probes between the two.
func (ps *probes) connect(ctx context.Context, from, to *host) error {
	for pod, ports := range map[*lab.Pod][]uint16{to.server: {portAllowed, portDenied, portEgressDenied, portSwitched}, to.open: {portAllowed}} {
		if err := reach(ctx, from.client, pod); err != nil {
			return err
		}
		for _, address := range pod.Addresses {
			for _, port := range ports {
				if err := ps.addProbes(from, to, pod.Name, netip.AddrPortFrom(address.Addr(), port)); err != nil {
					return err
				}
			}
		}
	}
	return ps.connectTCP(from.client, to.server)
}

// addProbes adds a long flow and a series of new connections from a host's client. It is called before the probes start.
func (ps *probes) addProbes(from, to *host, receiver string, target netip.AddrPort) error {
	flow, err := dial(from.client, "udp", target)
	if err != nil {
		return err
	}
	ps.track(from.client, flow)
	go ps.receive(flow.(*net.UDPConn), func(p *packet) { p.returned = true })
	ps.active[from] = append(ps.active[from], &probe{from, to, receiver, target, nil}, &probe{from, to, receiver, target, flow.(*net.UDPConn)})
	return nil
}

// addTarget sends forbidden packets to a short-lived pod until forget is called.
func (ps *probes) addTarget(to *host, pod *lab.Pod) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, address := range pod.Addresses {
		ps.active[to] = append(ps.active[to], &probe{to, to, pod.Name, netip.AddrPortFrom(address.Addr(), portDenied), nil})
	}
}

// forget closes the sockets of a pod and stops the probes to it.
func (ps *probes) forget(pod *lab.Pod) {
	if ps == nil {
		return // the probes' own pods are being added
	}
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, socket := range ps.sockets[pod] {
		socket.Close()
	}
	delete(ps.sockets, pod)
	for h, all := range ps.active {
		var kept []*probe // a new slice: send reads the old one without the lock
		for _, p := range all {
			if p.pod != pod.Name {
				kept = append(kept, p)
			}
		}
		ps.active[h] = kept
	}
}

func (ps *probes) track(pod *lab.Pod, socket io.Closer) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.sockets[pod] = append(ps.sockets[pod], socket)
}

func (ps *probes) close() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, sockets := range ps.sockets {
		for _, socket := range sockets {
			socket.Close()
		}
	}
}

// A payload is the packet's number and one byte of flags.
const (
	payloadSize = 9
	flagReturn  = 1 // the server returns the packet
	unrecorded  = ^uint64(0)
)

func payload(number uint64, wantReturn bool) []byte {
	return append(binary.BigEndian.AppendUint64(nil, number), choose[byte](wantReturn, flagReturn, 0))
}

// serve listens on UDP ports of a pod, for both families.
func (ps *probes) serve(pod *lab.Pod, ports ...int) error {
	return pod.Do(func() error {
		for _, port := range ports {
			for _, network := range []string{"udp4", "udp6"} {
				conn, err := net.ListenUDP(network, &net.UDPAddr{Port: port})
				if err != nil {
					return err
				}
				ps.track(pod, conn)
				go ps.receive(conn, func(p *packet) { p.arrived = true })
			}
		}
		return nil
	})
}

// serveAt listens on one address of a host until the probes end.
func (ps *probes) serveAt(n *lab.Node, address netip.AddrPort) error {
	return n.Do(func() error {
		conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(address))
		if err == nil {
			ps.track(nil, conn)
			go ps.receive(conn, func(p *packet) { p.arrived = true })
		}
		return err
	})
}

// receive records the packets of a socket until it is closed. It returns the packets of long flows to their sender.
func (ps *probes) receive(conn *net.UDPConn, mark func(*packet)) {
	buffer, local := make([]byte, payloadSize), conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr()
	for {
		n, from, err := conn.ReadFromUDPAddrPort(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n != payloadSize {
			continue // an ICMP error; the packet counts as lost
		}
		ps.checkSource(from.Addr(), local)
		if buffer[8] == flagReturn {
			buffer[8] = 0
			_, _ = conn.WriteToUDPAddrPort(buffer, from)
		}
		ps.update(binary.BigEndian.Uint64(buffer), mark)
	}
}

// update changes the record of a packet that is not evaluated yet, and extends its time.
func (ps *probes) update(number uint64, mark func(*packet)) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if i := number - ps.offset; number >= ps.offset && i < uint64(len(ps.packets)) {
		ps.packets[i].last = time.Now()
		mark(&ps.packets[i])
	}
}

// send runs the probes of one host until ctx is canceled. The calling thread is in the client's network namespace.
func (ps *probes) send(ctx context.Context, from *host) error {
	for tick := 0; ctx.Err() == nil; tick++ {
		sleep(ctx, lab.Slow(probeInterval/probeSlots))
		ps.mu.Lock()
		active := ps.active[from]
		ps.mu.Unlock()
		// The ports are below the ephemeral range, and repeat long after their conntrack entries have expired.
		sourcePort := 10000 + tick%20000
		for i := tick % probeSlots; i < len(active); i += probeSlots {
			if err := ps.sendPacket(active[i], sourcePort); err != nil && ctx.Err() == nil {
				return fmt.Errorf("%s: %w", active[i], err)
			}
		}
	}
	return nil
}

// sendPacket records and sends one packet. sourcePort applies to a new connection.
func (ps *probes) sendPacket(p *probe, sourcePort int) (err error) {
	ps.mu.Lock()
	number := ps.offset + uint64(len(ps.packets))
	ps.packets = append(ps.packets, packet{probe: p, first: time.Now()})
	ps.mu.Unlock()
	if p.flow == nil {
		err = sendOnce(sourcePort, p.target, payload(number, false))
	} else if _, err := p.flow.Write(payload(number, true)); err != nil {
		// The first write fails if an ICMP error for an earlier packet is pending.
		_, _ = p.flow.Write(payload(number, true))
	}
	ps.update(number, func(*packet) {})
	return err
}

// sendOnce sends one packet from a new socket.
func sendOnce(sourcePort int, to netip.AddrPort, data []byte) error {
	family := unix.AF_INET6
	var source, target unix.Sockaddr = &unix.SockaddrInet6{Port: sourcePort}, &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	if to.Addr().Is4() {
		family, source, target = unix.AF_INET, &unix.SockaddrInet4{Port: sourcePort}, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	// A child process between fork and exec can still hold the previous socket with this port.
	if err := errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1), unix.Bind(fd, source)); err != nil {
		return err
	}
	return unix.Sendto(fd, data, 0, target)
}

// take removes and returns the records of the packets that were sent before a time.
func (ps *probes) take(before time.Time) []packet {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	n := 0
	for n < len(ps.packets) && ps.packets[n].first.Before(before) {
		n++
	}
	taken := ps.packets[:n:n]
	ps.packets, ps.offset = append([]packet(nil), ps.packets[n:]...), ps.offset+uint64(n)
	return taken
}
