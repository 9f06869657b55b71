package server

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// sender is the socket that sends the packets of one session.
//
// It does not use package net, which lists the links over netlink to resolve an interface name or an IPv6 zone. That
// list waits for the kernel's RTNL lock. The deletion of links or namespaces can hold the lock for longer than the
// detection time, so a new process would lose the sessions that it resumes.
type sender struct {
	fd   int
	to   netip.Addr
	port uint16
	link int // index of the bound interface; 0 if unbound
}

// openSender opens the sending socket of a session. It uses the given source port if that is free, and otherwise a
// random one. A session must keep its source port (RFC 5881, section 4), also across processes.
func openSender(w control.Wanted, port uint16) (*sender, error) {
	family, local := unix.AF_INET, netip.IPv4Unspecified()
	if w.Peer.Is6() {
		family, local = unix.AF_INET6, netip.IPv6Unspecified()
	}
	if w.Local.IsValid() {
		local = w.Local
	}
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, os.NewSyscallError("socket", err)
	}
	out := &sender{fd: fd, to: w.Peer}
	err = out.setOptions()
	if err == nil && w.Link != "" {
		err = out.bindLink(w.Link)
	}
	if err == nil {
		err = out.bind(local, port)
	}
	if err != nil {
		out.close()
		return nil, err
	}
	return out, nil
}

func (o *sender) setOptions() error {
	if o.to.Is6() {
		return errors.Join(
			unix.SetsockoptInt(o.fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 1),
			unix.SetsockoptInt(o.fd, unix.IPPROTO_IPV6, unix.IPV6_UNICAST_HOPS, ttl),
			unix.SetsockoptInt(o.fd, unix.IPPROTO_IPV6, unix.IPV6_TCLASS, trafficClass))
	}
	return errors.Join(
		unix.SetsockoptInt(o.fd, unix.IPPROTO_IP, unix.IP_TTL, ttl),
		unix.SetsockoptInt(o.fd, unix.IPPROTO_IP, unix.IP_TOS, trafficClass))
}

// bindLink restricts a single-hop session to its interface. Link-local addresses then need no zone. SO_BINDTODEVICE
// needs no capability since Linux 5.7. Neither call takes the RTNL lock.
func (o *sender) bindLink(name string) error {
	request, err := unix.NewIfreq(name)
	if err == nil {
		err = unix.IoctlIfreq(o.fd, unix.SIOCGIFINDEX, request)
	}
	if err == nil {
		err = unix.BindToDevice(o.fd, name)
	}
	if errors.Is(err, unix.EPERM) {
		return fmt.Errorf("link %s: single-hop BFD needs Linux 5.7 or later: %w", name, err)
	}
	if err != nil {
		return fmt.Errorf("link %s: %w", name, err)
	}
	o.link = int(request.Uint32())
	return nil
}

// bind sets the source address and port. It tries port first, and then random ones.
func (o *sender) bind(local netip.Addr, port uint16) error {
	for try := range 50 {
		if port < firstSourcePort || try > 0 {
			port = uint16(firstSourcePort + rand.IntN(65536-firstSourcePort))
		}
		err := unix.Bind(o.fd, sockaddr(local, int(port)))
		if errors.Is(err, unix.EADDRINUSE) {
			continue
		}
		if err != nil {
			return fmt.Errorf("bind to %s: %w", local, err)
		}
		o.port = port
		return nil
	}
	return errors.New("no source port from 49152 to 65535 is free")
}

func (o *sender) send(b []byte, at listenPort) error {
	if err := unix.Sendto(o.fd, b, 0, sockaddr(o.to, at.port())); err != nil {
		return fmt.Errorf("send to %s: %w", o.to, err)
	}
	return nil
}

func (o *sender) close() { _ = unix.Close(o.fd) }

// sockaddr returns the socket address of a and port, without a's zone.
func sockaddr(a netip.Addr, port int) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4(), Port: port}
	}
	return &unix.SockaddrInet6{Addr: a.As16(), Port: port}
}
