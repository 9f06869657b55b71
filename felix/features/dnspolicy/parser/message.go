package parser

import (
	"errors"
	"math"
	"net/netip"
	"slices"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// question is the part of a query that its answer repeats.
type question struct {
	name  string
	id    uint16
	qtype dnsmessage.Type
}

// message is a DNS message that has been read up to its answer section.
type message struct {
	question
	header dnsmessage.Header
	parser dnsmessage.Parser
}

// open reads the header and the question. It reports whether the message is a standard query for addresses, or the
// response to one.
func (m *message) open(b []byte) (forAddresses bool, err error) {
	m.header, err = m.parser.Start(b)
	if err != nil || m.header.OpCode != 0 {
		return false, err
	}
	q, err := m.parser.Question()
	if err != nil {
		// An error may have no question, and dnsmessage refuses the dots that labels of DNS-SD may have.
		return false, m.parser.SkipAllQuestions()
	}
	if !errors.Is(m.parser.SkipQuestion(), dnsmessage.ErrSectionDone) {
		return false, errors.New("more than one question") // RFC 9619
	}
	m.question = question{name: canonical(&q.Name), id: m.header.ID, qtype: q.Type}
	return q.Class == dnsmessage.ClassINET && (m.wants(dnsmessage.TypeA) || m.wants(dnsmessage.TypeAAAA)), nil
}

func (q question) wants(t dnsmessage.Type) bool { return q.qtype == t || q.qtype == dnsmessage.TypeALL }

// isQuery reports whether the message is a query without answer records. A server might reflect such records.
func (m *message) isQuery() bool {
	return !m.header.Response && errors.Is(m.parser.SkipAnswer(), dnsmessage.ErrSectionDone)
}

// canonical returns the name without the final dot. Only ASCII letters are folded (RFC 4343).
func canonical(n *dnsmessage.Name) string {
	b := n.Data[:n.Length-1]
	for i, c := range b {
		if 'A' <= c && c <= 'Z' {
			b[i] += 'a' - 'A'
		}
	}
	return string(b)
}

// owner holds the records of one name in the answer section.
type owner struct {
	records  []Record
	alias    bool // it has a CNAME record
	target   string
	aliasTTL uint32
}

// section is the answer section of a message.
type section struct {
	owners  map[string]owner
	records []Record // of all owners
}

// link is a name of a chain, with the lowest TTL of the CNAME records that lead to it.
type link struct {
	name string
	ttl  uint32
}

// answer returns the chain and its addresses. The Answer is zero if no rule could use it.
func (m *message) answer() (Answer, error) {
	if m.header.RCode != dnsmessage.RCodeSuccess {
		return Answer{}, nil
	}
	s := section{owners: map[string]owner{}}
	var err error
	for err == nil {
		err = m.readRecord(&s)
	}
	// Some clients use the complete records of a truncated answer.
	if !errors.Is(err, dnsmessage.ErrSectionDone) && !m.header.Truncated {
		return Answer{}, err
	}
	links, records := s.follow(m.name)
	links = slices.DeleteFunc(links, func(l link) bool { return !domain.Valid(l.name) })
	if len(links) == 0 || len(links) == 1 && len(records) == 0 {
		return Answer{}, nil
	}
	links = shorten(links)
	out := Answer{Records: records}
	names := make([]string, len(links))
	for i, l := range links {
		names[i] = l.name
		if i > 0 {
			out.AliasTTLs = append(out.AliasTTLs, l.ttl)
		}
	}
	out.Chain = domain.Join(names...)
	return out, nil
}

// follow returns the CNAME chain of a name, and the addresses at its end.
func (s *section) follow(name string) ([]link, []Record) {
	links := append(make([]link, 0, 8), link{name, math.MaxInt32})
	last := s.owners[name]
	if !last.alias && len(last.records) == 0 {
		// CoreDNS's rewrite answers with the records of another name, and musl and Go use them. They count only for
		// the queried name, whose owner can choose its addresses anyway.
		return links, s.records
	}
	for last.alias {
		previous := links[len(links)-1]
		delete(s.owners, previous.name) // a loop ends at a name without records
		links = append(links, link{last.target, min(previous.ttl, last.aliasTTL)})
		last = s.owners[last.target]
	}
	for i := range last.records {
		last.records[i].TTL = min(last.records[i].TTL, links[len(links)-1].ttl)
	}
	return links, last.records
}

// readRecord adds the next record to the section.
func (m *message) readRecord(s *section) error {
	h, err := m.parser.AnswerHeader()
	if err != nil || h.Class != dnsmessage.ClassINET {
		return m.parser.SkipAnswer() // fails too, unless only the name was refused
	}
	if h.TTL > math.MaxInt32 {
		h.TTL = 0 // RFC 2181, section 8
	}
	name := canonical(&h.Name)
	o := s.owners[name]
	var addr netip.Addr
	switch {
	case h.Type == dnsmessage.TypeCNAME && !o.alias:
		r, err := m.parser.CNAMEResource()
		if err != nil {
			return err
		}
		o.alias = true
		o.target = canonical(&r.CNAME)
		o.aliasTTL = h.TTL
	case h.Type == dnsmessage.TypeA && h.Length == 4:
		r, err := m.parser.AResource()
		if err != nil {
			return err
		}
		addr = netip.AddrFrom4(r.A)
	case h.Type == dnsmessage.TypeAAAA && h.Length == 16:
		r, err := m.parser.AAAAResource()
		if err != nil {
			return err
		}
		addr = netip.AddrFrom16(r.AAAA)
	default:
		return m.parser.SkipAnswer()
	}
	if usable(addr) && m.wants(h.Type) {
		o.records = append(o.records, Record{addr, h.TTL})
		s.records = append(s.records, Record{addr, h.TTL})
	}
	s.owners[name] = o
	return nil
}

func usable(a netip.Addr) bool {
	return a.IsValid() && !a.IsUnspecified() && !a.IsLoopback() && !a.IsMulticast() && !a.Is4In6()
}

// shorten returns the last link and as many of the first links as fit in MaxChain.
func shorten(links []link) []link {
	last := links[len(links)-1]
	size := len(last.name)
	for i, l := range links[:len(links)-1] {
		size += len(l.name) + 1
		if size > MaxChain {
			return append(links[:i], last)
		}
	}
	return links
}
