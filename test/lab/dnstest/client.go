package dnstest

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// Client is a stub resolver that never repeats a query, so a lost packet is an error. It may be used concurrently.
type Client struct {
	In     Space          // required
	Server netip.AddrPort // required for queries
	// TCP sends queries over TCP. Otherwise TCP is used only after a truncated answer.
	TCP bool
	// UDPSize is the payload size of EDNS. The default is no EDNS, which allows 512 bytes.
	UDPSize int
	// Timeout limits each query and each handshake. The default is 20 s, multiplied by sandbox.Slow.
	Timeout time.Duration
}

func (c Client) timeout() time.Duration { return cmp.Or(c.Timeout, sandbox.Slow(20*time.Second)) }

func (c Client) dial(network string, to netip.AddrPort) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: c.timeout(), KeepAlive: -1}
	err = c.In.Do(func() (err error) { conn, err = dialer.Dial(network, to.String()); return err })
	return conn, err
}

// Dial opens a connection to the server, for Exchange.
func (c Client) Dial() (net.Conn, error) {
	if c.TCP {
		return c.dial("tcp", c.Server)
	}
	return c.dial("udp", c.Server)
}

// Exchange sends a query on conn and returns the first message with its ID.
func (c Client) Exchange(conn net.Conn, name string, v6 bool) (answer dnsmessage.Message, err error) {
	query := Query(name, v6)
	if c.UDPSize > 0 {
		opt := header(".", dnsmessage.TypeOPT, 0)
		opt.Class = dnsmessage.Class(c.UDPSize)
		query.Additionals = []dnsmessage.Resource{{Header: opt, Body: &dnsmessage.OPTResource{}}}
	}
	err = errors.Join(conn.SetDeadline(time.Now().Add(c.timeout())), Write(conn, query))
	for err == nil {
		if answer, err = Read(conn); err == nil && answer.ID == query.ID {
			return answer, nil
		}
	}
	return answer, fmt.Errorf("query for %s: %w", name, err)
}

// Resolve returns the addresses of one family, using a new socket. An answer without addresses is an error.
func (c Client) Resolve(name string, v6 bool) ([]netip.Addr, error) {
	conn, err := c.Dial()
	if err != nil {
		return nil, fmt.Errorf("query for %s: %w", name, err)
	}
	defer conn.Close()
	answer, err := c.Exchange(conn, name, v6)
	if err != nil {
		return nil, err
	}
	if answer.Truncated && !c.TCP {
		c.TCP = true
		return c.Resolve(name, v6)
	}
	addrs := Addresses(answer)
	if len(addrs) == 0 {
		return nil, fmt.Errorf("query for %s: no address (%s)", name, answer.RCode)
	}
	return addrs, nil
}

// Connect opens a TCP connection and returns the number of retransmitted SYNs. Closing the connection resets it.
func (c Client) Connect(to netip.AddrPort) (_ net.Conn, repeatedSYNs int, _ error) {
	conn, err := c.dial("tcp", to)
	if err != nil {
		return nil, 0, err
	}
	tcp := conn.(*net.TCPConn)
	info, err := tcpInfo(tcp)
	if err = errors.Join(err, tcp.SetLinger(0)); err != nil {
		conn.Close()
		return nil, 0, err
	}
	return conn, int(info.Total_retrans), nil
}

func tcpInfo(conn *net.TCPConn) (info *unix.TCPInfo, err error) {
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	closed := raw.Control(func(fd uintptr) { info, err = unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO) })
	return info, errors.Join(closed, err)
}

// Visit resolves a name, connects at once to the last address of the answer, and closes the connection.
func (c Client) Visit(name string, v6 bool, port uint16) (repeatedSYNs int, err error) {
	// The namespace is entered only once, so that nothing delays the SYN.
	inside := c
	inside.In = SpaceFunc(func(f func() error) error { return f() })
	err = c.In.Do(func() error {
		addrs, err := inside.Resolve(name, v6)
		if err != nil {
			return err
		}
		var conn net.Conn
		if conn, repeatedSYNs, err = inside.Connect(netip.AddrPortFrom(addrs[len(addrs)-1], port)); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return conn.Close()
	})
	return repeatedSYNs, err
}
