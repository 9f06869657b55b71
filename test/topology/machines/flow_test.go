package machines

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/topology/machines/wire"
)

// attempt limits an exchange that the caller repeats.
var attempt = lab.Slow(3 * time.Second)

// path is a kind of connection between a peer and the guest.
type path struct {
	peer     peer
	outbound bool   // the guest connects
	via      string // empty for a direct connection
	network  string // "tcp4" to "udp6"
	to       netip.AddrPort
}

func (p path) String() string {
	direction := "from"
	if p.outbound {
		direction = "to"
	}
	return fmt.Sprintf("%s %s %s%s", p.network, direction, p.peer, p.via)
}

func (p path) udp() bool { return p.network[:3] == "udp" }

// flow is the peer's end of a connection. It sends messages with the numbers from 1, and the guest echoes them.
type flow struct {
	path
	conn     net.Conn
	interval time.Duration // zero for an idle flow

	mu       sync.Mutex
	messages []message
	pushed   uint64 // the last number of the command "push"
	err      error
}

type message struct{ sent, echoed time.Time }

// firstToken is higher than the number of any message.
const firstToken = 1 << 32

func (f *flow) String() string {
	kind := "busy"
	if f.interval == 0 {
		kind = "idle"
	}
	return fmt.Sprintf("%s %s (%s, %s)", kind, f.path, f.conn.LocalAddr(), f.conn.RemoteAddr())
}

// The flows begin at different phases of their interval.
const phases = 16

var startedFlows atomic.Int64

func (f *flow) start() {
	go f.receive()
	if f.interval == 0 {
		return
	}
	offset := f.interval * time.Duration(startedFlows.Add(1)%phases) / phases
	go func() {
		time.Sleep(offset)
		for range time.Tick(f.interval) {
			if f.send(); f.broken() != nil {
				return
			}
			if f.backlogged() {
				time.Sleep(10 * f.interval)
			}
		}
	}()
}

// backlogged reports whether the last messages have no echo. At the full rate, an emulated guest might never catch up.
func (f *flow) backlogged() bool {
	const window = 25
	f.mu.Lock()
	defer f.mu.Unlock()
	first := len(f.messages) - window
	return first >= 0 && !slices.ContainsFunc(f.messages[first:], func(m message) bool { return !m.echoed.IsZero() })
}

func (f *flow) send() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.messages = append(f.messages, message{sent: time.Now()})
	_, err := f.conn.Write(wire.Encode(uint64(len(f.messages))))
	f.err = cmp.Or(f.err, err)
}

func (f *flow) receive() {
	for f.broken() == nil {
		number, err := wire.Read(f.conn)
		f.mu.Lock()
		switch {
		case err != nil:
			f.err = cmp.Or(f.err, fmt.Errorf("at %s: %w", time.Now().Format(time.StampMilli), err))
		case number >= firstToken:
			f.pushed = number
		case number != wire.Subscribe:
			f.messages[number-1].echoed = time.Now()
		}
		f.mu.Unlock()
	}
}

func (f *flow) broken() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

func (f *flow) received(token uint64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.pushed == token
}

// echoedSince reports whether a message that was sent after start has returned.
func (f *flow) echoedSince(start time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := len(f.messages) - 1; i >= 0 && f.messages[i].sent.After(start); i-- {
		if !f.messages[i].echoed.IsZero() {
			return true
		}
	}
	return false
}

// interruption returns the longest time between two echoes after start, and the longest time for which all messages
// were lost. The second one does not include the delays of a slow guest.
func (f *flow) interruption(start time.Time) (gap, loss time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	lastEcho := start
	var firstLost time.Time
	for _, m := range f.messages {
		if m.sent.Before(start) {
			continue
		}
		if m.echoed.IsZero() {
			firstLost = cmp.Or(firstLost, m.sent)
			continue
		}
		if !firstLost.IsZero() {
			loss = max(loss, m.sent.Sub(firstLost))
		}
		gap = max(gap, m.echoed.Sub(lastEcho))
		lastEcho, firstLost = m.echoed, time.Time{}
	}
	return gap, loss
}

// dial connects without keepalives. The connection has a deadline.
func (p peer) dial(network string, to netip.AddrPort) (conn net.Conn, err error) {
	err = p.Do(func() error {
		dialer := net.Dialer{Timeout: attempt, KeepAlive: -1}
		if conn, err = dialer.Dial(network, to.String()); err != nil {
			return err
		}
		return conn.SetDeadline(time.Now().Add(attempt))
	})
	return conn, err
}

// acceptTCP returns the connection that connect causes. It begins with token.
func acceptTCP(network string, token uint64, connect func() error) (net.Conn, error) {
	config := net.ListenConfig{KeepAlive: -1}
	listener, err := config.Listen(context.Background(), network, fmt.Sprint(":", wire.PeerPort))
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	if err := errors.Join(connect(), listener.(*net.TCPListener).SetDeadline(time.Now().Add(attempt))); err != nil {
		return nil, err
	}
	conn, err := listener.Accept()
	if err != nil {
		return nil, err
	}
	return conn, expect(conn, token)
}

// acceptUDP is acceptTCP for UDP. The connected sockets of a peer share its port.
func acceptUDP(network string, token uint64, connect func() error) (net.Conn, error) {
	config := net.ListenConfig{Control: reuseAddress}
	listener, err := config.ListenPacket(context.Background(), network, fmt.Sprint(":", wire.PeerPort))
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	if err := errors.Join(connect(), listener.SetDeadline(time.Now().Add(attempt))); err != nil {
		return nil, err
	}
	first := make([]byte, wire.Size)
	_, guest, err := listener.ReadFrom(first)
	if err := cmp.Or(err, equal(wire.Decode(first), token)); err != nil {
		return nil, err
	}
	dialer := net.Dialer{LocalAddr: listener.LocalAddr(), Control: reuseAddress}
	return dialer.Dial(network, guest.String())
}

func reuseAddress(_, _ string, c syscall.RawConn) (err error) {
	controlErr := c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) })
	return errors.Join(controlErr, err)
}

// expect reads one message, and clears the deadline.
func expect(conn net.Conn, want uint64) error {
	if err := conn.SetDeadline(time.Now().Add(attempt)); err != nil {
		return err
	}
	got, err := wire.Read(conn)
	return cmp.Or(err, equal(got, want), conn.SetDeadline(time.Time{}))
}
