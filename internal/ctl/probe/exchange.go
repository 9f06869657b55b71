package probe

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"
)

// response is the outcome of one UDP request.
type response struct {
	answered bool
	from     netip.Addr // the source of an ICMP error, if one was received
	expired  bool       // the error is "time exceeded"
}

// transmissions is how often a UDP request is sent within its timeout.
const transmissions = 3

func newRequest(size int) []byte {
	request := make([]byte, max(size, headerLen))
	copy(request, requestMagic)
	rand.Read(request[len(requestMagic):headerLen])
	return request
}

// headersLen returns the size of the IP and UDP headers, in bytes.
func headersLen(a netip.Addr) int {
	if a.Is4() {
		return 20 + 8
	}
	return 40 + 8
}

// exchangeUDP sends a request from a new source port, in an IP packet of size bytes that must not be fragmented. A
// size or ttl of 0 selects the smallest packet or the default TTL.
func exchangeUDP(ctx context.Context, to netip.AddrPort, size, ttl int, timeout time.Duration) response {
	d := net.Dialer{Control: func(_, _ string, c syscall.RawConn) error { return configure(c, to.Addr().Is6(), ttl) }}
	conn, err := d.DialUDP(ctx, "udp", netip.AddrPort{}, to)
	if err != nil {
		return response{}
	}
	defer conn.Close()
	request, reply := newRequest(size-headersLen(to.Addr())), make([]byte, headerLen)
	for range transmissions {
		n := 0
		if _, err = conn.Write(request); err == nil {
			_ = conn.SetReadDeadline(time.Now().Add(timeout / transmissions)) // fails only on a closed connection
			n, err = conn.Read(reply)
		}
		switch {
		case err == nil && bytes.Equal(reply[:n], replyTo(request)):
			return response{answered: true}
		case err != nil && !errors.Is(err, os.ErrDeadlineExceeded):
			return icmpError(conn)
		}
	}
	return response{}
}

func exchangeTCP(ctx context.Context, to netip.AddrPort) error {
	d := net.Dialer{Timeout: flowTimeout}
	conn, err := d.DialContext(ctx, "tcp", to.String())
	if err != nil {
		return withoutAddresses(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(flowTimeout)) // fails only on a closed connection
	request, reply := newRequest(0), make([]byte, headerLen)
	if _, err = conn.Write(request); err == nil {
		_, err = io.ReadFull(conn, reply)
	}
	if err == nil && !bytes.Equal(reply, replyTo(request)) {
		return errors.New("another server answered")
	}
	return withoutAddresses(err)
}

// withoutAddresses removes the addresses from a socket error, so that equal errors have equal texts.
func withoutAddresses(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

// interfaceMTU returns the MTU of the interface that has the source address for a destination.
func interfaceMTU(ctx context.Context, to netip.AddrPort) (int, error) {
	var d net.Dialer
	conn, err := d.DialUDP(ctx, "udp", netip.AddrPort{}, to)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	source := conn.LocalAddr().(*net.UDPAddr).IP
	links, err := net.Interfaces()
	if err != nil {
		return 0, err
	}
	for _, l := range links {
		addrs, err := l.Addrs()
		if err != nil {
			return 0, err
		}
		for _, a := range addrs {
			if n, ok := a.(*net.IPNet); ok && n.IP.Equal(source) {
				return min(l.MTU, maxPacket), nil
			}
		}
	}
	return 0, fmt.Errorf("no interface has the source address %s", source)
}
