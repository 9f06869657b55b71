package parser

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/causeway-net/causeway/internal/match/domain"
)

type records = []dnsmessage.Resource

// withDots packs a message, and turns each "!" of its names into a dot inside the label.
func withDots(m dnsmessage.Message) []byte {
	return bytes.ReplaceAll(pack(m), []byte("x!"), []byte("x."))
}

func resolve(query, answer []byte) Result {
	return newTracker().run(socket4.udp(true, query), socket4.udp(false, answer))
}

func TestRecords(t *testing.T) {
	const addr = "192.0.2.1"
	raw := func(name string, kind dnsmessage.Type, data string) dnsmessage.Resource {
		return dnsmessage.Resource{Header: rr(name, 1, addr).Header, Body: &dnsmessage.UnknownResource{Type: kind, Data: []byte(data)}}
	}
	chaos := rr("a.test", 60, addr)
	chaos.Header.Class = dnsmessage.ClassCHAOS
	for name, c := range map[string]struct {
		question string
		records  records
		want     string
	}{
		"no records":         {"a.test", nil, ""},
		"TTLs":               {"a.test", records{rr("a.test", 1<<31-1, addr), rr("a.test", 1<<31, "192.0.2.2")}, "a.test: 192.0.2.1/2147483647 192.0.2.2/0"},
		"reversed chain":     {"a.test", records{rr("c.test", 60, addr), rr("b.test", 90, "c.test"), rr("a.test", 5, "b.test")}, "a.test b.test c.test: 192.0.2.1/5"},
		"mixed case":         {"A.tEst", records{rr("a.TEST", 60, "B.test"), rr("b.Test", 60, addr)}, "a.test b.test: 192.0.2.1/60"},
		"off the chain":      {"a.test", records{rr("x.test", 1, "a.test"), rr("y.test", 1, "192.0.2.9"), rr("a.test", 60, addr)}, plainResult},
		"loop":               {"a.test", records{rr("a.test", 60, "b.test"), rr("b.test", 60, "a.test"), rr("a.test", 60, addr)}, "a.test b.test a.test:"},
		"address of alias":   {"a.test", records{rr("a.test", 60, "allowed.test"), rr("a.test", 60, addr)}, "a.test allowed.test:"},
		"two CNAMEs":         {"a.test", records{rr("a.test", 60, "b.test"), rr("a.test", 60, "c.test"), rr("c.test", 60, addr)}, "a.test b.test:"},
		"rewritten name":     {"a.test", records{rr("allowed.test", 60, addr)}, plainResult},
		"DNAME":              {"w.a.test", records{raw("a.test", 39, "\x01b\x04test\x00"), rr("w.a.test", 60, "w.b.test"), rr("w.b.test", 60, addr)}, "w.a.test w.b.test: 192.0.2.1/60"},
		"other class":        {"a.test", records{chaos}, ""},
		"other family":       {"a.test", records{rr("a.test", 60, "2001:db8::1")}, ""},
		"wrong length":       {"a.test", records{raw("a.test", dnsmessage.TypeA, "ab"), rr("a.test", 60, addr)}, plainResult},
		"space in question":  {"allowed.test x.test", records{rr("allowed.test x.test", 60, addr)}, ""},
		"Kelvin sign":        {"\u212a.test", records{rr("\u212a.test", 60, addr)}, ""},
		"root":               {"", records{rr("", 60, addr)}, ""},
		"dot in question":    {"x!a.test", records{rr("x!a.test", 60, addr)}, ""},
		"dot off the chain":  {"x.a.test", records{rr("x!a.test", 60, "192.0.2.9"), rr("x.a.test", 60, addr)}, "x." + plainResult},
		"dot in the chain":   {"a.test", records{rr("a.test", 60, "x!b.test"), rr("x!b.test", 60, addr)}, "malformed"},
		"odd names in chain": {"a.test", records{rr("a.test", 60, "b c.test"), rr("b c.test", 7, "*.test"), rr("*.test", 60, addr)}, "a.test: 192.0.2.1/7"},
	} {
		t.Run(name, func(t *testing.T) {
			expect(t, resolve(withDots(queryFor(c.question)), withDots(answerFor(c.question, c.records...))), c.want)
		})
	}
}

func TestHeaders(t *testing.T) {
	type msg = *dnsmessage.Message
	for name, c := range map[string]struct {
		change func(q, a msg)
		want   string
	}{
		"0x20":              {func(q, _ msg) { *q = queryFor("A.TeSt") }, plainResult},
		"other ID":          {func(q, _ msg) { q.ID++ }, "unsolicited"},
		"other name":        {func(q, _ msg) { *q = queryFor("b.test") }, "unsolicited"},
		"other type":        {func(q, _ msg) { q.Questions[0].Type = dnsmessage.TypeAAAA }, "unsolicited"},
		"other class":       {func(q, _ msg) { q.Questions[0].Class = dnsmessage.ClassCHAOS }, "unsolicited"},
		"reflected records": {func(q, a msg) { q.Answers = a.Answers }, "unsolicited"},
		"query with QR":     {func(q, _ msg) { q.Response = true }, "unsolicited"},
		"answer without QR": {func(_, a msg) { a.Response = false }, "malformed"},
		"two questions":     {func(q, a msg) { a.Questions = slices.Repeat(q.Questions, 2) }, "malformed"},
		"UPDATE":            {func(q, a msg) { q.OpCode, a.OpCode = 5, 5 }, ""},
		"NXDOMAIN":          {func(_, a msg) { a.RCode = dnsmessage.RCodeNameError }, ""},
		"no question":       {func(_, a msg) { a.Questions = nil }, ""},
		"other sections":    {func(_, a msg) { a.Answers, a.Authorities, a.Additionals = nil, a.Answers, a.Answers }, ""},
		"special addresses": {func(q, a msg) {
			q.Questions[0].Type, a.Questions[0].Type = dnsmessage.TypeALL, dnsmessage.TypeALL
			for addr := range strings.FieldsSeq("0.0.0.0 127.0.0.2 224.0.0.1 :: ::1 ff02::1 ::ffff:192.0.2.2 2001:db8::1") {
				a.Answers = append(a.Answers, rr("a.test", 9, addr))
			}
		}, plainResult + " 2001:db8::1/9"},
	} {
		t.Run(name, func(t *testing.T) {
			q, a := queryFor("a.test"), answerFor("a.test", rr("a.test", 60, "192.0.2.1"))
			c.change(&q, &a)
			expect(t, resolve(pack(q), pack(a)), c.want)
		})
	}
}

// TestTruncated has the case of antrea#4225: the retry over TCP returns another address than the truncated answer.
func TestTruncated(t *testing.T) {
	cut := largeAnswer(2)
	cut = cut[:len(cut)-3]
	expect(t, resolve(plainQuery, cut), "malformed")
	cut[2] |= 0x02 // TC
	c := &conn{socket: socket4}
	expect(t, newTracker().run(c.udp(true, plainQuery), c.udp(false, cut), c.syn(), c.synAck(), c.query(), c.answer()), "a.test: 198.18.0.0/60", plainResult)
}

func TestChainLimit(t *testing.T) {
	m, names := answerFor("a.test"), []string{"a.test"}
	for i := range 26 {
		names = append(names, strings.Repeat(string(rune('a'+i)), 63)+".test")
		m.Answers = append(m.Answers, rr(names[i], 60, names[i+1]))
	}
	m.Answers = append(m.Answers, rr(names[26], 60, "192.0.2.1"))
	expect(t, resolve(plainQuery, pack(m)), string(domain.Join(append(names[:14], names[26])...))+": 192.0.2.1/60")
}

func TestAliasTTLs(t *testing.T) {
	answer := pack(answerFor("a.test", rr("a.test", 3600, "b.test"), rr("b.test", 60, "c.test"), rr("c.test", 90, "d.test")))
	got := resolve(plainQuery, answer).Answers
	if len(got) != 1 || !slices.Equal(got[0].AliasTTLs, []uint32{3600, 60, 60}) {
		t.Errorf("got %+v", got)
	}
	expect(t, newTracker().run(socket4.udp(false, answer)), "") // without a query
}
