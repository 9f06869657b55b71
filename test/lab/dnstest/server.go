package dnstest

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
)

// Server is a programmable DNS server for UDP and TCP. It follows its own CNAME records and truncates long UDP answers.
// A name without records resolves with TTL 0 if its first label is that of a result of Name.
type Server struct {
	sockets []io.Closer

	mu       sync.Mutex
	records  map[string][]dnsmessage.Resource
	handlers map[string]Handler
}

// Handler returns the messages that the server sends for a query, in order.
type Handler func(query dnsmessage.Message) []dnsmessage.Message

// Serve starts a Server at addresses of a namespace.
func Serve(in Space, at ...netip.AddrPort) (*Server, error) {
	s := &Server{records: map[string][]dnsmessage.Resource{}, handlers: map[string]Handler{}}
	for _, addr := range at {
		if err := in.Do(func() error { return s.listen(addr) }); err != nil {
			return nil, errors.Join(err, s.Close())
		}
	}
	return s, nil
}

// Close closes the listening sockets.
func (s *Server) Close() (err error) {
	for _, socket := range s.sockets {
		err = errors.Join(err, socket.Close())
	}
	return err
}

func key(name dnsmessage.Name) string { return strings.ToLower(name.String()) }

// Set replaces the records of a name with addresses of either family.
func (s *Server) Set(name string, ttl uint32, addrs ...netip.Addr) {
	var records []dnsmessage.Resource
	for _, addr := range addrs {
		records = append(records, Record(name, ttl, addr))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records[key(absolute(name))] = records
}

// Alias replaces the records of a name with a CNAME record. Aliases must not form a loop.
func (s *Server) Alias(name string, ttl uint32, target string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records[key(absolute(name))] = []dnsmessage.Resource{CNAME(name, ttl, target)}
}

// Handle passes the queries for a name to h.
func (s *Server) Handle(name string, h Handler) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handlers[key(absolute(name))] = h
}

func (s *Server) answer(query dnsmessage.Message) []dnsmessage.Message {
	if len(query.Questions) != 1 {
		return nil
	}
	name, reply := key(query.Questions[0].Name), Reply(query)
	s.mu.Lock()
	handler := s.handlers[name]
	reply.Answers, reply.RCode = s.lookup(name, query.Questions[0].Type)
	s.mu.Unlock()
	if handler != nil {
		return handler(query)
	}
	return []dnsmessage.Message{reply}
}

func (s *Server) lookup(name string, kind dnsmessage.Type) (found []dnsmessage.Resource, _ dnsmessage.RCode) {
	records, ok := s.records[name]
	if !ok {
		addr, ok := addressOf(name)
		if !ok {
			return nil, dnsmessage.RCodeNameError
		}
		records = append(records, Record(name, 0, addr))
	}
	for _, r := range records {
		if alias, ok := r.Body.(*dnsmessage.CNAMEResource); ok {
			rest, code := s.lookup(key(alias.CNAME), kind)
			return append([]dnsmessage.Resource{r}, rest...), code
		}
		if r.Header.Type == kind {
			found = append(found, r)
		}
	}
	return found, dnsmessage.RCodeSuccess
}

func (s *Server) listen(at netip.AddrPort) error {
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return err
	}
	s.sockets = append(s.sockets, udp)
	tcp, err := net.Listen("tcp", at.String())
	if err != nil {
		return err
	}
	s.sockets = append(s.sockets, tcp)
	go s.serveUDP(udp)
	go accept(tcp, s.serveTCP)
	return nil
}

func (s *Server) serveTCP(conn net.Conn) {
	for {
		query, err := Read(conn)
		if err != nil {
			return
		}
		for _, m := range s.answer(query) {
			if Write(conn, m) != nil {
				return
			}
		}
	}
}

func (s *Server) serveUDP(conn *net.UDPConn) {
	for b := make([]byte, 1<<16); ; {
		n, client, err := conn.ReadFromUDPAddrPort(b)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if query.Unpack(b[:n]) != nil {
			continue
		}
		for _, m := range s.answer(query) {
			packed, err := m.Pack()
			if len(packed) > udpSize(query) {
				m.Truncated, m.Answers = true, nil
				packed, err = m.Pack()
			}
			if err == nil {
				_, _ = conn.WriteToUDPAddrPort(packed, client) // the client reports a lost answer
			}
		}
	}
}

// udpSize returns the size of the longest UDP answer that the client accepts (RFC 6891, section 6.2.3).
func udpSize(query dnsmessage.Message) int {
	for _, r := range query.Additionals {
		if r.Header.Type == dnsmessage.TypeOPT {
			return max(512, int(r.Header.Class))
		}
	}
	return 512
}
