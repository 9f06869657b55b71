package migration

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/kernel/rtnl"
	"github.com/causeway-net/causeway/internal/kernel/sockfilter"
	"github.com/causeway-net/causeway/internal/kernel/sysctl"
	"github.com/causeway-net/causeway/internal/model"
)

// guestLink is the host's end of a machine's pod link.
type guestLink interface {
	// listen calls announced for each announcement of the guest, until ctx ends.
	listen(ctx context.Context, ep model.Endpoint, announced func()) error
	// ignoreGratuitousARP keeps proxy ARP from answering for the guest's own address while its route still leads to the
	// source. The guest would take the answer for an address conflict. rp_filter prevents that too, but a pod with
	// allowed source prefixes has none.
	ignoreGratuitousARP(ep model.Endpoint) error
	// forgetNeighbours deletes the neighbour entries of the pod. The guest has another hardware address than its pod.
	forgetNeighbours(ep model.Endpoint) error
}

type kernelLink struct{ sysctls sysctl.Dir }

// Offsets in an Ethernet frame with an ARP packet (RFC 826).
const (
	etherTypeOffset = 12
	senderOffset    = 28
	targetOffset    = 38
	arpFrameSize    = 42
)

// arpFilter passes ARP and RARP.
var arpFilter = sockfilter.Equal(bpf.LoadAbsolute{Off: etherTypeOffset, Size: 2}, unix.ETH_P_RARP, unix.ETH_P_ARP)

// isAnnouncement reports whether a frame that passed arpFilter is QEMU's RARP, or a gratuitous ARP for one of addrs.
func isAnnouncement(frame []byte, addrs []netip.Addr) bool {
	if len(frame) < arpFrameSize {
		return false
	}
	if binary.BigEndian.Uint16(frame[etherTypeOffset:]) == unix.ETH_P_RARP {
		return true
	}
	sender := netip.AddrFrom4([4]byte(frame[senderOffset:]))
	target := netip.AddrFrom4([4]byte(frame[targetOffset:]))
	return sender == target && slices.Contains(addrs, sender)
}

func (kernelLink) listen(ctx context.Context, ep model.Endpoint, announced func()) error {
	socket, err := openARPSocket(ep.HostInterface)
	if err != nil {
		return fmt.Errorf("link %s: %w", ep.HostInterface, err)
	}
	defer socket.Close()
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	defer stop()
	frame := make([]byte, arpFrameSize)
	for {
		n, err := socket.Read(frame)
		if err != nil {
			return err
		}
		if isAnnouncement(frame[:n], ep.Addresses) {
			announced()
		}
	}
}

func openARPSocket(name string) (*os.File, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, err
	}
	// With protocol 0 the socket receives nothing before it is bound, so no frame of another link is queued.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	allProtocols := binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})
	err = errors.Join(
		sockfilter.Attach(fd, arpFilter...),
		unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: allProtocols, Ifindex: link.Attrs().Index}),
	)
	if err != nil {
		unix.Close(fd)
		return nil, err
	}
	return os.NewFile(uintptr(fd), name), nil
}

func (l kernelLink) ignoreGratuitousARP(ep model.Endpoint) error {
	return l.sysctls.Set("net/ipv4/conf/"+ep.HostInterface+"/drop_gratuitous_arp", "1")
}

func (kernelLink) forgetNeighbours(ep model.Endpoint) error {
	link, err := netlink.LinkByName(ep.HostInterface)
	if err != nil {
		return fmt.Errorf("link %s: %w", ep.HostInterface, err)
	}
	for _, addr := range ep.Addresses {
		if err := rtnl.RemoveNeighbour(link.Attrs().Index, addr); err != nil {
			return fmt.Errorf("neighbour %s: %w", addr, err)
		}
	}
	return nil
}
