package parser

import (
	"bufio"
	"bytes"
	"errors"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/causeway-net/causeway/internal/match/domain"
)

var threePackets = []Packet{{Query: true}, {}, {}}

func replyWith(packet int, chain domain.Names, records ...Record) []byte {
	ttls := make([]uint32, strings.Count(string(chain), " "))
	return appendOutcome(nil, Result{Answers: []Answer{{packet, chain, records, ttls}}})
}

func TestInvalidReplies(t *testing.T) {
	good := Record{socket4.server.Addr(), 60}
	valid := replyWith(1, "a.test", good)
	for n := 1; n <= len(valid); n++ {
		if _, err := decodeReply(valid[:n], threePackets); (err == nil) != (n == len(valid)) {
			t.Errorf("%d of %d bytes: %v", n, len(valid), err)
		}
	}
	for name, b := range map[string][]byte{
		"query":          replyWith(0, "a.test", good),
		"no such packet": replyWith(3, "a.test", good),
		"empty chain":    replyWith(1, "", good),
		"newline":        replyWith(1, "a.test\nb.test", good),
		"wildcard":       replyWith(1, "*.test", good),
		"long chain":     replyWith(1, domain.Names(strings.Repeat("a ", MaxChain/2)+"a"), good),
		"no records":     replyWith(1, "a.test"),
		"no address":     replyWith(1, "a.test", Record{}),
		"unspecified":    replyWith(1, "a.test", Record{netip.IPv4Unspecified(), 1}),
		"TTL":            replyWith(1, "a.test", Record{good.Addr, 1 << 31}),
		"reason":         {0, 1, 5},
		"two rejections": {0, 1, 1, 0, 1, 2},
		"order":          append(replyWith(2, "a.test", good), valid...),
	} {
		if _, err := decodeReply(b, threePackets); !errors.Is(err, errInvalidReply) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := readReply(bufio.NewReader(bytes.NewReader(be.AppendUint32(nil, maxReply+1))), nil); !errors.Is(err, errInvalidReply) {
		t.Errorf("long reply: %v", err)
	}
}

// FuzzPackets checks that the agent accepts all results, and that no answer is accepted without the client's packets.
// The input is a series of direction:1 size:1 data.
func FuzzPackets(f *testing.F) {
	chain := pack(answerFor("a.test", rr("a.test", 5, "b.test"), rr("b.test", 60, "192.0.2.1"), rr("b.test", 60, "2001:db8::1")))
	for _, s := range []socket{socket4, socket6} {
		c := &conn{socket: s}
		tcp := []Packet{c.syn(), c.synAck(), c.query(), c.send(false, framed(chain)[:9]), c.send(false, framed(chain)[9:]), c.fin(true)}
		tcp[3], tcp[4] = tcp[4], tcp[3]
		for _, packets := range [][]Packet{tcp, {s.udp(true, plainQuery), s.udp(false, chain)}} {
			var b []byte
			for _, p := range packets {
				b = append(append(b, map[bool]byte{true: 1}[p.Query], byte(len(p.Data))), p.Data...)
			}
			f.Add(b)
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		tr := newTracker()
		for d := (decoder{rest: b}); len(d.rest) > 0; {
			p := Packet{Query: d.number(1)%2 == 1, Data: d.bytes(d.number(1))}
			want := tr.run(p)
			if got, err := decodeReply(appendOutcome(nil, want), []Packet{p}); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%+v is decoded as %+v: %v", want, got, err)
			}
			if p.Link++; !p.Query && tr.run(p).Answers != nil {
				t.Fatal("an answer on a link without queries")
			}
		}
	})
}

// FuzzReply checks the promises of Parse for any output of the child.
func FuzzReply(f *testing.F) {
	f.Add(append(replyWith(1, "a.test b.test", Record{socket4.server.Addr(), 60}, Record{socket6.server.Addr(), 0}), 0, 2, 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		result, err := decodeReply(b, threePackets)
		if err == nil && len(appendOutcome(nil, result)) != len(b) {
			t.Fatalf("%+v has another size", result)
		}
		for _, a := range result.Answers {
			unusable := slices.ContainsFunc(a.Records, func(r Record) bool { return !usable(r.Addr) })
			if threePackets[a.Packet].Query || !domain.Valid(a.Chain.First()) || len(a.Chain) > MaxChain || unusable {
				t.Fatalf("accepted %+v", a)
			}
		}
		for _, r := range result.Rejected {
			if threePackets[r.Packet].Query || r.Reason == "" {
				t.Fatalf("accepted %+v", r)
			}
		}
	})
}
