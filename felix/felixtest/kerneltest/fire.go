package kerneltest

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/trace"
)

// batchSize is the number of packets between two barriers. The backlog of a CPU holds 1,000.
const batchSize = 128

// flow is what connection tracking tells connections apart by.
type flow struct {
	src, dst     netip.Addr
	protocol     uint8
	sport, dport uint16
}

func flowOf(p trace.Packet) flow {
	f := flow{p.Src, p.Dst, p.Protocol, 0, 0}
	if trace.HasPorts(p.Protocol) && p.Protocol != unix.IPPROTO_UDPLITE { // Linux 7.3 tracks UDP-Lite by addresses alone
		f.sport, f.dport = p.SrcPort, p.DstPort
	}
	return f
}

// Fire sends packets, each the first of its connection, and reports which arrived: at
// the link that Packet.Out names, or at the host where it is empty. The packets must be
// Possible.
func (l *Lab) Fire(packets []trace.Packet) ([]bool, error) {
	var arrived []bool
	for len(packets) > 0 {
		if err := l.Forget(); err != nil {
			return nil, err
		}
		n := distinctFlows(packets)
		got, err := l.sendAll(packets[:n])
		if err != nil {
			return nil, err
		}
		arrived = append(arrived, got...)
		packets = packets[n:]
	}
	return arrived, nil
}

// distinctFlows returns the length of the longest batch at the start of packets in which no two share a connection.
func distinctFlows(packets []trace.Packet) int {
	seen := map[flow]bool{}
	for i, p := range packets {
		f := flowOf(p)
		back := flow{f.dst, f.src, f.protocol, f.dport, f.sport}
		if i == batchSize || seen[f] || seen[back] {
			return i
		}
		seen[f] = true
	}
	return len(packets)
}

// Check is Fire, and returns the indices of the packets whose result differs from want. A wanted packet that has not
// arrived is sent once more, because IPVS can drop a SYN that reuses one of its connections.
func (l *Lab) Check(packets []trace.Packet, want []bool) ([]int, error) {
	got, err := l.Fire(packets)
	if err != nil {
		return nil, err
	}
	var wrong []int
	for i := range packets {
		if want[i] && !got[i] {
			again, err := l.Fire(packets[i : i+1])
			if err != nil {
				return nil, err
			}
			got[i] = again[0]
		}
		if got[i] != want[i] {
			wrong = append(wrong, i)
		}
	}
	return wrong, nil
}

// Follow sends each packet after the previous one was delivered or dropped, and reports which arrived. It deletes no
// connections, so a packet may be the reply to another.
func (l *Lab) Follow(packets []trace.Packet) ([]bool, error) {
	var arrived []bool
	for i := range packets {
		got, err := l.sendAll(packets[i : i+1])
		if err != nil {
			return nil, err
		}
		arrived = append(arrived, got...)
	}
	return arrived, nil
}

// Inject sends packets as fast as it can, without a look at what comes of them.
func (l *Lab) Inject(packets []trace.Packet) error {
	for _, p := range packets {
		if err := l.send(p, l.tag); err != nil {
			return fmt.Errorf("send %s: %w", p, err)
		}
		l.tag++
	}
	return nil
}

// sendAll sends one batch, and reports which packets arrived.
func (l *Lab) sendAll(packets []trace.Packet) ([]bool, error) {
	first := l.tag
	if err := l.deliver(func() error { return l.Inject(packets) }); err != nil {
		return nil, err
	}
	return l.collect(first, packets)
}

// VNI has the next 256 datagrams look like VXLAN of that VNI: their tags stand where it does.
func (l *Lab) VNI(vni int) { l.tag = uint32(vni) << 8 }

// Forget makes the host forget all connections.
func (l *Lab) Forget() error {
	if err := l.nl.ConntrackTableFlush(netlink.ConntrackTable); err != nil {
		return fmt.Errorf("flush conntrack: %w", err)
	}
	return nil
}

func (l *Lab) send(p trace.Packet, tag uint32) error { return l.transmit(p, build(p, tag)) }

// transmit sends the IP packet b on the path of p.
func (l *Lab) transmit(p trace.Packet, b []byte) error {
	var to unix.Sockaddr
	fd := l.out4
	switch {
	case p.In != "":
		k := l.links[p.In]
		kind := []byte{0x08, 0x00}
		if p.Src.Is6() {
			kind = []byte{0x86, 0xdd}
		}
		frame := append(append(append([]byte{}, k.hostMAC...), k.farMAC...), kind...)
		b = append(frame, b...)
		fd, to = l.frames, &unix.SockaddrLinklayer{Ifindex: k.far}
	case p.Src.Is6():
		fd, to = l.out6, &unix.SockaddrInet6{Addr: p.Dst.As16()}
	default:
		to = &unix.SockaddrInet4{Addr: p.Dst.As4()}
	}
	err := unix.Sendto(fd, b, 0, to)
	if p.In == "" && (errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES)) {
		return nil // dropped on its way out
	}
	return os.NewSyscallError("sendto", err)
}

// collect empties the sockets after a barrier, and reports which packets were in them. first is the tag of packets[0].
func (l *Lab) collect(first uint32, packets []trace.Packet) ([]bool, error) {
	arrived := make([]bool, len(packets))
	take := func(tag uint32, out string) {
		if i := int(int32(tag - first)); i >= 0 && i < len(packets) && packets[i].Out == out {
			arrived[i] = true
		}
	}
	buf := make([]byte, 4096)
	for _, fd := range slices.AppendSeq([]int{l.frames}, maps.Keys(l.arrivals)) {
		for {
			n, from, err := unix.Recvfrom(fd, buf, 0)
			if errors.Is(err, unix.EAGAIN) {
				break
			}
			if err != nil {
				return nil, os.NewSyscallError("recvfrom", err)
			}
			l.arrival(fd, buf[:n], from, take)
		}
	}
	return arrived, nil
}

func (l *Lab) arrival(fd int, b []byte, from unix.Sockaddr, take func(uint32, string)) {
	if fd == l.frames {
		at, ok := from.(*unix.SockaddrLinklayer)
		if !ok || at.Pkttype == unix.PACKET_OUTGOING || at.Ifindex == loopbackIndex || len(b) < 14 {
			return
		}
		if tag, _, ok := parse(b[14:]); ok {
			l.noteSource(departure{tag, l.byFar[at.Ifindex]}, b[14:])
			take(tag, l.byFar[at.Ifindex])
		}
		return
	}
	if l.arrivals[fd] == unix.AF_INET {
		if tag, _, ok := parse(b); ok {
			take(tag, "")
		}
		return
	}
	protocol, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL)
	if err != nil {
		return
	}
	if tag, ok := tagOf(uint8(protocol), b); ok { // raw sockets of IPv6 leave the header out
		take(tag, "")
	}
}
