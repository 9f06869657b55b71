package exchange

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"net/netip"
	"time"

	"github.com/causeway-net/causeway/felix/features/linkprobe/diagnose"
	"github.com/causeway-net/causeway/internal/status"
)

// A datagram has the cookie (4 bytes), the length of the message (2), the message, its HMAC-SHA256 (16), and padding.
// Receivers ignore unknown kinds, and further fields at the end of a message.
const (
	cookieSize = 4
	headerSize = cookieSize + 2
	macSize    = 16
	// MaxDatagram is the largest datagram without its padding, in bytes.
	MaxDatagram = 1100
)

type kind uint8

const (
	kindHello kind = iota + 1
	kindProbe
	kindReport
	kindSummary
)

// stamp is a time of one node's clock, in nanoseconds since 1970. It is never compared with another node's clock.
type stamp int64

type message struct {
	kind     kind
	from, to diagnose.NodeID
	time     stamp
	echo     stamp  // the newest time of the receiver that the sender has seen; it prevents a replay
	epoch    uint16 // changes when the sender may have dropped probes itself

	hello   hello
	probe   probe
	report  []diagnose.Flow // flows that the sender receives
	summary []label         // flows that the sender sends; it reveals the trains of a flow that delivers nothing
}

// hello is sent to each peer every second.
type hello struct {
	held          time.Duration // since the arrival of the echoed time
	mtu           int
	lost          int // of all probes to the sender
	investigating bool
	receipts      []receipt
	claims        []claim
	sequenced     bool              // unset by release 0.6.0, which has no sequence numbers
	routed        status.ProbeCount // all probes so far that followed the receiver's routes to the sender
}

// receipt confirms a flow to its sender.
type receipt struct {
	port         uint16
	routers      int
	silence      int // seconds since its last probe
	probes, lost int
}

// label describes a flow as its sender knows it.
type label struct {
	port   uint16
	from   diagnose.End
	hops   [diagnose.MaxHops]netip.Addr
	v6     bool
	routed bool // the sender's route to the receiver has this exit
	// sequence numbers the trains that must arrive, from 1. It is 0 in the probes of other trains.
	sequence int
}

// probe describes its whole train, so that the receiver can count the missing probes.
type probe struct {
	label
	index        int // in sizes
	random, full int // sizes in bytes
}

func sizes(random, full int) [diagnose.TrainLength]int {
	return [...]int{diagnose.SmallSize, random, full, full}
}

// codec writes fields to buf, or reads them from it, so that each format is stated once.
type codec struct {
	buf             []byte
	reading, failed bool
}

func number[T ~int | ~int64 | ~uint8 | ~uint16 | ~uint32 | ~uint64](c *codec, v *T) {
	if !c.reading {
		c.buf = binary.AppendUvarint(c.buf, uint64(*v))
		return
	}
	value, n := binary.Uvarint(c.buf)
	if n <= 0 || T(value) < 0 {
		c.failed = true
		return
	}
	*v = T(value)
	c.buf = c.buf[n:]
}

func list[T any](c *codec, items *[]T, code func(*codec, *T)) {
	n := uint8(len(*items))
	number(c, &n)
	if c.reading {
		*items = make([]T, n)
	}
	for i := range *items {
		code(c, &(*items)[i])
	}
}

// more reports whether further fields follow. The messages of release 0.6.0 end before them.
func (c *codec) more() bool { return !c.reading || len(c.buf) > 0 }

func (c *codec) flag(v *bool) {
	n := 0
	if *v {
		n = 1
	}
	number(c, &n)
	*v = n != 0
}

// bytes writes value and returns nil, or returns the value that it reads.
func (c *codec) bytes(value []byte) (read []byte) {
	n := len(value)
	number(c, &n)
	switch {
	case !c.reading:
		c.buf = append(c.buf, value...)
	case n > len(c.buf):
		c.failed = true
	default:
		read = c.buf[:n]
		c.buf = c.buf[n:]
	}
	return read
}

func (c *codec) addr(a *netip.Addr) {
	if read := c.bytes(a.AsSlice()); c.reading {
		*a, _ = netip.AddrFromSlice(read)
	}
}

func (c *codec) text(s *string) {
	if read := c.bytes([]byte(*s)); c.reading {
		*s = string(read)
	}
}

func (c *codec) message(m *message) {
	number(c, &m.kind)
	number(c, &m.from)
	number(c, &m.to)
	number(c, &m.time)
	number(c, &m.echo)
	number(c, &m.epoch)
	switch m.kind {
	case kindHello:
		c.hello(&m.hello)
	case kindProbe:
		c.probe(&m.probe)
	case kindReport:
		list(c, &m.report, (*codec).flow)
		for i := 0; i < len(m.report) && c.more(); i++ {
			c.flag(&m.report[i].Dead)
		}
	case kindSummary:
		list(c, &m.summary, (*codec).label)
	}
}

func (c *codec) hello(h *hello) {
	number(c, &h.held)
	number(c, &h.mtu)
	number(c, &h.lost)
	c.flag(&h.investigating)
	list(c, &h.receipts, (*codec).receipt)
	list(c, &h.claims, (*codec).claim)
	if c.more() {
		c.flag(&h.sequenced)
		number(c, &h.routed.Probes)
		number(c, &h.routed.Lost)
	}
}

func (c *codec) probe(p *probe) {
	number(c, &p.port)
	c.end(&p.from)
	c.hops(&p.hops)
	number(c, &p.index)
	number(c, &p.random)
	number(c, &p.full)
	c.flag(&p.routed)
	if c.more() {
		number(c, &p.sequence)
	}
}

func (c *codec) label(l *label) {
	number(c, &l.port)
	c.end(&l.from)
	c.hops(&l.hops)
	c.flag(&l.v6)
	c.flag(&l.routed)
	number(c, &l.sequence)
}

func (c *codec) receipt(r *receipt) {
	number(c, &r.port)
	number(c, &r.routers)
	number(c, &r.silence)
	number(c, &r.probes)
	number(c, &r.lost)
}

func (c *codec) claim(cl *claim) {
	number(c, &cl.node)
	number(c, &cl.since)
	number(c, &cl.age)
}

// end omits the node.
func (c *codec) end(e *diagnose.End) {
	c.text(&e.Link)
	c.flag(&e.Bond)
	c.addr(&e.Router)
}

func (c *codec) hops(hops *[diagnose.MaxHops]netip.Addr) {
	for i := range hops {
		c.addr(&hops[i])
	}
}

func (c *codec) flow(f *diagnose.Flow) {
	number(c, &f.From.Node)
	c.end(&f.From)
	c.end(&f.To)
	number(c, &f.Port)
	c.flag(&f.V6)
	c.hops(&f.Hops)
	number(c, &f.Seconds)
	for _, n := range []*int{&f.Routers, &f.Probes, &f.Lost, &f.RecentProbes, &f.RecentLost, &f.LostSmall, &f.LostFull, &f.MinLost} {
		number(c, n)
	}
}

func derive(key []byte, purpose string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte("causeway link probes: " + purpose))
	return h.Sum(nil)
}

// Cookie returns the first bytes of each datagram. Pods do not know them, so their packets cannot fill the agent's socket.
func Cookie(key []byte) []byte { return derive(key, "cookie")[:cookieSize] }

// sealer encodes and authenticates messages.
type sealer struct {
	cookie []byte
	mac    hash.Hash
	sum    [sha256.Size]byte
	codec  codec
}

func newSealer(key []byte) *sealer {
	return &sealer{cookie: Cookie(key), mac: hmac.New(sha256.New, derive(key, "mac"))}
}

func (s *sealer) sign(b []byte) []byte {
	s.mac.Reset()
	s.mac.Write(b)
	return s.mac.Sum(s.sum[:0])[:macSize]
}

// seal appends a datagram to buf.
func (s *sealer) seal(buf []byte, m *message) []byte {
	start := len(buf)
	s.codec = codec{buf: append(append(buf, s.cookie...), 0, 0)}
	s.codec.message(m)
	buf = s.codec.buf
	binary.BigEndian.PutUint16(buf[start+cookieSize:], uint16(len(buf)-start-headerSize))
	return append(buf, s.sign(buf[start:])...)
}

// open decodes a datagram. It parses nothing before it has checked the HMAC.
func (s *sealer) open(b []byte, m *message) bool {
	if len(b) < headerSize {
		return false
	}
	end := headerSize + int(binary.BigEndian.Uint16(b[cookieSize:]))
	if len(b) < end+macSize || !hmac.Equal(b[end:end+macSize], s.sign(b[:end])) {
		return false
	}
	s.codec = codec{buf: b[headerSize:end], reading: true}
	s.codec.message(m)
	return !s.codec.failed
}
