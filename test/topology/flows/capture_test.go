package flows

import (
	"encoding/binary"
	"errors"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/lab/traffic"
)

// class is the traffic of one family and protocol to one port.
type class struct {
	ipv6     bool
	protocol uint8
	port     uint16
}

type totals struct{ connections, packets, bytes, replyPackets, replyBytes uint64 }

func (a totals) plus(b totals) totals {
	return totals{a.connections + b.connections, a.packets + b.packets, a.bytes + b.bytes, a.replyPackets + b.replyPackets, a.replyBytes + b.replyBytes}
}

// opening identifies a connection: TCP by its SYN, and UDP by its ports.
type opening struct {
	class
	sourcePort uint16
	sequence   uint32
}

// capture counts a client's connections, packets and bytes with a packet socket, independently of conntrack.
type capture struct {
	fd     int
	ports  []uint16
	opened map[opening]bool
	totals map[class]totals
}

// startCapture captures the traffic to some destination ports until the test ends.
func startCapture(t *testing.T, client traffic.Space, ports ...uint16) *capture {
	c := &capture{ports: ports, opened: map[opening]bool{}, totals: map[class]totals{}}
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	must(t, client.Do(func() (err error) {
		c.fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(all))
		return err
	}))
	t.Cleanup(func() { unix.Close(c.fd) })
	must(t, unix.SetsockoptInt(c.fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 128<<20))
	return c
}

// read counts the queued packets, and returns all totals so far.
func (c *capture) read(t *testing.T) map[class]totals {
	for packet := make([]byte, 64); ; {
		size, from, err := unix.Recvfrom(c.fd, packet, unix.MSG_TRUNC)
		if errors.Is(err, unix.EAGAIN) {
			break
		}
		must(t, err)
		c.count(packet, uint64(size), from.(*unix.SockaddrLinklayer).Pkttype == unix.PACKET_OUTGOING)
	}
	stats, err := unix.GetsockoptTpacketStats(c.fd, unix.SOL_PACKET, unix.PACKET_STATISTICS)
	if must(t, err); stats.Drops > 0 {
		t.Fatalf("the capture missed %d packets", stats.Drops)
	}
	return c.totals
}

func (c *capture) count(packet []byte, size uint64, sent bool) {
	var k class
	switch packet[0] >> 4 {
	case 4:
		k.protocol, packet = packet[9], packet[20:]
	case 6:
		k.ipv6, k.protocol, packet = true, packet[6], packet[40:]
	}
	source, dest := binary.BigEndian.Uint16(packet), binary.BigEndian.Uint16(packet[2:])
	add := totals{replyPackets: 1, replyBytes: size}
	if k.port = source; sent {
		k.port, add = dest, totals{packets: 1, bytes: size}
	}
	if k.protocol != unix.IPPROTO_TCP && k.protocol != unix.IPPROTO_UDP || !slices.Contains(c.ports, k.port) {
		return
	}
	const syn, ack = 0x02, 0x10
	o, opens := opening{class: k, sourcePort: source}, sent
	if k.protocol == unix.IPPROTO_TCP {
		o.sequence, opens = binary.BigEndian.Uint32(packet[4:]), sent && packet[13]&(syn|ack) == syn
	}
	if opens && !c.opened[o] {
		c.opened[o], add.connections = true, 1
	}
	c.totals[k] = c.totals[k].plus(add)
}
