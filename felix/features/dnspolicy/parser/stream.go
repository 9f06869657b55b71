package parser

import (
	"bytes"
	"iter"
	"slices"
)

// The limits for the segments that follow a gap in one stream.
const (
	maxEarlyBytes    = 1 << 20
	maxEarlySegments = 1024
)

// stream reassembles one direction of a TCP connection into messages (RFC 1035, section 4.2.2).
type stream struct {
	started    bool
	isn        uint32
	next       uint32  // the sequence number after data
	acked      uint32  // the receiver's last acknowledgment
	data       []byte  // begins at a message boundary
	early      []chunk // after next, sorted
	earlyBytes int
}

type chunk struct {
	seq  uint32
	data []byte
}

// chunkSize is the memory of a chunk without its data.
const chunkSize = 48

func newStream(isn uint32) stream { return stream{started: true, isn: isn, next: isn + 1, acked: isn} }

// distance returns a-b for sequence numbers, which wrap around.
func distance(a, b uint32) int64 { return int64(int32(a - b)) }

func (s *stream) size() int { return cap(s.data) + s.earlyBytes + cap(s.early)*chunkSize }

// missed reports whether the receiver has acknowledged data that the stream has not seen. A FIN counts as one byte.
func (s *stream) missed() bool { return distance(s.acked, s.next) > 1 }

// add stores a copy of a segment's payload. It returns the reason if it cannot.
func (s *stream) add(seq uint32, payload []byte) Reason {
	switch gap := distance(seq, s.next); {
	case len(payload) == 0:
	case !s.started:
		return MidStream
	case gap > 0 && s.missed(): // acknowledged data is not retransmitted, so the gap stays
		return MidStream
	case gap > maxEarlyBytes, gap < -maxEarlyBytes:
		return MidStream
	case gap <= 0:
		s.extend(chunk{seq, payload})
		n := 0
		for ; n < len(s.early) && distance(s.early[n].seq, s.next) <= 0; n++ {
			s.extend(s.early[n])
			s.earlyBytes -= len(s.early[n].data)
		}
		s.early = slices.Delete(s.early, 0, n)
	case len(s.early) == maxEarlySegments || s.earlyBytes+len(payload) > maxEarlyBytes:
		return OverLimit
	default:
		i, _ := slices.BinarySearchFunc(s.early, seq, func(c chunk, seq uint32) int { return int(distance(c.seq, seq)) })
		s.early = slices.Insert(s.early, i, chunk{seq, bytes.Clone(payload)})
		s.earlyBytes += len(payload)
	}
	return ""
}

// extend appends the new bytes of a chunk that begins at or before next.
func (s *stream) extend(c chunk) {
	fresh := c.data[min(int(s.next-c.seq), len(c.data)):]
	s.data = append(s.data, fresh...)
	s.next += uint32(len(fresh))
}

// messages removes the complete messages.
func (s *stream) messages() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		rest := s.data
		for more := true; more && len(rest) >= 2; {
			end := 2 + int(be.Uint16(rest))
			if end > len(rest) {
				break
			}
			more = yield(rest[2:end])
			rest = rest[end:]
		}
		if len(rest) < len(s.data) {
			s.data = append([]byte(nil), rest...) // frees the buffer
		}
	}
}

// connection is a TCP connection whose SYN was seen.
type connection struct {
	client, server stream
	closed         bool
}

// add processes a segment, and returns the stream of its direction.
func (c *connection) add(s segment, fromClient bool) (*stream, Reason) {
	own, peer := &c.server, &c.client
	if fromClient {
		own, peer = peer, own
	}
	if s.flags&flagRST != 0 {
		c.closed = true
		return own, ""
	}
	if s.flags&flagSYN != 0 {
		// Only the server's SYN defines its message boundaries. With Fast Open it may acknowledge data.
		if !own.started && s.ack-peer.isn-1 < peer.next-peer.isn {
			*own, c.closed = newStream(s.seq), false
		}
		s.seq++
	}
	if s.flags&flagACK != 0 {
		peer.acked = s.ack
	}
	c.closed = c.closed || s.flags&flagFIN != 0
	return own, own.add(s.seq, s.payload)
}
