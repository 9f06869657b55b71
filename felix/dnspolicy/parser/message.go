package parser

import (
	"errors"
	"math"
	"net/netip"
	"slices"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/causeway-net/causeway/internal/domain"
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
	if m.header, err = m.parser.Start(b); err != nil || m.header.OpCode != 0 {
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

// answer returns the chain and its addresses. Records is empty if no rule could match an address.
func (m *message) answer() (Answer, error) {
	if m.header.RCode != dnsmessage.RCodeSuccess {
		return Answer{}, nil
	}
	owners := map[string]owner{}
	var err error
	for err == nil {
		err = m.readRecord(owners)
	}
	// Some clients use the complete records of a truncated answer.
	if !errors.Is(err, dnsmessage.ErrSectionDone) && !m.header.Truncated {
		return Answer{}, err
	}
	names := append(make([]string, 0, 8), m.name)
	last, ttl := owners[m.name], uint32(math.MaxInt32)
	for last.alias {
		delete(owners, names[len(names)-1]) // a loop ends at a name without records
		names, ttl = append(names, last.target), min(ttl, last.aliasTTL)
		last = owners[last.target]
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !domain.Valid(name) })
	if len(names) == 0 {
		return Answer{}, nil
	}
	for i := range last.records {
		last.records[i].TTL = min(last.records[i].TTL, ttl)
	}
	return Answer{Chain: joinChain(names), Records: last.records}, nil
}

// readRecord adds the next record of the answer section to owners.
func (m *message) readRecord(owners map[string]owner) error {
	h, err := m.parser.AnswerHeader()
	if err != nil || h.Class != dnsmessage.ClassINET {
		return m.parser.SkipAnswer() // fails too, unless only the name was refused
	}
	if h.TTL > math.MaxInt32 {
		h.TTL = 0 // RFC 2181, section 8
	}
	name := canonical(&h.Name)
	o := owners[name]
	var addr netip.Addr
	switch {
	case h.Type == dnsmessage.TypeCNAME && !o.alias:
		r, err := m.parser.CNAMEResource()
		if err != nil {
			return err
		}
		o.alias, o.target, o.aliasTTL = true, canonical(&r.CNAME), h.TTL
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
	}
	owners[name] = o
	return nil
}

func usable(a netip.Addr) bool {
	return a.IsValid() && !a.IsUnspecified() && !a.IsLoopback() && !a.IsMulticast() && !a.Is4In6()
}

// joinChain joins the last name and as many of the first names as fit in MaxChain.
func joinChain(names []string) domain.Names {
	last := names[len(names)-1]
	size := len(last)
	for i, name := range names[:len(names)-1] {
		if size += len(name) + 1; size > MaxChain {
			return domain.Join(append(names[:i], last)...)
		}
	}
	return domain.Join(names...)
}
