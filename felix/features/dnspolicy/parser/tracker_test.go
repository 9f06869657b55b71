package parser

import (
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestMatching(t *testing.T) {
	tr, s := newTracker(), socket4
	query, answer := s.udp(true, plainQuery), s.udp(false, plainAnswer)
	tr.run(query, query)
	at := netip.MustParseAddrPort
	for _, other := range []socket{
		s.port(1), {8, s.client, s.server}, {s.link, at("10.0.0.3:40000"), s.server},
		{s.link, s.client, at("10.96.0.11:53")}, {s.link, s.client, at("10.96.0.10:54")},
	} {
		expect(t, tr.run(other.udp(false, plainAnswer)), "unsolicited")
	}
	c := &conn{socket: s}
	expect(t, tr.run(c.syn(), c.synAck(), c.answer()), "unsolicited")
	expect(t, tr.run(s.udp(true, plainAnswer)))
	expect(t, tr.run(answer, answer, answer), plainResult, plainResult, "unsolicited")
	expect(t, tr.run(query, s.udp(false, pack(answerFor("a.test"))), answer), "unsolicited")

	for delay, want := range map[time.Duration]string{queryTimeout: plainResult, queryTimeout + time.Second: "unsolicited"} {
		tr.run(query)
		tr.advance(tr.now.Add(delay))
		expect(t, tr.run(answer), want)
	}
}

func TestIPHeaders(t *testing.T) {
	extension := func(kind byte, header ...byte) func([]byte) []byte {
		return func(b []byte) []byte {
			b[5], b[6] = b[5]+byte(len(header)), kind
			return slices.Insert(b, 40, header...)
		}
	}
	for name, c := range map[string]struct {
		socket
		change func([]byte) []byte
		want   string
	}{
		"options":          {socket4, func(b []byte) []byte { b[0]++; b[3] += 4; return slices.Insert(b, 20, 1, 1, 1, 0) }, plainResult},
		"no length":        {socket4, func(b []byte) []byte { b[3] = 0; return b }, plainResult},
		"short IP length":  {socket4, func(b []byte) []byte { b[3]--; return b }, "malformed"},
		"short UDP length": {socket4, func(b []byte) []byte { b[25]--; return b }, "malformed"},
		"IPv4 fragment":    {socket4, func(b []byte) []byte { b[7] = 1; return b }, "malformed"},
		"extensions":       {socket6, extension(unix.IPPROTO_HOPOPTS, unix.IPPROTO_DSTOPTS, 0, 0, 0, 0, 0, 0, 0, unix.IPPROTO_UDP, 0, 0, 0, 0, 0, 0, 0), plainResult},
		"long extension":   {socket6, extension(unix.IPPROTO_ROUTING, unix.IPPROTO_UDP, 200, 0, 0, 0, 0, 0, 0), "malformed"},
		"atomic fragment":  {socket6, extension(unix.IPPROTO_FRAGMENT, unix.IPPROTO_UDP, 0, 0, 0, 0, 0, 0, 1), plainResult},
		"IPv6 fragment":    {socket6, extension(unix.IPPROTO_FRAGMENT, unix.IPPROTO_UDP, 0, 0, 8, 0, 0, 0, 1), "malformed"},
	} {
		t.Run(name, func(t *testing.T) {
			packets := c.exchange()
			packets[1].Data = c.change(packets[1].Data)
			expect(t, newTracker().run(packets...), c.want)
		})
	}
}

func liveHeap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestLimits fills all tables from other links. The state of a quiet pod must stay, and the heap within the limits.
func TestLimits(t *testing.T) {
	before, tr, quiet, loud := liveHeap(), newTracker(), &conn{socket: socket4}, socket6
	tr.run(quiet.udp(true, plainQuery), quiet.syn(), quiet.synAck())
	for loud.link = 10; loud.link < 16; loud.link++ {
		for port := range 9000 {
			c, opening := &conn{socket: loud.port(port)}, &conn{socket: loud.port(10000 + port)}
			tr.run(c.udp(true, plainQuery), opening.syn(), c.syn(), c.synAck(), c.send(true, []byte{0xff, 0xff, 0}))
		}
		expect(t, tr.run(loud.port(8999).udp(false, plainAnswer), loud.port(0).udp(false, plainAnswer)), plainResult, "limit")
	}
	if used, limit := liveHeap()-before, queryLimits.total+establishedLimits.total+transientLimits.total; used > limit {
		t.Errorf("the heap grew by %d bytes, the limit is %d", used, limit)
	}
	expect(t, tr.run(quiet.udp(false, plainAnswer), quiet.query(), quiet.answer()), plainResult, plainResult)
	tr.advance(tr.now.Add(2 * establishedLimits.timeout))
	if n := len(tr.queries.entries) + len(tr.established.entries) + len(tr.transient.entries); n > 0 {
		t.Errorf("%d entries after all timeouts", n)
	}
}
