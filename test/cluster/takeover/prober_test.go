package takeover

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/sandbox"
)

// mode is how a probe sends its packets.
type mode string

const (
	fresh     mode = "new connections" // UDP, from another source port each time
	udpFlow   mode = "UDP flow"
	tcpFlow   mode = "TCP flow"
	forbidden mode = "forbidden" // as fresh, but no packet may arrive
)

// probe sends numbered packets to an echo server.
type probe struct {
	mode     mode
	from     traffic.Space
	to       string
	target   netip.AddrPort
	interval time.Duration

	id   uint32
	conn net.Conn  // of a flow
	next time.Time // owned by the sender

	mu      sync.Mutex
	packets []packet
	judged  int // the packets before this index have been reported
}

type packet struct {
	sent              time.Time
	arrived, answered bool
	err               error // of sending
}

// message is the payload: the probe's id and the packet's index.
type message [8]byte

func (p *probe) String() string {
	return fmt.Sprintf("%s -> %s %s, %s", p.from, p.to, p.target, p.mode)
}

// prober runs the probes and their servers in this process, with sockets in the pods' network namespaces.
type prober struct {
	probes  []*probe // constant once a server runs
	sockets []io.Closer
}

func (r *prober) add(p *probe) {
	p.id = uint32(len(r.probes))
	r.probes = append(r.probes, p)
}

func (r *prober) close() {
	for _, socket := range r.sockets {
		socket.Close()
	}
}

func (r *prober) mark(m message, answered bool) {
	id, index := binary.BigEndian.Uint32(m[:]), binary.BigEndian.Uint32(m[4:])
	p := r.probes[id]
	p.mu.Lock()
	defer p.mu.Unlock()
	p.packets[index].arrived = true
	p.packets[index].answered = p.packets[index].answered || answered
}

// serveUDP starts an echo server for both families.
func (r *prober) serveUDP(at traffic.Space, port int) error {
	return at.Do(func() error {
		conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv6unspecified, Port: port})
		if err != nil {
			return err
		}
		r.sockets = append(r.sockets, conn)
		go func() {
			var m message
			for {
				_, client, err := conn.ReadFromUDPAddrPort(m[:])
				if err != nil {
					return
				}
				r.mark(m, false)
				_, _ = conn.WriteToUDPAddrPort(m[:], client) // a failure counts as a lost reply
			}
		}()
		return nil
	})
}

func (r *prober) serveTCP(at traffic.Space, port int) error {
	return at.Do(func() error {
		var config net.ListenConfig
		config.SetMultipathTCP(false)
		l, err := config.Listen(context.Background(), "tcp", fmt.Sprintf("[::]:%d", port))
		if err != nil {
			return err
		}
		r.sockets = append(r.sockets, l)
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go func() {
					defer conn.Close()
					_, _ = io.Copy(conn, conn) // a failure counts as lost replies
				}()
			}
		}()
		return nil
	})
}

// connect opens the flows of one mode. It retries, because routes and Services may not be programmed yet.
func (r *prober) connect(ctx context.Context, m mode) error {
	network := map[mode]string{udpFlow: "udp", tcpFlow: "tcp"}[m]
	for _, p := range r.probes {
		if p.mode != m {
			continue
		}
		err := sandbox.Wait{Timeout: 30 * time.Second, Interval: 200 * time.Millisecond}.Poll(ctx, func() error {
			return p.from.Do(func() (err error) {
				p.conn, err = net.DialTimeout(network, p.target.String(), time.Second)
				return err
			})
		})
		if err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
		r.sockets = append(r.sockets, p.conn)
		go func() {
			for {
				// A UDP socket also returns the ICMP errors of earlier packets.
				if err := r.readReply(p.conn); errors.Is(err, net.ErrClosed) || err != nil && m == tcpFlow {
					return
				}
			}
		}()
	}
	return nil
}

func (r *prober) readReply(conn net.Conn) error {
	var m message
	_, err := io.ReadFull(conn, m[:])
	if err == nil {
		r.mark(m, true)
	}
	return err
}

// bySource groups the probes by their network namespace.
func (r *prober) bySource() map[traffic.Space][]*probe {
	sources := map[traffic.Space][]*probe{}
	for _, p := range r.probes {
		sources[p.from] = append(sources[p.from], p)
	}
	return sources
}

// The source ports of new connections. They are below the kernel's ephemeral ports, and conntrack forgets each one
// before it is used again.
const firstPort, portCount = 10000, 20000

// run sends the packets of probes with a common source, until ctx ends. It must be called in that network namespace.
func (r *prober) run(ctx context.Context, probes []*probe) {
	for _, p := range probes {
		p.next = time.Now().Add(rand.N(p.interval))
	}
	for n := 0; ctx.Err() == nil; n++ {
		p := slices.MinFunc(probes, func(a, b *probe) int { return a.next.Compare(b.next) })
		time.Sleep(time.Until(p.next))
		if p.next = p.next.Add(p.interval); time.Until(p.next) < 0 {
			p.next = time.Now().Add(rand.N(p.interval)) // no burst after a stall
		}
		p.mu.Lock()
		index := len(p.packets)
		p.packets = append(p.packets, packet{sent: time.Now()})
		p.mu.Unlock()
		var m message
		binary.BigEndian.PutUint32(m[:], p.id)
		binary.BigEndian.PutUint32(m[4:], uint32(index))
		if err := r.send(p, m, firstPort+n%portCount); err != nil {
			p.mu.Lock()
			p.packets[index].err = err
			p.mu.Unlock()
		}
	}
}

func (r *prober) send(p *probe, m message, sourcePort int) error {
	if p.conn != nil {
		_, err := p.conn.Write(m[:])
		return err
	}
	conn, err := net.DialUDP("udp", &net.UDPAddr{Port: sourcePort}, net.UDPAddrFromAddrPort(p.target))
	if err != nil {
		return err
	}
	if _, err := conn.Write(m[:]); err != nil || p.mode == forbidden {
		conn.Close()
		return err
	}
	go func() {
		defer conn.Close()
		// After an error the packet stays unanswered.
		if conn.SetReadDeadline(time.Now().Add(sandbox.Slow(10*time.Second))) == nil {
			_ = r.readReply(conn)
		}
	}()
	return nil
}
