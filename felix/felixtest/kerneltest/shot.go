package kerneltest

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/trace"
)

// Shot is a packet of any conntrack state. If FirstDst is set, it is sent to that address.
type Shot struct {
	trace.Packet
	TCPFlags uint8         // 0 is SYN
	Quoted   *trace.Packet // the packet that an ICMP error is about
	VNI      int           // makes a UDP packet a VXLAN packet without a frame
}

// ForgetExceptLoopback is Forget that keeps the connections of loopback addresses. It takes much longer.
func (l *Lab) ForgetExceptLoopback() error {
	for _, family := range []netlink.InetFamily{unix.AF_INET, unix.AF_INET6} {
		_, err := l.nl.ConntrackDeleteFilters(netlink.ConntrackTable, family, notLoopback{})
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return fmt.Errorf("delete connections: %w", err)
		}
	}
	return nil
}

// Exchange sends the rounds in order, and returns the source address with which each shot arrived, or the zero Addr.
// A shot can be a reply to one of an earlier round. The caller first deletes the host's connections.
func (l *Lab) Exchange(rounds ...[]Shot) ([][]netip.Addr, error) {
	// The upper half of the tag is the ICMP identifier, which a reply must repeat.
	l.tag = (l.tag | math.MaxUint16) + 1
	var out [][]netip.Addr
	for _, shots := range rounds {
		arrived, err := l.shoot(shots)
		if err != nil {
			return nil, err
		}
		out = append(out, arrived)
	}
	return out, nil
}

type notLoopback struct{}

func (notLoopback) MatchConntrackFlow(f *netlink.ConntrackFlow) bool {
	return !f.Forward.SrcIP.IsLoopback()
}

func (l *Lab) shoot(shots []Shot) ([]netip.Addr, error) {
	l.sources = map[departure]netip.Addr{}
	defer func() { l.sources = nil }()
	first := l.tag
	var packets []trace.Packet
	for batch := range slices.Chunk(shots, batchSize) {
		err := l.deliver(func() error {
			for _, s := range batch {
				packets = append(packets, s.Packet)
				if s.FirstDst.IsValid() {
					s.Dst = s.FirstDst
					s.DstPort = s.FirstDstPort
				}
				if err := l.transmit(s.Packet, s.build(l.tag)); err != nil {
					return fmt.Errorf("send %s: %w", s.Packet, err)
				}
				l.tag++
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	arrived, err := l.collect(first, packets)
	if err != nil {
		return nil, err
	}
	sources := make([]netip.Addr, len(shots))
	for i, p := range packets {
		if arrived[i] {
			sources[i] = cmp.Or(l.sources[departure{first + uint32(i), p.Out}], p.Src)
		}
	}
	return sources, nil
}

// departure is a packet on a link. The host's answer to a shot has its tag, and leaves on another link.
type departure struct {
	tag  uint32
	link string
}

// noteSource records the source of an IP packet that has left the host during an Exchange.
func (l *Lab) noteSource(d departure, packet []byte) {
	switch {
	case l.sources == nil:
	case packet[0]>>4 == 4:
		l.sources[d] = netip.AddrFrom4([4]byte(packet[12:16]))
	default:
		l.sources[d] = netip.AddrFrom16([16]byte(packet[8:24]))
	}
}

func (s Shot) build(tag uint32) []byte {
	body := transport(s.Packet, tag)
	switch {
	case s.Quoted != nil:
		body = append(body[:8], build(*s.Quoted, 0)...)
		clear(body[4:8])
		body = binary.BigEndian.AppendUint32(body, trailerMagic)
		body = binary.BigEndian.AppendUint32(body, tag)
		setChecksum(s.Packet, body, 2)
	case s.VNI != 0:
		binary.BigEndian.PutUint64(body[8:], uint64(s.VNI)<<8)
		body = binary.BigEndian.AppendUint32(body, trailerMagic)
		body = binary.BigEndian.AppendUint32(body, tag)
		binary.BigEndian.PutUint16(body[4:], uint16(len(body)))
		setChecksum(s.Packet, body, 6)
	case s.TCPFlags != 0:
		body[13] = s.TCPFlags
		setChecksum(s.Packet, body, 16)
	}
	return withHeader(s.Packet, body, tag)
}

func setChecksum(p trace.Packet, body []byte, offset int) {
	header := pseudo(p, len(body))
	if p.Protocol == unix.IPPROTO_ICMP {
		header = 0
	}
	binary.BigEndian.PutUint16(body[offset:], 0)
	binary.BigEndian.PutUint16(body[offset:], ^fold(sum(header, body)))
}

// trailerMagic precedes the tag at the end of an ICMP error or a VXLAN packet, whose payload begins with a header.
const trailerMagic = 0x6b74_6572

func trailerTag(b []byte) (uint32, bool) {
	if len(b) < 8 || binary.BigEndian.Uint32(b[len(b)-8:]) != trailerMagic {
		return 0, false
	}
	return binary.BigEndian.Uint32(b[len(b)-4:]), true
}
