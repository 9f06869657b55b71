package wireguard

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"sync"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/checksum"
	"github.com/causeway-net/causeway/internal/kernel/sockfilter"
)

// A probe is an IP packet from one node's address to another's that is sent through the tunnel. Its payload is one
// byte, and optional padding. It needs a handshake, so its arrival proves that the sender has this node as a peer and that UDP passes in both
// directions. A packet socket on the device bypasses routing and the host's firewall, and is reachable by peers only (I7).
const (
	probeProtocol = 253 // RFC 3692
	probeQuery    = 1
	probeReply    = 2
	smallProbe    = 1 // a size that needs no padding
)

// maxInbox bounds the senders that wait for the loop. Queries are repeated.
const maxInbox = 1 << 15

// probes sends and receives the probes of one device.
type probes struct {
	file   *os.File
	index  int
	family int
	done   chan struct{} // closed when the receiver has ended

	mu    sync.Mutex
	inbox map[netip.Addr]byte // by sender: the bits probeQuery and probeReply
}

func networkOrder(n uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n))
}

// openProbes starts to receive. arrived is called after each probe, and failed when the device is down or deleted.
func openProbes(family, index int, arrived, failed func()) (*probes, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open the probe socket: %w", err)
	}
	protocol := bpf.LoadAbsolute{Off: [2]uint32{9, 6}[family], Size: 1} // in the IP header
	// A socket for all protocols gets a packet before the IP stack, which then need not clone it.
	if err := errors.Join(
		sockfilter.Attach(fd, sockfilter.Equal(protocol, probeProtocol)...),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: networkOrder(unix.ETH_P_ALL), Ifindex: index}),
	); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("configure the probe socket: %w", err)
	}
	p := &probes{file: os.NewFile(uintptr(fd), "probes"), index: index, family: family, done: make(chan struct{}), inbox: map[netip.Addr]byte{}}
	go p.receive(arrived, failed)
	return p, nil
}

func (p *probes) receive(arrived, failed func()) {
	defer close(p.done)
	buf := make([]byte, 64)
	for {
		n, err := p.file.Read(buf)
		if errors.Is(err, os.ErrClosed) {
			return
		} else if err != nil {
			failed()
			continue
		}
		if from, kind, ok := parseProbe(buf[:n], p.family); ok {
			p.mu.Lock()
			if len(p.inbox) < maxInbox {
				p.inbox[from] |= kind
			}
			p.mu.Unlock()
			arrived()
		}
	}
}

// take returns the senders of the probes that have arrived since the last call.
func (p *probes) take() map[netip.Addr]byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := maps.Clone(p.inbox)
	clear(p.inbox)
	return out
}

// send ignores errors, because queries are repeated and a missing handshake is reported.
func (p *probes) send(from, to netip.Addr, kind byte, size int) {
	conn, err := p.file.SyscallConn()
	if err != nil {
		return
	}
	link := &unix.SockaddrLinklayer{Protocol: networkOrder([2]uint16{unix.ETH_P_IP, unix.ETH_P_IPV6}[p.family]), Ifindex: p.index}
	_ = conn.Control(func(fd uintptr) { _ = unix.Sendto(int(fd), probePacket(from, to, kind, size), 0, link) })
}

func (t *tunnel) closeProbes() {
	if t.probes != nil {
		t.probes.file.Close()
		<-t.probes.done
		t.probes = nil
	}
}

// probePacket returns a probe of at least size bytes.
func probePacket(from, to netip.Addr, kind byte, size int) []byte {
	payload := make([]byte, max(size-40, 1))
	b := []byte{0x60, 0, 0, 0, byte(len(payload) >> 8), byte(len(payload)), probeProtocol, 1}
	if from.Is4() {
		payload = make([]byte, max(size-20, 1))
		b = []byte{0x45, 0, byte((20 + len(payload)) >> 8), byte(20 + len(payload)), 0, 0, 0x40, 0, 1, probeProtocol, 0, 0}
	}
	payload[0] = kind
	b = append(append(b, from.AsSlice()...), to.AsSlice()...)
	if from.Is4() {
		binary.BigEndian.PutUint16(b[10:], checksum.Internet(b))
	}
	return append(b, payload...)
}

func parseProbe(b []byte, family int) (from netip.Addr, kind byte, ok bool) {
	switch {
	case family == 0 && len(b) > 20 && b[0] == 0x45:
		from, kind = netip.AddrFrom4([4]byte(b[12:])), b[20]
	case family == 1 && len(b) > 40 && b[0]>>4 == 6:
		from, kind = netip.AddrFrom16([16]byte(b[8:])), b[40]
	}
	return from, kind, kind == probeQuery || kind == probeReply
}
