package wire

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// marker precedes the name of a forbidden packet in its payload.
const marker = "FORBIDDEN "

// Kinds lists the forbidden packets. An ACK looks like the middle of a connection.
var Kinds = []string{"SYN", "ACK", "UDP"}

// SendForbidden opens raw sockets in the thread's namespace, and sends each of Kinds repeatedly until ctx ends.
func SendForbidden(ctx context.Context, sourcePort uint16, to netip.AddrPort, interval time.Duration) error {
	for _, kind := range Kinds {
		protocol := byte(syscall.IPPROTO_TCP)
		if kind == "UDP" {
			protocol = syscall.IPPROTO_UDP
		}
		conn, err := net.Dial(fmt.Sprint("ip:", protocol), to.Addr().String())
		if err != nil {
			return err
		}
		from := netip.AddrPortFrom(netip.MustParseAddr(conn.LocalAddr().String()), sourcePort)
		packet := segment(kind, protocol, from, to)
		go func() {
			defer conn.Close()
			for ctx.Err() == nil {
				_, _ = conn.Write(packet) // fails after an ICMP error
				time.Sleep(interval)
			}
		}()
	}
	return nil
}

func segment(kind string, protocol byte, from, to netip.AddrPort) []byte {
	payload := fmt.Appendf(nil, "%s%s/%s/%s", marker, kind, from, to)
	port := to.Port()
	var rest []byte // the header after the ports
	checksumAt := 16
	switch kind {
	case "SYN":
		rest = []byte{0, 0, 0, 1, 0, 0, 0, 0, 5 << 4, 0x02, 0xff, 0xff, 0, 0, 0, 0}
	case "ACK":
		rest = []byte{0, 0, 0, 1, 0, 0, 0, 1, 5 << 4, 0x10, 0xff, 0xff, 0, 0, 0, 0}
		port += 2 // conntrack would find it invalid after the SYN; EchoPort becomes ControlPort
	case "UDP":
		rest = []byte{0, byte(8 + len(payload)), 0, 0}
		checksumAt = 6
	}
	packet := slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(from.Port())<<16|uint32(port)), rest, payload)
	pseudoHeader := slices.Concat(from.Addr().AsSlice(), to.Addr().AsSlice(), []byte{0, protocol, 0, byte(len(packet))})
	binary.BigEndian.PutUint16(packet[checksumAt:], checksum(append(pseudoHeader, packet...)))
	return packet
}

// checksum is that of RFC 1071, and never zero.
func checksum(data []byte) uint16 {
	sum := 0
	for i, b := range data {
		sum += int(b) << (8 * (1 - i%2))
	}
	return ^uint16(sum % 0xffff)
}

// Detector records the forbidden packets that arrive. The zero value is ready for use.
type Detector struct {
	mu   sync.Mutex
	seen map[string]bool
}

// Listen examines all TCP and UDP packets for the thread's namespace, until ctx ends.
func (d *Detector) Listen(ctx context.Context) error {
	for _, network := range []string{"ip4:6", "ip4:17", "ip6:6", "ip6:17"} {
		conn, err := net.ListenIP(network, nil)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		if err := filter(conn); err != nil {
			return err
		}
		go d.read(conn)
	}
	return nil
}

// filter drops the packets that are too short for a name, such as the messages of UDP flows.
func filter(conn *net.IPConn) (err error) {
	program := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_LEN},
		{Code: unix.BPF_JMP | unix.BPF_JGT, K: 40, Jf: 1},
		{Code: unix.BPF_RET, K: 1500},
		{Code: unix.BPF_RET},
	}
	return Control(conn, func(fd int) error {
		return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
	})
}

// Control calls f with a socket's descriptor.
func Control(conn syscall.Conn, f func(fd int) error) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	if err := raw.Control(func(fd uintptr) { err = f(int(fd)) }); err != nil {
		return err
	}
	return err
}

func (d *Detector) read(conn net.Conn) {
	packet := make([]byte, 1500)
	for {
		n, err := conn.Read(packet)
		if err != nil {
			return
		}
		if _, name, found := bytes.Cut(packet[:n], []byte(marker)); found {
			d.record(string(name))
		}
	}
}

func (d *Detector) record(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.seen == nil {
		d.seen = map[string]bool{}
	}
	d.seen[name] = true
}

// Seen returns the names of the packets: KIND/SOURCE/DESTINATION.
func (d *Detector) Seen() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Sorted(maps.Keys(d.seen))
}
