// Package nft writes and reads nftables over netlink, without the nft binary. That binary parses all sets of the host
// before any command, and can crash on sets that a newer version made.
//
// Run compiles the subset of nft(8)'s language that Causeway writes. The text stays the source of truth: rule digests
// are computed from it, and tests pass the same text to nft. Objects carry only user data that every nft version can
// parse: comments and byte orders, and no "typeof" expressions.
//
// All functions work in the network namespace of the calling thread. Messages and attributes are those of
// include/uapi/linux/netfilter/nf_tables.h.
package nft

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"maps"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/kernel/nlmsg"
)

// Family is the address family of a table.
type Family uint8

// The families that see routed IP packets, and the wildcard for queries.
const (
	AnyFamily Family = unix.NFPROTO_UNSPEC
	INet      Family = unix.NFPROTO_INET
	IP        Family = unix.NFPROTO_IPV4
	IP6       Family = unix.NFPROTO_IPV6
)

// ARP is the family of tables that filter ARP. Only Table's methods support it.
const ARP Family = unix.NFPROTO_ARP

var families = map[string]Family{"inet": INet, "ip": IP, "ip6": IP6, "arp": ARP}

// String returns the name in nft(8), or "" for other families.
func (f Family) String() string {
	for name, family := range families {
		if family == f {
			return name
		}
	}
	return ""
}

// Table identifies a table.
type Table struct {
	Family Family
	Name   string
}

func (t Table) String() string { return "table " + t.Family.String() + " " + t.Name }

// Attrs are netlink attributes by type. Of repeated types the last one is kept.
type Attrs map[uint16][]byte

// Parse splits attributes.
func Parse(b []byte) Attrs { return maps.Collect(nlmsg.Attributes(b)) }

// Text returns a string attribute.
func (a Attrs) Text(typ uint16) string { return strings.TrimRight(string(a[typ]), "\x00") }

// U32 returns a 32-bit attribute, or 0.
func (a Attrs) U32(typ uint16) uint32 {
	if len(a[typ]) != 4 {
		return 0
	}
	return binary.BigEndian.Uint32(a[typ])
}

// U64 returns a 64-bit attribute, or 0.
func (a Attrs) U64(typ uint16) uint64 {
	if len(a[typ]) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64(a[typ])
}

// Conn is a netlink socket for one goroutine. Use one for many queries: closing it can take 10 ms, because the kernel
// first frees the objects that transactions deleted.
type Conn struct{ sock *nlmsg.Socket }

// Writer is a Conn that stays open, and that also runs transactions.
type Writer struct{ *Conn }

// Open opens a Writer.
func Open() (*Writer, error) {
	// The kernel queues its replies during the system calls, so an empty queue means that all replies were read.
	sock, err := nlmsg.Open(nlmsg.Config{Protocol: unix.NETLINK_NETFILTER, Nonblock: true, Send: 1 << 16, Receive: 1 << 20, Read: 1 << 16})
	if err != nil {
		return nil, err
	}
	return &Writer{&Conn{sock}}, nil
}

// Close closes the socket.
func (w *Writer) Close() { w.sock.Close() }

// Port returns the netlink port that the notifications of the Writer's transactions carry.
func (w *Writer) Port() uint32 { return w.sock.Port }

// With opens a Conn for the duration of f.
func With(f func(*Conn) error) error {
	w, err := Open()
	if err != nil {
		return err
	}
	defer w.Close()
	return f(w.Conn)
}

// Unsupported reports whether a query failed because the kernel has no nf_tables.
func Unsupported(err error) bool {
	return errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.EPROTONOSUPPORT)
}

// HeaderLen is the size of struct nfgenmsg.
const HeaderLen = 4

// begin starts a message of nf_tables.
func begin(e *nlmsg.Encoder, family Family, msg, flags uint16, seq uint32) (at int) {
	at = e.Begin(unix.NFNL_SUBSYS_NFTABLES<<8|msg, flags, seq)
	e.Buf = append(e.Buf, byte(family), unix.NFNETLINK_V0, 0, 0)
	return at
}

// nest appends a nested attribute with the contents that f appends.
func nest(e *nlmsg.Encoder, typ uint16, f func()) {
	at := e.BeginAttr(typ | nlmsg.Nested)
	f()
	e.EndAttr(at)
}

// exchange sends a request and calls each for every reply.
func (c *Conn) exchange(request []byte, each func(nlmsg.Message)) error {
	if err := c.sock.Send(request); err != nil {
		return err
	}
	var overrun error
	for {
		switch err := c.sock.Receive(func(m nlmsg.Message) error { each(m); return nil }); {
		case errors.Is(err, unix.EAGAIN):
			return overrun
		case errors.Is(err, unix.ENOBUFS) && overrun == nil: // the first replies are still queued
			overrun = err
		case err != nil:
			return err
		}
	}
}

// Object is one reply to a query.
type Object struct {
	Family Family
	Attrs
}

// Query sends a get request with string attributes, and returns the replies. flags is 0 or unix.NLM_F_DUMP.
func (c *Conn) Query(family Family, msg, flags uint16, filter map[uint16]string) ([]Object, error) {
	attrs := func(e *nlmsg.Encoder) {
		for typ, s := range filter {
			e.Text(typ, s)
		}
	}
	return nlmsg.RetryDump(func() ([]Object, error) { return c.query(family, msg, flags, attrs) })
}

// query sends one get request. It returns nl.ErrDumpInterrupted only with all replies, and only if nothing else has failed.
func (c *Conn) query(family Family, msg, flags uint16, attrs func(*nlmsg.Encoder)) (out []Object, failed error) {
	var e nlmsg.Encoder
	at := begin(&e, family, msg, flags, 0)
	attrs(&e)
	e.End(at)
	err := c.exchange(e.Buf, func(m nlmsg.Message) {
		if m.Flags&unix.NLM_F_DUMP_INTR != 0 {
			failed = nl.ErrDumpInterrupted
		}
		switch {
		case m.Type == unix.NLMSG_ERROR || m.Type == unix.NLMSG_DONE:
			if m.Errno() != 0 {
				failed = m.Errno()
			}
		case len(m.Body) >= HeaderLen:
			out = append(out, Object{Family(m.Body[0]), Parse(bytes.Clone(m.Body[HeaderLen:]))})
		}
	})
	return out, cmp.Or(err, failed)
}
