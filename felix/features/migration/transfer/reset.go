package transfer

import (
	"context"
	"encoding/binary"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/policy/conntrack"
	"github.com/causeway-net/causeway/internal/kernel/checksum"
)

// A masqueraded connection cannot continue from another node, and a guest that only reads would never notice. The
// target therefore resets it. The guest accepts only the exact sequence number, which it reveals in its reply to an
// unacceptable ACK (RFC 9293, section 3.10.7.4).
const (
	maxResets     = 1 << 16
	probes        = 3
	probeInterval = 600 * time.Millisecond // exceeds Linux's tcp_invalid_ratelimit
	burstInterval = 10 * time.Millisecond  // leaves room in the queue of the guest's tap

	flagRST = 0x04
	flagACK = 0x10
)

type resets struct {
	lost     []conntrack.Tuples
	ethernet []byte
}

// ends are the addresses of a connection inside the guest.
type ends struct{ guest, server netip.AddrPort }

// lostOf returns the connections that the target must reset.
func (m *Machine) lostOf(entries []conntrack.Entry) (out []conntrack.Tuples) {
	for _, e := range entries {
		if m.masqueraded(e.Tuples) && e.Established() && e.Assured {
			out = append(out, e.Tuples)
		}
	}
	return out
}

// ethernet returns the addresses of a frame to the guest, or nil if the node has no neighbour entry for it.
func (n *entries) ethernet(index int) []byte {
	n.mu.Lock()
	defer n.mu.Unlock()
	link, err := n.routes.LinkByIndex(index)
	if err != nil {
		return nil
	}
	neighbours, _ := n.routes.NeighList(index, netlink.FAMILY_ALL) // an interrupted dump may still have the entry
	for _, neighbour := range neighbours {
		addr, _ := netip.AddrFromSlice(neighbour.IP)
		if n.x.has(addr.Unmap()) && len(neighbour.HardwareAddr) > 0 {
			return slices.Concat(neighbour.HardwareAddr, link.Attrs().HardwareAddr)
		}
	}
	return nil
}

// noteLost collects the lost connections of a full copy, and passes them to reset at its end.
func (r *receiver) noteLost(b *batch) {
	for _, t := range b.Lost {
		if r.masqueraded(t) && oneFamily(t) && len(r.lost) < maxResets {
			r.lost = append(r.lost, t)
		}
	}
	if len(b.Ethernet) != 12 || len(r.lost) == 0 {
		return
	}
	select {
	case r.resets <- resets{r.lost, b.Ethernet}:
	default:
	}
	r.lost = nil
}

// reset resets the lost connections in the guest, once in a session.
func (r *receiver) reset(ctx context.Context) error {
	var job resets
	select {
	case <-ctx.Done():
		return nil
	case job = <-r.resets:
	}
	link, err := r.openLink() // closing it ends the capture
	if err != nil {
		return err
	}
	defer link.close()
	if err := link.capture(unix.PACKET_HOST); err != nil {
		return err
	}
	r.log.Info("resetting the masqueraded connections of a migrated machine", "connections", len(job.lost))
	lost := map[ends]bool{}
	for _, t := range job.lost {
		lost[ends{t.Source, t.First}] = true
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	wg.Go(func() {
		defer cancel()
		for range probes {
			for part := range slices.Chunk(job.lost, batchSize) {
				for _, t := range part {
					link.write(segment(job.ethernet, ends{t.Source, t.First}, 0, flagACK))
				}
				sleep(ctx, burstInterval, nil)
			}
			sleep(ctx, probeInterval, nil)
		}
	})
	return link.read(ctx, func(frame []byte) error {
		if c, ack := acknowledgement(frame); lost[c] {
			link.write(segment(job.ethernet, c, ack, flagRST))
		}
		return nil
	})
}

// acknowledgement parses a frame of the guest. It returns zero values unless that is a TCP segment with ACK.
func acknowledgement(frame []byte) (c ends, ack uint32) {
	server := destination(frame)
	if !server.IsValid() {
		return ends{}, 0
	}
	ip := frame[ipOffset:]
	source, next, size := ip[12:16], ip[9], int(ip[0]&0xf)*4
	if server.Is6() {
		source, next, size = ip[8:24], ip[6], 40
	}
	tcp := ip[min(size, len(ip)):]
	if next != unix.IPPROTO_TCP || len(tcp) < 20 || tcp[13]&(flagACK|flagRST) != flagACK {
		return ends{}, 0
	}
	guest, _ := netip.AddrFromSlice(source)
	c.guest = netip.AddrPortFrom(guest, binary.BigEndian.Uint16(tcp))
	c.server = netip.AddrPortFrom(server, binary.BigEndian.Uint16(tcp[2:]))
	return c, binary.BigEndian.Uint32(tcp[8:])
}

// segment returns a frame with an empty TCP segment from the server to the guest.
func segment(ethernet []byte, c ends, seq uint32, flags byte) []byte {
	const size, hopLimit = 20, 64
	addrs := slices.Concat(c.server.Addr().AsSlice(), c.guest.Addr().AsSlice())
	tcp := make([]byte, size)
	binary.BigEndian.PutUint16(tcp, c.server.Port())
	binary.BigEndian.PutUint16(tcp[2:], c.guest.Port())
	binary.BigEndian.PutUint32(tcp[4:], seq)
	tcp[12] = size / 4 << 4
	tcp[13] = flags
	binary.BigEndian.PutUint16(tcp[16:], checksum.Internet(slices.Concat(addrs, []byte{0, unix.IPPROTO_TCP, 0, size}, tcp)))

	etherType := uint16(unix.ETH_P_IPV6)
	ip := append([]byte{0x60, 0, 0, 0, 0, size, unix.IPPROTO_TCP, hopLimit}, addrs...)
	if c.guest.Addr().Is4() {
		etherType = unix.ETH_P_IP
		ip = append([]byte{0x45, 0, 0, 20 + size, 0, 0, 0, 0, hopLimit, unix.IPPROTO_TCP, 0, 0}, addrs...)
		binary.BigEndian.PutUint16(ip[10:], checksum.Internet(ip))
	}
	return slices.Concat(make([]byte, ethernetOffset), ethernet, binary.BigEndian.AppendUint16(nil, etherType), ip, tcp)
}
