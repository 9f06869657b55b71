// Package host connects the link probes with the kernel: sockets, rules, next hops and counters. It works in the
// network namespace of the calling thread.
//
// Probes leave through a packet socket, because no other socket can select a next hop that the routes do not use. They
// arrive through NFLOG, before conntrack. So they meet no policy, firewall, routing rule or rp_filter of the host.
package host

import (
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/felix/features/linkprobe/exchange"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/numbers"
)

const (
	logGroup = numbers.LinkProbeGroup
	// socketBuffer holds the packets of several ticks, in bytes. The kernel allocates only the used part.
	socketBuffer = 1 << 20
	logBatch     = 16 << 10
	// MaxMTU is the size of the largest probe, in bytes.
	MaxMTU = 9216
)

// The messages and attributes of include/uapi/linux/netfilter/nfnetlink_log.h.
const (
	logPacket = unix.NFNL_SUBSYS_ULOG << 8

	configBuffer  = 3
	configTimeout = 4

	attrTimestamp = 3
	attrLink      = 4
	attrMAC       = 8
	attrPayload   = 9
)

// Rules returns the chains that pass probes, and the ICMP errors of traces, to the agent instead of the host.
func Rules(cookie []byte) []owned.Object {
	take := fmt.Sprintf("log group %d drop", logGroup)
	// quoted matches the protocol and the destination port of the packet inside an ICMP error.
	quoted := func(header, protocol int) string {
		return fmt.Sprintf("@th,%d,8 %#x @th,%d,16 %#x", 8*(icmpHeader+protocol), unix.IPPROTO_UDP, 8*(icmpHeader+header+2), numbers.LinkProbePort)
	}
	return []owned.Object{
		owned.Chain("expired", "", `iifname "`+model.WorkloadPrefix+`*" return`, "fib daddr type local limit rate 100/second burst 20 packets "+take),
		owned.Chain("prerouting", "filter hook prerouting priority -350",
			fmt.Sprintf("meta l4proto 17 th dport %d @th,64,32 %#x fib daddr type local %s", numbers.LinkProbePort, cookie, take),
			"icmp type 11 "+quoted(ipv4Header, 9)+" goto expired",
			"icmpv6 type 3 "+quoted(ipv6Header, 6)+" goto expired",
		),
	}
}

// Host has the sockets. None is in the runtime's poller, so a packet does not wake the agent. It is not safe for
// concurrent use.
type Host struct {
	sender int
	log    *nlmsg.Socket
	// timestamps is set if sender has SO_TIMESTAMP.
	timestamps bool
	buf        []byte
}

// Open opens the sockets.
func Open() (_ *Host, err error) {
	h := new(Host)
	// With protocol 0 the socket receives nothing.
	h.sender, err = unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open a packet socket: %w", err)
	}
	_ = unix.SetsockoptInt(h.sender, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, socketBuffer) // Send reports a full buffer
	if err := h.bindLog(); err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

func (h *Host) bindLog() (err error) {
	h.log, err = nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_NETFILTER, Nonblock: true, Send: logBatch, Receive: socketBuffer, Read: 4 * logBatch})
	if err != nil {
		return err
	}
	return h.log.BindLog(logGroup, ipv6Header+udpHeader+exchange.MaxDatagram, func(e *nlmsg.Encoder) {
		e.Big32(configBuffer, logBatch-1024) // leaves room for the kernel's overhead within a power of two
		e.Big32(configTimeout, 10)           // hundredths of a second
	})
}

// Close closes the sockets.
func (h *Host) Close() {
	unix.Close(h.sender)
	h.log.Close()
}

// Send sends all packets that the kernel accepts. It returns an error if the kernel has dropped one.
func (h *Host) Send(packets []exchange.Packet) (err error) {
	for i := range packets {
		exit := packets[i].Exit
		protocol := []byte{0x08, 0x00}
		if exit.Dst.Is6() {
			protocol = []byte{0x86, 0xdd}
		}
		to := unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16(protocol), Ifindex: exit.Link.Index, Halen: 6}
		copy(to.Addr[:], exit.MAC[:])
		h.buf = appendPacket(h.buf[:0], &packets[i])
		if unix.Sendto(h.sender, h.buf, 0, &to) != nil {
			err = fmt.Errorf("%s drops outgoing packets", exit.Link.Name)
		}
	}
	return err
}

// Receiver consumes packets.
type Receiver interface {
	Receive(exchange.Arrival, time.Time)
	Expired(exchange.Expiry)
}

// Receive passes all waiting packets to r. It returns an error if the socket has dropped any.
func (h *Host) Receive(r Receiver, now time.Time) (err error) {
	errFull := errors.New("the agent's socket is full")
	for range 1024 { // ends a flood
		failed := h.log.Receive(func(m nlmsg.Message) error {
			if m.Type == logPacket && len(m.Body) > 4 {
				h.deliver(m.Body[4:], r, now)
			}
			return nil
		})
		if errors.Is(failed, unix.EAGAIN) {
			return err
		}
		if failed != nil {
			err = errFull
		}
	}
	return errFull
}

// requestTimestamps makes the kernel record the arrival time of all packets, until the socket is closed. Older kernels
// log a packet without a time otherwise.
func (h *Host) requestTimestamps() {
	if !h.timestamps {
		h.timestamps = unix.SetsockoptInt(h.sender, unix.SOL_SOCKET, unix.SO_TIMESTAMP, 1) == nil
	}
}

func (h *Host) deliver(attributes []byte, r Receiver, now time.Time) {
	var a exchange.Arrival
	var packet []byte
	for typ, value := range nlmsg.Attributes(attributes) {
		switch {
		case typ == attrTimestamp && len(value) == 16:
			wall := time.Unix(int64(be.Uint64(value)), 1000*int64(be.Uint64(value[8:])))
			a.Time = now.Add(wall.Sub(now)) // keeps the monotonic clock
		case typ == attrLink:
			a.Link = int(nlmsg.Big(value))
		case typ == attrMAC && len(value) >= 10:
			a.MAC = [6]byte(value[4:])
		case typ == attrPayload:
			packet = value
		}
	}
	if a.Time.IsZero() {
		h.requestTimestamps()
	}
	ip, ok := parseIP(packet)
	switch {
	case !ok:
	case ip.protocol == unix.IPPROTO_UDP:
		a.V6 = ip.src.Is6()
		a.TTL = ip.ttl
		a.Payload = ip.payload[udpHeader:]
		r.Receive(a, now)
	default:
		if quoted, ok := parseIP(ip.payload[icmpHeader:]); ok {
			r.Expired(exchange.Expiry{Router: ip.src, Dst: quoted.dst, Port: be.Uint16(quoted.payload), Size: quoted.size})
		}
	}
}
