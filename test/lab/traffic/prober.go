package traffic

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// Prober runs probes and their servers in this process, with sockets in the namespaces of the pods and nodes. It
// records each packet, and leaves the verdict to the test. The zero value is ready for use.
type Prober struct {
	// Tick is the shortest pause of a sender. A longer one sends the packets of a namespace in batches, and saves CPU time.
	Tick time.Duration

	receivers sync.Map // the keys are *receiver

	mu      sync.Mutex
	probes  []*Probe           // by id
	senders map[Space][]*Probe // the probes of each running sender
	tcp     []*net.TCPConn
}

const (
	// A message is the magic, the probe's id and the packet's number.
	magic, messageSize = "prob", 12
	// The source ports of new connections. They are below the kernel's ephemeral ports, and a sender uses them in turn.
	firstPort, portCount = 10000, 20000
	// replyWindow is how long a new connection stays open without a reply. It is counted in packets of the probe, so a
	// stall of this process does not shorten it.
	replyWindow = 10 * time.Second
	// A Busy probe sends burstSize packets after one in burstPeriod of its own.
	burstSize, burstPeriod = 70, 29
	// pollInterval is the longest pause of a sender without Tick, and the pause of Settle.
	pollInterval = 10 * time.Millisecond
)

// Start opens the flows of all probes, and then starts sending. It retries a connection, because routes and Services
// may not be programmed yet. The probes end with ctx.
func (r *Prober) Start(ctx context.Context, probes ...*Probe) error {
	for _, p := range probes {
		if p.Interval <= 0 {
			return fmt.Errorf("%s: the interval must be positive", p)
		}
		if p.Mode != NewConnections {
			wait := sandbox.Wait{Interval: 200 * time.Millisecond}
			if err := wait.Poll(ctx, func() error { return p.From.Do(func() error { return r.openFlow(p) }) }); err != nil {
				return fmt.Errorf("%s: %w", p, err)
			}
		}
		context.AfterFunc(ctx, func() {
			p.Stop()
			for _, conn := range p.conns { // constant after Stop
				conn.Close()
			}
		})
	}
	for _, p := range probes {
		if err := r.schedule(p); err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	return nil
}

// Settle waits until the packets that the probes sent before a time have their replies, or for timeout. It does not
// wait for OneWay probes. Afterwards each UDP packet that has reached a socket of the Prober is recorded.
// The timeout is counted in polls, so a stall of this process does not shorten it.
func (r *Prober) Settle(ctx context.Context, before time.Time, timeout time.Duration, probes ...*Probe) {
	for polls := timeout / pollInterval; ; polls-- {
		r.drain()
		for len(probes) > 0 && (probes[0].OneWay || !slices.ContainsFunc(probes[0].Packets(before), func(k Packet) bool { return !k.Answered })) {
			probes = probes[1:]
		}
		if len(probes) == 0 || polls <= 0 || ctx.Err() != nil {
			return
		}
		time.Sleep(sandbox.Slow(pollInterval))
	}
}

// TCPConns returns both ends of the TCP connections.
func (r *Prober) TCPConns() []*net.TCPConn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.tcp)
}

func (r *Prober) addTCP(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tcp = append(r.tcp, conn.(*net.TCPConn))
}

// openFlow must be called in the probe's namespace.
func (r *Prober) openFlow(p *Probe) error {
	if p.Mode == UDPFlow {
		conn, err := dialUDP(p, int(p.SourcePort), enlargeBuffers)
		if err == nil {
			p.conns = []net.Conn{conn}
			r.receive(&receiver{conn: conn, buffer: make([]byte, messageSize), handle: r.replyHandler(p)})
		}
		return err
	}
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: p.Source.AsSlice()}, Timeout: sandbox.Slow(time.Second), KeepAlive: -1}
	conn, err := dialer.Dial("tcp", p.Target.String())
	if err != nil {
		return err
	}
	p.conns = []net.Conn{conn}
	r.addTCP(conn)
	go func() {
		for message := make([]byte, messageSize); ; r.recordReply(p, message) {
			if _, err := io.ReadFull(conn, message); err != nil {
				return // all later packets stay without a reply
			}
		}
	}()
	return nil
}

func dialUDP(p *Probe, port int, setOptions func(fd int) error) (*net.UDPConn, error) {
	dialer := net.Dialer{
		LocalAddr: &net.UDPAddr{IP: p.Source.AsSlice(), Port: port},
		Control:   func(_, _ string, c syscall.RawConn) error { return control(c, setOptions) },
	}
	conn, err := dialer.Dial("udp", p.Target.String())
	udp, _ := conn.(*net.UDPConn)
	return udp, err
}

// schedule adds a probe to the sender of its namespace, and starts that sender if necessary.
func (r *Prober) schedule(p *Probe) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.senders[p.From] == nil {
		entered := make(chan error, 2)
		go func() { entered <- p.From.Do(func() error { entered <- nil; r.run(p.From); return nil }) }()
		if err := <-entered; err != nil {
			return err
		}
	}
	if r.senders == nil {
		r.senders = map[Space][]*Probe{}
	}
	p.id, p.next = len(r.probes), time.Now().Add(rand.N(p.Interval))
	r.probes, r.senders[p.From] = append(r.probes, p), append(r.senders[p.From], p)
	return nil
}

// active returns the probes of a namespace that are not stopped. After an empty result the sender must end.
func (r *Prober) active(from Space) []*Probe {
	r.mu.Lock()
	defer r.mu.Unlock()
	probes := slices.DeleteFunc(r.senders[from], func(p *Probe) bool { return p.stopped.Load() })
	if r.senders[from] = probes; len(probes) == 0 {
		delete(r.senders, from)
	}
	return probes
}

// run is the sender of a namespace. It must be called in that namespace.
func (r *Prober) run(from Space) {
	sent := 0
	for probes := r.active(from); len(probes) > 0; probes = r.active(from) {
		for _, p := range probes {
			if time.Until(p.next) > 0 {
				continue
			}
			r.send(p, firstPort+sent%portCount)
			sent++
			if p.next = p.next.Add(p.Interval); time.Until(p.next) < 0 {
				p.next = time.Now().Add(rand.N(p.Interval)) // no burst after a stall
			}
		}
		first := slices.MinFunc(probes, func(a, b *Probe) int { return a.next.Compare(b.next) })
		time.Sleep(max(r.Tick, min(time.Until(first.next), pollInterval)))
	}
}

// send holds the probe's lock, so that no caller sees the record of a packet that is not sent yet.
func (r *Prober) send(p *Probe, sourcePort int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.packets)
	if p.stopped.Load() || n > 0 && !p.packets[n-1].Answered && time.Since(p.packets[n-1].Sent) < p.ReplyWait {
		return
	}
	k := Packet{Number: p.taken + n, Sent: time.Now()}
	message := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32([]byte(magic), uint32(p.id)), uint32(k.Number))
	if p.Mode == NewConnections {
		k.Err = r.sendOnce(p, sourcePort, message)
	} else if k.Err = write(p.conns[0], message); k.Err != nil {
		// The first write fails if an ICMP error for an earlier packet is pending.
		k.Err = write(p.conns[0], message)
	}
	k.Last = time.Now()
	p.packets = append(p.packets, k)
	if p.Busy && (k.Number+p.id)%burstPeriod == 0 {
		for range burstSize {
			_ = write(p.conns[0], []byte{0}) // only the recorded packets count
		}
	}
}

// sendOnce sends a message from a new socket.
func (r *Prober) sendOnce(p *Probe, sourcePort int, message []byte) error {
	// The previous socket with this port may still be open, also in a child process between fork and exec.
	reuse := 1
	if p.EphemeralPorts {
		sourcePort, reuse = 0, 0
	}
	conn, err := dialUDP(p, sourcePort, func(fd int) error {
		return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, reuse)
	})
	if err != nil {
		return err
	}
	if err := write(conn, message); err != nil || p.OneWay {
		conn.Close()
		return err
	}
	r.receive(&receiver{conn: conn, buffer: make([]byte, messageSize), once: true, handle: r.replyHandler(p)})
	if p.conns = append(p.conns, conn); len(p.conns) > 1+int(sandbox.Slow(replyWindow)/p.Interval) {
		go p.conns[0].Close() // Close waits for the receiver, which may wait for the probe's lock
		p.conns = p.conns[1:]
	}
	return nil
}

// write never blocks, so a broken path does not stop the other probes of its sender.
func write(conn net.Conn, data []byte) error {
	return withFD(conn, func(fd int) error {
		_, err := unix.Write(fd, data)
		return err
	})
}

// parse returns the probe and the packet number of a message. The probe is nil for other data.
func (r *Prober) parse(data []byte) (*Probe, int) {
	if len(data) != messageSize || string(data[:len(magic)]) != magic {
		return nil, 0
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if id := int(binary.BigEndian.Uint32(data[4:])); id < len(r.probes) {
		return r.probes[id], int(binary.BigEndian.Uint32(data[8:]))
	}
	return nil, 0
}

func (r *Prober) replyHandler(receiver *Probe) handler {
	return func(data []byte, _ unix.Sockaddr) unix.Sockaddr {
		r.recordReply(receiver, data)
		return nil
	}
}

func (r *Prober) recordReply(receiver *Probe, data []byte) {
	if p, number := r.parse(data); p != nil {
		p.update(number, func(k *Packet) {
			if k.Arrived = true; p != receiver {
				k.MisdeliveredTo = receiver
				return
			}
			k.Answered = true
			p.lastReply = *k
		})
	}
}
