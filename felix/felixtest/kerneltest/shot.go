package kerneltest

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/trace"
)

// Shot is a packet of any conntrack state. If FirstDst is set, it is sent to that address.
type Shot struct {
	trace.Packet
	TCPFlags uint8         // 0 is SYN
	Quoted   *trace.Packet // the packet that an ICMP error is about
}

// Exchange deletes the host's connections, sends the rounds in order, and reports which shots arrived. A shot can be a
// reply to one of an earlier round. Connections of loopback addresses stay.
func (l *Lab) Exchange(rounds ...[]Shot) ([][]bool, error) {
	for _, family := range []netlink.InetFamily{unix.AF_INET, unix.AF_INET6} {
		_, err := l.nl.ConntrackDeleteFilters(netlink.ConntrackTable, family, notLoopback{})
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("delete connections: %w", err)
		}
	}
	// The upper half of the tag is the ICMP identifier, which a reply must repeat.
	l.tag = (l.tag | math.MaxUint16) + 1
	var out [][]bool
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

func (l *Lab) shoot(shots []Shot) ([]bool, error) {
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
	return l.collect(first, packets)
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

// trailerMagic precedes the tag at the end of an ICMP error, whose payload begins with the quoted packet.
const trailerMagic = 0x6b74_6572

func trailerTag(b []byte) (uint32, bool) {
	if len(b) < 8 || binary.BigEndian.Uint32(b[len(b)-8:]) != trailerMagic {
		return 0, false
	}
	return binary.BigEndian.Uint32(b[len(b)-4:]), true
}
