package transfer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/sockfilter"
)

const (
	// A frame starts with struct virtio_net_hdr, which describes segmentation offload and a partial checksum.
	ethernetOffset = 10
	ipOffset       = ethernetOffset + 14

	// queueBytes is the size of the socket's buffers. The kernel drops the packets that exceed it.
	queueBytes = 4 << 20
)

// link is a packet socket on the host's end of the pod's link.
type link struct {
	file  *os.File
	raw   syscall.RawConn
	index int
}

// openLink returns a socket that receives nothing until capture.
func (x *transfer) openLink() (*link, error) {
	request, err := unix.NewIfreq(x.Endpoint.HostInterface)
	if err != nil {
		return nil, err
	}
	var fd int
	err = x.node.cfg.Enter(func() (err error) {
		fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("packet socket: %w", err)
	}
	// A user namespace may not force the sizes. The defaults only drop packets earlier.
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, queueBytes)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, queueBytes)
	l := &link{file: os.NewFile(uintptr(fd), x.Endpoint.HostInterface)}
	l.raw, err = l.file.SyscallConn()
	err = errors.Join(err, unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1), unix.IoctlIfreq(fd, unix.SIOCGIFINDEX, request))
	if err != nil {
		l.close()
		return nil, fmt.Errorf("link %s: %w", x.Endpoint.HostInterface, err)
	}
	l.index = int(request.Uint32())
	return l, nil
}

func (l *link) close() { l.file.Close() }

// write sends a frame to the pod, or drops it.
func (l *link) write(frame []byte) {
	to := &unix.SockaddrLinklayer{Ifindex: l.index, Protocol: binary.NativeEndian.Uint16(frame[ipOffset-2:])}
	_ = l.raw.Control(func(fd uintptr) { _ = unix.Sendto(int(fd), frame, 0, to) })
}

// capture starts to queue the frames of a packet type.
func (l *link) capture(packetType uint32) error {
	filter := sockfilter.Equal(bpf.LoadExtension{Num: bpf.ExtType}, packetType)
	var err error
	_ = l.raw.Control(func(fd uintptr) { // Read reports a closed socket
		err = errors.Join(
			sockfilter.Attach(int(fd), filter...),
			unix.Bind(int(fd), &unix.SockaddrLinklayer{Ifindex: l.index, Protocol: binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})}),
		)
	})
	return err
}

// read calls each for the captured frames, until ctx ends or each fails.
func (l *link) read(ctx context.Context, each func(frame []byte) error) (err error) {
	defer context.AfterFunc(ctx, func() { _ = l.file.SetReadDeadline(time.Now()) })()
	frame := make([]byte, maxMessage)
	for err == nil {
		var n int
		n, err = l.file.Read(frame)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, unix.EINVAL), errors.Is(err, unix.ENETDOWN): // virtio lacks the offload, or the link is gone
			err = nil
		case err == nil:
			err = each(frame[:n])
		}
	}
	return err
}

// destination returns a frame's destination address, or the zero Addr if it has no IP packet.
func destination(frame []byte) netip.Addr {
	if len(frame) < ipOffset {
		return netip.Addr{}
	}
	etherType := binary.BigEndian.Uint16(frame[ipOffset-2:])
	ip := frame[ipOffset:]
	switch {
	case etherType == unix.ETH_P_IP && len(ip) >= 20:
		return netip.AddrFrom4([4]byte(ip[16:]))
	case etherType == unix.ETH_P_IPV6 && len(ip) >= 40:
		return netip.AddrFrom16([16]byte(ip[24:]))
	}
	return netip.Addr{}
}
