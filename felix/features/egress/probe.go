package egress

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

// prober finds the active holder of each address of one family. A probe is an ICMP echo request to the address. The
// kernel of the holder that receives it replies from its node's address, also while its agent is down.
type prober struct {
	family  family
	self    string
	changed func() // called when an outcome changes
	nonce   [8]byte
	// tunnelNonce identifies the probes through the tunnel.
	tunnelNonce [8]byte
	running     sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	targets map[netip.Addr]*target
	socket  net.PacketConn // nil without targets
	source  netip.Addr     // of socket
}

// target is an address that is probed.
type target struct {
	choice
	responders    map[netip.Addr]string
	tunnelReplied bool // since the last probe through the tunnel
}

func newProber(f family, self string, changed func()) *prober {
	p := &prober{family: f, self: self, changed: changed, targets: map[netip.Addr]*target{}}
	_, _ = rand.Read(p.nonce[:]) // it never fails
	_, _ = rand.Read(p.tunnelNonce[:])
	return p
}

// set replaces the addresses, and returns their outcomes. initial returns the holder that a new address begins with.
func (p *prober) set(addresses map[netip.Addr]address, initial func(netip.Addr) string) map[netip.Addr]outcome {
	p.mu.Lock()
	defer p.mu.Unlock()
	targets, out := make(map[netip.Addr]*target, len(addresses)), make(map[netip.Addr]outcome, len(addresses))
	for addr, a := range addresses {
		t := p.targets[addr]
		if t == nil {
			t = &target{choice: newChoice(p.self, initial(addr))}
		}
		t.responders = a.responders
		t.setHolders(a.Holders)
		targets[addr], out[addr] = t, t.outcome()
	}
	p.targets = targets
	return out
}

// setHolding sets the addresses that this node advertises.
func (p *prober) setHolding(holds map[netip.Addr]model.EgressHold) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for addr, t := range p.targets {
		_, t.holding = holds[addr]
	}
}

// listen opens the socket at the node's address if there are targets, and otherwise closes it. It must be called in the
// node's network namespace.
func (p *prober) listen(ctx context.Context, source netip.Addr) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.targets) == 0 {
		source = netip.Addr{}
	}
	if source == p.source {
		return nil
	}
	p.closeSocket()
	if !source.IsValid() {
		return nil
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) (err error) {
		mark := func(fd uintptr) {
			err = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK, markOwn|numbers.WireGuardMark)
		}
		return errors.Join(c.Control(mark), err)
	}}
	socket, err := config.ListenPacket(ctx, pick(p.family, "ip4:1", "ip6:58"), source.String())
	if err != nil {
		return fmt.Errorf("open the socket for probes: %w", err)
	}
	p.socket, p.source = socket, source
	p.running.Go(func() { p.run(socket) })
	return nil
}

// closeSocket is called with mu held.
func (p *prober) closeSocket() {
	if p.socket != nil {
		p.socket.Close()
	}
	p.socket, p.source = nil, netip.Addr{}
}

func (p *prober) stop() {
	p.mu.Lock()
	p.closeSocket()
	p.mu.Unlock()
	p.running.Wait()
}

// run sends probes and receives replies until the socket is closed.
func (p *prober) run(socket net.PacketConn) {
	var due time.Time
	for buf := make([]byte, 128); ; {
		if now := time.Now(); !now.Before(due) {
			due = p.sendDue(socket, now)
		}
		_ = socket.SetReadDeadline(due) // the read reports a closed socket
		n, from, err := socket.ReadFrom(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if ip, ok := from.(*net.IPAddr); ok && err == nil {
			source, _ := netip.AddrFromSlice(ip.IP)
			p.receive(buf[:n], source.Unmap())
		}
	}
}

// sendDue sends the probes that are due, and returns when the next one can be.
func (p *prober) sendDue(socket net.PacketConn, now time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	due := now.Add(probeInterval)
	for addr, t := range p.targets {
		if !now.Before(t.next()) && len(t.holders) > 0 {
			before, sequence := t.outcome(), t.send(now)
			_ = socket.SetWriteDeadline(now.Add(replyTimeout)) // the write reports a closed socket
			if _, err := socket.WriteTo(p.message(addr, p.nonce, sequence), &net.IPAddr{IP: addr.AsSlice()}); t.holding && noRoute(err) {
				t.reply(sequence, p.self) // a holder learns a route to the address only from a better holder
			}
			p.notify(before, t)
		}
		if next := t.next(); next.After(now) && next.Before(due) {
			due = next
		}
	}
	return due
}

// noRoute reports whether sending failed for a missing route, or for one of type unreachable, blackhole or prohibit.
func noRoute(err error) bool {
	return errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTUNREACH) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EACCES)
}

func (p *prober) notify(before outcome, t *target) {
	if t.outcome() != before {
		p.changed()
	}
}

// The offsets in a probe. The echo header and probeMagic come first.
const (
	offsetNonce    = 12
	offsetSequence = 20
	offsetAddress  = 24
)

func (p *prober) message(to netip.Addr, nonce [8]byte, sequence uint32) []byte {
	b := []byte{pick[byte](p.family, 8, 128), 0, 0, 0, probeID >> 8, probeID & 0xff, byte(sequence >> 8), byte(sequence)}
	b = append(binary.BigEndian.AppendUint32(b, probeMagic), nonce[:]...)
	b = append(binary.BigEndian.AppendUint32(b, sequence), to.AsSlice()...)
	if p.family == ipv4 { // the kernel computes the checksum of ICMPv6
		binary.BigEndian.PutUint16(b[2:], checksum.Internet(b))
	}
	return b
}

// receive handles a reply, or a probe of this node that the fabric has returned. That has the egress address as its source.
func (p *prober) receive(b []byte, source netip.Addr) {
	if len(b) < offsetAddress {
		return
	}
	addr, _ := netip.AddrFromSlice(b[offsetAddress:])
	p.mu.Lock()
	defer p.mu.Unlock()
	switch t, nonce := p.targets[addr], [8]byte(b[offsetNonce:]); {
	case t == nil:
	case nonce == p.tunnelNonce:
		t.tunnelReplied = true
	case nonce == p.nonce:
		before, holder := t.outcome(), t.responders[source]
		if source == addr && b[0] == pick[byte](p.family, 8, 128) {
			holder = p.self
		}
		t.reply(binary.BigEndian.Uint32(b[offsetSequence:]), holder)
		p.notify(before, t)
	}
}
