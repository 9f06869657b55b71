package parser

import (
	"cmp"
	"time"
)

// queryTimeout is the longest timeout that resolv.conf(5) allows.
const queryTimeout = 30 * time.Second

var (
	queryLimits = limits{perLink: 4 << 20, total: 16 << 20, timeout: queryTimeout}
	// The timeouts of connections are conntrack's for the states ESTABLISHED and TIME_WAIT.
	establishedLimits = limits{perLink: 4 << 20, total: 16 << 20, timeout: 5 * 24 * time.Hour}
	transientLimits   = limits{perLink: 1 << 20, total: 4 << 20, timeout: 2 * time.Minute}
)

type query struct {
	flow
	question
}

// tracker matches answers with queries. It is pure.
type tracker struct {
	now, expired time.Time
	queries      *table[query, int] // the number of answers that are due
	// Opening and closing connections have their own table, so that they do not evict idle ones.
	established, transient *table[flow, *connection]
}

func newTracker() *tracker {
	return &tracker{
		queries:     newTable[query, int](queryLimits),
		established: newTable[flow, *connection](establishedLimits),
		transient:   newTable[flow, *connection](transientLimits),
	}
}

// advance sets the time of the next packets.
func (t *tracker) advance(now time.Time) {
	t.now = now
	if now.Sub(t.expired) >= time.Second {
		t.expired = now
		t.queries.expire(now)
		t.established.expire(now)
		t.transient.expire(now)
	}
}

// packet adds the outcome of a packet to result. It keeps no reference to p.Data.
func (t *tracker) packet(index int, p Packet, result *Result) {
	s, ok := decodePacket(p)
	handle := func(b []byte) Reason {
		if p.Query {
			t.query(p.Link, s.flow, b)
			return ""
		}
		answer, reason := t.response(p.Link, s.flow, b)
		if answer.Chain != "" {
			answer.Packet = index
			result.Answers = append(result.Answers, answer)
		}
		return reason
	}
	var reason Reason
	switch {
	case !ok:
		reason = Malformed
	case s.tcp:
		reason = t.reassemble(p, s, handle)
	default:
		reason = handle(s.payload)
	}
	if reason != "" && !p.Query {
		result.Rejected = append(result.Rejected, Rejection{index, reason})
	}
}

// reassemble calls handle for each message that a TCP segment completes. It returns the first reason.
func (t *tracker) reassemble(p Packet, s segment, handle func([]byte) Reason) Reason {
	c := cmp.Or(t.established.take(p.Link, s.flow), t.transient.take(p.Link, s.flow))
	clientSYN := p.Query && s.flags&(flagSYN|flagACK|flagRST) == flagSYN
	sameConnection := c != nil && !c.closed && c.client.isn == s.seq // a retransmitted SYN must not reset it
	if clientSYN && !sameConnection {
		c = &connection{client: newStream(s.seq)}
	}
	if c == nil {
		if len(s.payload) == 0 {
			return ""
		}
		return MidStream
	}
	stream, reason := c.add(s, p.Query)
	for b := range stream.messages() {
		reason = cmp.Or(reason, handle(b))
	}
	if reason == Unsolicited && c.client.missed() { // the query may have been in the missed data
		reason = MidStream
	}
	connections := t.transient
	if c.server.started && !c.closed {
		connections = t.established
	}
	connections.put(p.Link, s.flow, c, c.client.size()+c.server.size(), t.now)
	return reason
}

func (t *tracker) query(link uint32, f flow, b []byte) {
	var m message
	if ok, _ := m.open(b); ok && m.isQuery() {
		key := query{f, m.question}
		t.queries.put(link, key, t.queries.take(link, key)+1, len(key.name), t.now)
	}
}

func (t *tracker) response(link uint32, f flow, b []byte) (Answer, Reason) {
	var m message
	switch ok, err := m.open(b); {
	case err != nil || !m.header.Response:
		return Answer{}, Malformed
	case !ok:
		return Answer{}, ""
	}
	answer, err := m.answer()
	if err != nil {
		return Answer{}, Malformed // the client may wait for a valid answer, so the query stays
	}
	key := query{f, m.question}
	due := t.queries.take(link, key)
	if due > 1 {
		t.queries.put(link, key, due-1, len(key.name), t.now)
	}
	switch {
	case due > 0:
		return answer, ""
	case len(answer.Records) == 0:
		return Answer{}, ""
	case t.queries.evictedSince(link, t.now.Add(-queryTimeout)):
		return Answer{}, OverLimit
	}
	return Answer{}, Unsolicited
}
