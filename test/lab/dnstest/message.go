package dnstest

import (
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"

	"golang.org/x/net/dns/dnsmessage"
)

func absolute(name string) dnsmessage.Name {
	return dnsmessage.MustNewName(strings.TrimSuffix(name, ".") + ".")
}

func header(name string, kind dnsmessage.Type, ttl uint32) dnsmessage.ResourceHeader {
	return dnsmessage.ResourceHeader{Name: absolute(name), Type: kind, Class: dnsmessage.ClassINET, TTL: ttl}
}

// Record returns an A or AAAA record.
func Record(name string, ttl uint32, addr netip.Addr) dnsmessage.Resource {
	if addr.Is4() {
		return dnsmessage.Resource{Header: header(name, dnsmessage.TypeA, ttl), Body: &dnsmessage.AResource{A: addr.As4()}}
	}
	return dnsmessage.Resource{Header: header(name, dnsmessage.TypeAAAA, ttl), Body: &dnsmessage.AAAAResource{AAAA: addr.As16()}}
}

// CNAME returns a CNAME record.
func CNAME(name string, ttl uint32, target string) dnsmessage.Resource {
	return dnsmessage.Resource{Header: header(name, dnsmessage.TypeCNAME, ttl), Body: &dnsmessage.CNAMEResource{CNAME: absolute(target)}}
}

// Query returns an A or AAAA query with a random ID.
func Query(name string, v6 bool) dnsmessage.Message {
	question := dnsmessage.Question{Name: absolute(name), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET}
	if v6 {
		question.Type = dnsmessage.TypeAAAA
	}
	return dnsmessage.Message{Header: dnsmessage.Header{ID: uint16(rand.Uint32()), RecursionDesired: true}, Questions: []dnsmessage.Question{question}}
}

// Reply returns the answer to a query.
func Reply(query dnsmessage.Message, records ...dnsmessage.Resource) dnsmessage.Message {
	return dnsmessage.Message{
		Header:    dnsmessage.Header{ID: query.ID, Response: true, RecursionDesired: query.RecursionDesired, RecursionAvailable: true},
		Questions: query.Questions, Answers: records,
	}
}

// Addresses returns the addresses in the answer section.
func Addresses(m dnsmessage.Message) (addrs []netip.Addr) {
	for _, r := range m.Answers {
		switch body := r.Body.(type) {
		case *dnsmessage.AResource:
			addrs = append(addrs, netip.AddrFrom4(body.A))
		case *dnsmessage.AAAAResource:
			addrs = append(addrs, netip.AddrFrom16(body.AAAA))
		}
	}
	return addrs
}

// Write sends a message on a UDP or TCP connection.
func Write(conn net.Conn, m dnsmessage.Message) error {
	b, err := m.Pack()
	if err != nil {
		return err
	}
	if _, ok := conn.(*net.TCPConn); ok {
		b = append(binary.BigEndian.AppendUint16(nil, uint16(len(b))), b...)
	}
	_, err = conn.Write(b)
	return err
}

// Read receives a message from a UDP or TCP connection.
func Read(conn net.Conn) (m dnsmessage.Message, err error) {
	var b [1 << 16]byte
	var n int
	if udp, ok := conn.(*net.UDPConn); ok {
		if n, err = udp.Read(b[:]); err == nil {
			err = m.Unpack(append([]byte(nil), b[:n]...))
		}
		return m, err
	}
	var length uint16
	if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
		return m, err
	}
	body := make([]byte, length)
	if _, err := io.ReadFull(conn, body); err != nil {
		return m, err
	}
	err = m.Unpack(body)
	return m, err
}
