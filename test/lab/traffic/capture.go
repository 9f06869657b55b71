package traffic

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Capture counts the clear packets between pods on all interfaces of a router or switch, also inside IPIP and VXLAN.
// Each packet in the tunnel to an egress gateway or in the balancer's tunnel counts as clear.
type Capture struct {
	where string
	pools []netip.Prefix
	file  *os.File
	done  chan struct{}

	mu   sync.Mutex
	seen Captured
	port uint16 // see CountServerPort
}

// Captured is the result of a Capture.
type Captured struct {
	Clear     int    // packets whose source and destination are both in a pool
	First     string // describes the first of them
	WireGuard int    // data messages of WireGuard
	Missed    int    // packets that the kernel dropped before they were examined
}

// Add adds the result of another capture.
func (c *Captured) Add(other Captured) {
	c.Clear, c.WireGuard, c.Missed = c.Clear+other.Clear, c.WireGuard+other.WireGuard, c.Missed+other.Missed
	c.First = cmp.Or(c.First, other.First)
}

// Err returns an error unless the capture has examined all packets, has seen encrypted ones, and no clear one.
func (c Captured) Err() error {
	switch {
	case c.Clear > 0:
		return fmt.Errorf("%d clear packets between pods, the first: %s", c.Clear, c.First)
	case c.Missed > 0:
		return fmt.Errorf("the capture missed %d packets", c.Missed)
	case c.WireGuard == 0:
		return errors.New("the capture saw no WireGuard packet")
	}
	return nil
}

// snapLength covers IPv6 in VXLAN in IPv6.
const snapLength = 128

// StartCapture starts a capture in a network namespace.
func StartCapture(at Space, pools ...netip.Prefix) (*Capture, error) {
	var fd int
	all := binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, unix.ETH_P_ALL))
	if err := at.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, int(all))
		return err
	}); err != nil {
		return nil, fmt.Errorf("capture on %s: %w", at, err)
	}
	if err := errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20),
		unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_IGNORE_OUTGOING, 1),
	); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("capture on %s: %w", at, err)
	}
	c := &Capture{where: at.String(), pools: pools, file: os.NewFile(uintptr(fd), "capture"), done: make(chan struct{})}
	go func() {
		defer close(c.done)
		buf := make([]byte, snapLength)
		for {
			n, err := c.file.Read(buf)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				return
			}
			c.mu.Lock()
			c.examine(buf[:max(n, 0)])
			c.mu.Unlock()
		}
	}()
	return c, nil
}

// CountServerPort also counts a packet as clear if it is to or from this UDP port of a pod, whichever its other address is.
func (c *Capture) CountServerPort(port uint16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.port = port
}

// examine counts one IP packet.
func (c *Capture) examine(b []byte) {
	var from, to netip.Addr
	var protocol byte
	switch {
	case len(b) >= 20 && b[0]>>4 == 4:
		from, to, protocol = netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:])), b[9]
		b = b[min(len(b), max(20, 4*int(b[0]&0xf))):]
	case len(b) >= 40 && b[0]>>4 == 6:
		from, to, protocol, b = netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:])), b[6], b[40:]
	default:
		return
	}
	pooled := func(a netip.Addr) bool {
		return slices.ContainsFunc(c.pools, func(p netip.Prefix) bool { return p.Contains(a) })
	}
	const udpHeader, vxlanAndEthernet, vxlanPort, egressPort, wireGuardData = 8, 8 + 14, 4789, 4790, 4
	const balancerPort = 7180
	var fromPort, toPort uint16
	if protocol == unix.IPPROTO_UDP && len(b) >= udpHeader {
		fromPort, toPort = binary.BigEndian.Uint16(b), binary.BigEndian.Uint16(b[2:])
	}
	// A NAT may give any connection the port of a tunnel.
	const vxlanFlags = 0x08
	vxlan := len(b) > udpHeader && b[udpHeader] == vxlanFlags
	switch {
	case pooled(from) && pooled(to), (toPort == egressPort || toPort == balancerPort) && vxlan, c.port != 0 && (pooled(to) && toPort == c.port || pooled(from) && fromPort == c.port):
		if c.seen.Clear++; c.seen.Clear == 1 {
			c.seen.First = fmt.Sprintf("%s > %s, protocol %d, on %s at %s", from, to, protocol, c.where, time.Now().Format("15:04:05.000"))
		}
	case protocol == unix.IPPROTO_IPIP:
		c.examine(b)
	case protocol != unix.IPPROTO_UDP || len(b) < udpHeader+vxlanAndEthernet:
	case toPort == vxlanPort && vxlan:
		c.examine(b[udpHeader+vxlanAndEthernet:])
	case binary.LittleEndian.Uint32(b[udpHeader:]) == wireGuardData:
		c.seen.WireGuard++
	}
}

// Seen returns the counts so far.
func (c *Capture) Seen() Captured {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen
}

// Stop examines the packets that are still queued, and ends the capture. A second call returns the same result.
func (c *Capture) Stop() Captured {
	conn, err := c.file.SyscallConn()
	if err != nil || c.file.SetReadDeadline(time.Unix(1, 0)) != nil {
		return c.Seen()
	}
	defer c.file.Close()
	<-c.done
	c.mu.Lock()
	defer c.mu.Unlock()
	_ = conn.Control(func(fd uintptr) {
		stats, err := unix.GetsockoptTpacketStats(int(fd), unix.SOL_PACKET, unix.PACKET_STATISTICS)
		if err != nil {
			c.seen.Missed++
			return
		}
		c.seen.Missed += int(stats.Drops)
		buf := make([]byte, snapLength)
		for range stats.Packets { // an upper bound, because packets keep arriving
			n, err := unix.Read(int(fd), buf)
			if err != nil {
				return
			}
			c.examine(buf[:n])
		}
	})
	return c.seen
}
