package preview

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/flows"
)

// place is a pod, a node or an outside address. Its raw sockets send before and receive after its packet filter.
type place struct {
	name, namespace, node string
	addrs                 [2]netip.Addr
	do                    func(func() error) error
	sockets               [2]map[uint8]int // by family and protocol
}

func tcp(port uint16) flows.Port { return flows.Port{Protocol: unix.IPPROTO_TCP, Number: port} }
func udp(port uint16) flows.Port { return flows.Port{Protocol: unix.IPPROTO_UDP, Number: port} }

var echo = [2]flows.Port{{Protocol: unix.IPPROTO_ICMP, Number: 8 << 8}, {Protocol: unix.IPPROTO_ICMPV6, Number: 128 << 8}}

func sockaddr(a netip.Addr) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16()}
}

func (p *place) open(t *testing.T) *place {
	for family, domain := range []int{unix.AF_INET, unix.AF_INET6} {
		p.sockets[family] = map[uint8]int{}
		for _, protocol := range []uint8{unix.IPPROTO_TCP, unix.IPPROTO_UDP, echo[family].Protocol} {
			must(t, p.do(func() error {
				fd, err := unix.Socket(domain, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, int(protocol))
				if err != nil {
					return err
				}
				t.Cleanup(func() { unix.Close(fd) })
				p.sockets[family][protocol] = fd
				return errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 4<<20), unix.Bind(fd, sockaddr(p.addrs[family])))
			}))
		}
	}
	return p
}

// probe is the first packet of a connection.
type probe struct {
	from, to *place
	family   int
	port     flows.Port
	via      netip.AddrPort // a Service, or zero
}

func (p probe) String() string {
	return fmt.Sprintf("%s (%s) > %s (%s) %s", p.from.name, p.from.addrs[p.family], p.to.name, p.to.addrs[p.family], p.port)
}

func (p probe) in(source, dest flows.End, port flows.Port) bool {
	return port == p.port && slices.Contains(source.Addresses, p.from.addrs[p.family]) && slices.Contains(dest.Addresses, p.to.addrs[p.family])
}

func (p probe) target() netip.AddrPort {
	if p.via.IsValid() {
		return p.via
	}
	return netip.AddrPortFrom(p.to.addrs[p.family], p.port.Number)
}

// packet returns a header and a payload with the round and the index. The round is also the source port or the ICMP ID.
func (p probe) packet(round, index uint16) []byte {
	words, checksum := []uint16{p.port.Number, 0, round, 0}, 2
	switch p.port.Protocol {
	case unix.IPPROTO_TCP:
		words, checksum = []uint16{round, p.target().Port(), 0, 1, 0, 0, 0x5002, 1000, 0, 0}, 16
	case unix.IPPROTO_UDP:
		words, checksum = []uint16{round, p.target().Port(), 12, 0}, 6
	}
	packet, _ := binary.Append(nil, binary.BigEndian, append(words, round, index))
	summed := packet
	if p.port.Protocol != unix.IPPROTO_ICMP {
		summed = slices.Concat(p.from.addrs[p.family].AsSlice(), p.target().Addr().AsSlice(), []byte{0, p.port.Protocol, 0, byte(len(packet))}, packet)
	}
	sum := 0
	for word := range slices.Chunk(summed, 2) {
		sum += int(binary.BigEndian.Uint16(word))
	}
	binary.BigEndian.PutUint16(packet[checksum:], ^uint16(sum%0xffff))
	return packet
}

// send reports which probes arrive. A veth normally delivers within the system call; callers repeat after a surprise.
func (b *bed) send(t *testing.T, probes []probe) []bool {
	b.round++
	round := uint16(20000 + b.round%40000)
	receivers := map[int]bool{}
	for i, p := range probes {
		err := unix.Sendto(p.from.sockets[p.family][p.port.Protocol], p.packet(round, uint16(i)), 0, sockaddr(p.target().Addr()))
		if err != nil && !errors.Is(err, unix.EPERM) && !errors.Is(err, unix.ENETUNREACH) {
			t.Fatalf("%s: %v", p, err)
		}
		receivers[p.to.sockets[p.family][p.port.Protocol]] = true
	}
	arrived, buffer := make([]bool, len(probes)), make([]byte, 2048)
	for fd := range receivers {
		for n, _ := unix.Read(fd, buffer); n >= 4; n, _ = unix.Read(fd, buffer) {
			if i := int(binary.BigEndian.Uint16(buffer[n-2:])); binary.BigEndian.Uint16(buffer[n-4:]) == round && i < len(probes) {
				arrived[i] = arrived[i] || probes[i].to.sockets[probes[i].family][probes[i].port.Protocol] == fd
			}
		}
	}
	return arrived
}
