package parser

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// conn builds the packets of a TCP connection.
type conn struct {
	socket
	clientSeq, serverSeq uint32
}

func (c *conn) segment(query bool, flags byte, b []byte) Packet {
	own, peer := &c.serverSeq, &c.clientSeq
	if query {
		own, peer = peer, own
	}
	p := c.tcp(query, flags, *own, *peer, b)
	if *own += uint32(len(b)); flags&(flagSYN|flagFIN) != 0 {
		*own++
	}
	return p
}

func framed(b []byte) []byte { return append(be.AppendUint16(nil, uint16(len(b))), b...) }

func (c *conn) syn() Packet                      { return c.segment(true, flagSYN, nil) }
func (c *conn) synAck() Packet                   { return c.segment(false, flagSYN|flagACK, nil) }
func (c *conn) fin(query bool) Packet            { return c.segment(query, flagFIN|flagACK, nil) }
func (c *conn) send(query bool, b []byte) Packet { return c.segment(query, flagACK, b) }
func (c *conn) query() Packet                    { return c.send(true, framed(plainQuery)) }
func (c *conn) answer() Packet                   { return c.send(false, framed(plainAnswer)) }

func TestTCP(t *testing.T) {
	missed := func(Packet) Packet { return Packet{Query: true} }
	query, answer := framed(plainQuery), framed(plainAnswer)
	for name, c := range map[string]struct {
		packets func(*conn) []Packet
		want    string
	}{
		"separate length": {func(c *conn) []Packet {
			return []Packet{c.syn(), c.synAck(), c.send(true, query[:2]), c.send(true, query[2:]), c.send(false, answer[:1]), c.send(false, answer[1:])}
		}, plainResult},
		"Fast Open": {func(c *conn) []Packet { return []Packet{c.segment(true, flagSYN, query), c.synAck(), c.answer()} }, plainResult},
		"refused Fast Open": {func(c *conn) []Packet {
			return []Packet{c.tcp(true, flagSYN, c.clientSeq, 0, query), missed(c.syn()), c.synAck(), c.query(), c.answer(), c.answer()}
		}, plainResult + "; unsolicited"},
		"repeated handshake": {func(c *conn) []Packet {
			return append(slices.Repeat([]Packet{c.syn(), c.synAck(), c.query(), c.send(false, answer[:9])}, 2), c.send(false, answer[9:]))
		}, plainResult},
		"half closed": {func(c *conn) []Packet { return []Packet{c.syn(), c.synAck(), c.query(), c.fin(true), c.answer()} }, plainResult},
		"port reuse": {func(c *conn) []Packet {
			return []Packet{c.syn(), c.synAck(), c.send(false, answer[:9]), c.syn(), c.synAck(), c.query(), c.answer()}
		}, plainResult},
		"no SYN":     {func(c *conn) []Packet { return []Packet{missed(c.syn()), c.synAck(), c.query(), c.answer()} }, "midstream"},
		"no SYN-ACK": {func(c *conn) []Packet { return []Packet{c.syn(), missed(c.synAck()), c.query(), c.answer()} }, "midstream"},
		"missed query": {func(c *conn) []Packet {
			return []Packet{c.syn(), c.synAck(), missed(c.query()), c.query(), c.answer()}
		}, "midstream"},
		"missed answer": {func(c *conn) []Packet {
			return []Packet{c.syn(), c.synAck(), c.query(), missed(c.answer()), c.query(), c.answer()}
		}, "midstream"},
		// antrea#5387: a later segment of a long message was read as a message.
		"answer inside a message": {func(c *conn) []Packet {
			return []Packet{c.syn(), c.synAck(), c.query(), c.send(false, []byte{9, 9}), c.answer()}
		}, ""},
		"client restarts the stream": {func(c *conn) []Packet {
			return []Packet{c.syn(), c.synAck(), c.send(false, []byte{9, 9}), c.syn(), c.query(), c.answer()}
		}, "midstream"},
		"too many early segments": {func(c *conn) []Packet {
			return append([]Packet{c.syn(), c.synAck(), missed(c.answer())}, slices.Repeat([]Packet{c.answer()}, maxEarlySegments+1)...)
		}, "limit"},
	} {
		t.Run(name, func(t *testing.T) {
			expect(t, newTracker().run(c.packets(&conn{socket6, 1<<32 - 5, 1<<32 - 1})...), c.want)
		})
	}
}

// TestRandomReassembly cuts streams at random, with overlaps, duplicates and any order. antrea#4724 lost such answers.
func TestRandomReassembly(t *testing.T) {
	seed := sandbox.Seed()
	t.Log("seed", seed)
	random, sizes := rand.New(rand.NewPCG(seed, 0)), []int{1, 4094, 2, 3, 100}
	var queries, answers []byte
	for _, n := range sizes {
		queries, answers = append(queries, framed(plainQuery)...), append(answers, framed(largeAnswer(n))...)
	}
	for range 100 {
		c := &conn{socket4, -random.Uint32N(200), -random.Uint32N(100_000)}
		cut := func(query bool, seq, ack uint32, b []byte) (out []Packet) {
			for at := 0; at < len(b); {
				from := max(0, at-random.IntN(3))
				at = min(len(b), at+1+random.IntN(1<<random.IntN(15)))
				out = append(out, slices.Repeat([]Packet{c.tcp(query, flagACK, seq+uint32(from), ack, b[from:at])}, 1+random.IntN(2))...)
			}
			random.Shuffle(len(out), func(i, j int) { out[i], out[j] = out[j], out[i] })
			return out
		}
		tr := newTracker()
		tr.run(c.syn(), c.synAck())
		result := tr.run(append(cut(true, c.clientSeq, c.serverSeq, queries), cut(false, c.serverSeq, c.clientSeq, answers)...)...)
		if !slices.EqualFunc(result.Answers, sizes, func(a Answer, n int) bool { return len(a.Records) == n }) || result.Rejected != nil {
			t.Fatalf("%d answers, rejected %v", len(result.Answers), result.Rejected)
		}
	}
}

func TestIdleConnection(t *testing.T) {
	tr, idle := newTracker(), &conn{socket: socket4}
	tr.run(idle.syn(), idle.synAck())
	for port := range 10_000 {
		c := &conn{socket: socket4.port(port)}
		tr.run(c.syn(), c.synAck(), c.fin(true), c.fin(false))
	}
	tr.advance(tr.now.Add(24 * time.Hour))
	expect(t, tr.run(idle.query(), idle.answer()), plainResult)
}
