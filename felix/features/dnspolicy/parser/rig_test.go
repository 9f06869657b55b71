package parser

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sys/unix"
)

var (
	socket4 = socket{7, netip.MustParseAddrPort("10.0.0.2:40000"), netip.MustParseAddrPort("10.96.0.10:53")}
	socket6 = socket{7, netip.MustParseAddrPort("[fd00::2]:40000"), netip.MustParseAddrPort("[fd00::a]:53")}

	plainQuery  = pack(queryFor("a.test"))
	plainAnswer = pack(answerFor("a.test", rr("a.test", 60, "192.0.2.1")))
)

const plainResult = "a.test: 192.0.2.1/60"

// socket builds the packets of a client's socket.
type socket struct {
	link           uint32
	client, server netip.AddrPort
}

func (s socket) port(port int) socket {
	s.client = netip.AddrPortFrom(s.client.Addr(), uint16(port))
	return s
}

func (s socket) ip(query bool, protocol byte, afterPorts []byte) Packet {
	src, dst := s.server, s.client
	if query {
		src, dst = dst, src
	}
	header := []byte{0x60, 0, 0, 0, 0, 0, protocol, 64}
	be.PutUint16(header[4:], uint16(4+len(afterPorts)))
	if src.Addr().Is4() {
		header = []byte{0x45, 0, 0, 0, 0, 0, 0x40, 0, 64, protocol, 0, 0}
		be.PutUint16(header[2:], uint16(24+len(afterPorts)))
	}
	ports := be.AppendUint16(be.AppendUint16(nil, src.Port()), dst.Port())
	return Packet{query, s.link, slices.Concat(header, src.Addr().AsSlice(), dst.Addr().AsSlice(), ports, afterPorts)}
}

func (s socket) udp(query bool, b []byte) Packet {
	return s.ip(query, unix.IPPROTO_UDP, append(be.AppendUint32(nil, uint32(8+len(b))<<16), b...))
}

func (s socket) tcp(query bool, flags byte, seq, ack uint32, b []byte) Packet {
	rest := []byte{6 << 4, flags, 0, 0, 0, 0, 0, 0, 1, 1, 1, 1} // with options
	return s.ip(query, unix.IPPROTO_TCP, slices.Concat(be.AppendUint32(be.AppendUint32(nil, seq), ack), rest, b))
}

func (s socket) exchange() []Packet {
	return []Packet{s.udp(true, plainQuery), s.udp(false, plainAnswer)}
}

// rr returns an address record, or a CNAME record if value is no address.
func rr(name string, ttl uint32, value string) dnsmessage.Resource {
	r := dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: dnsmessage.MustNewName(name + "."), Class: dnsmessage.ClassINET, TTL: ttl}}
	switch addr, err := netip.ParseAddr(value); {
	case err != nil:
		r.Body = &dnsmessage.CNAMEResource{CNAME: dnsmessage.MustNewName(value + ".")}
	case addr.Is4():
		r.Body = &dnsmessage.AResource{A: addr.As4()}
	default:
		r.Body = &dnsmessage.AAAAResource{AAAA: addr.As16()}
	}
	return r
}

func queryFor(name string) dnsmessage.Message {
	q := dnsmessage.Question{Name: dnsmessage.MustNewName(name + "."), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}
	return dnsmessage.Message{Header: dnsmessage.Header{ID: 99}, Questions: []dnsmessage.Question{q}}
}

func answerFor(name string, records ...dnsmessage.Resource) dnsmessage.Message {
	m := queryFor(name)
	m.Response, m.Answers = true, records
	return m
}

// largeAnswer answers plainQuery with n addresses.
func largeAnswer(n int) []byte {
	m := answerFor("a.test")
	for i := range n {
		m.Answers = append(m.Answers, rr("a.test", 60, fmt.Sprintf("198.18.%d.%d", i/256, i%256)))
	}
	return pack(m)
}

func pack(m dnsmessage.Message) []byte {
	b, err := m.Pack()
	if err != nil {
		panic(err)
	}
	return b
}

func (t *tracker) run(packets ...Packet) (result Result) {
	if t.now.IsZero() {
		t.advance(time.Unix(1e9, 0))
	}
	for i, p := range packets {
		p.Data = slices.Clone(p.Data)
		t.packet(i, p, &result)
		clear(p.Data) // the child reuses its buffer
	}
	return result
}

func expect(t *testing.T, result Result, want ...string) {
	t.Helper()
	var got []string
	for _, a := range result.Answers {
		line := string(a.Chain) + ":"
		for _, r := range a.Records {
			line += fmt.Sprintf(" %s/%d", r.Addr, r.TTL)
		}
		got = append(got, line)
	}
	for _, r := range result.Rejected {
		got = append(got, string(r.Reason))
	}
	if strings.Join(got, "; ") != strings.Join(want, "; ") {
		t.Errorf("got %q, want %q", got, want)
	}
}
