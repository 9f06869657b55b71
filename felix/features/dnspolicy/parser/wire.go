package parser

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/causeway-net/causeway/internal/match/domain"
)

// Both processes run the same binary, so the encoding has no version. The numbers are sizes in bytes.
//
//	request   = count:2 packet*
//	packet    = query:1 link:4 size:4 data
//	reply     = size:4 (answer | rejection)*
//	answer    = index:2 0:1 size:2 chain ttl:4* count:2 (ttl:4 size:1 address)*
//	rejection = index:2 reason:1
const (
	// MaxBatch is the limit of packets in one call of Parse.
	MaxBatch = 512

	maxPacket    = 40 + math.MaxUint16
	packetHeader = 9
	maxRecords   = math.MaxUint16 / 15 // the shortest A record has 15 bytes
	maxReply     = 32 << 20
	bufferSize   = 128 << 10
)

// reasons maps the codes to reasons. Code 0 is an answer.
var reasons = []Reason{"", Malformed, Unsolicited, MidStream, OverLimit}

func writeRequest(w *bufio.Writer, packets []Packet) error {
	_, _ = w.Write(be.AppendUint16(w.AvailableBuffer(), uint16(len(packets)))) // Flush returns the first error
	for _, p := range packets {
		header, data := append(w.AvailableBuffer(), 0), p.Data[:min(len(p.Data), maxPacket)]
		if p.Query {
			header[0] = 1
		}
		_, _ = w.Write(be.AppendUint32(be.AppendUint32(header, p.Link), uint32(len(data))))
		_, _ = w.Write(data)
	}
	return w.Flush()
}

// next returns the next n bytes. They are valid until the next read.
func next(r *bufio.Reader, n int) ([]byte, error) {
	if n > r.Size() {
		b := make([]byte, n)
		_, err := io.ReadFull(r, b)
		return b, err
	}
	b, err := r.Peek(n)
	_, _ = r.Discard(len(b))
	return b, err
}

func readPacket(r *bufio.Reader) (Packet, error) {
	header, err := next(r, packetHeader)
	if err != nil {
		return Packet{}, err
	}
	p := Packet{Query: header[0] == 1, Link: be.Uint32(header[1:])}
	p.Data, err = next(r, int(be.Uint32(header[5:])))
	return p, err
}

// appendOutcome appends the result of one packet to a reply. It leaves room for a rejection of each other packet.
func appendOutcome(b []byte, result Result) []byte {
	for _, a := range result.Answers {
		before := len(b)
		b = append(be.AppendUint16(b, uint16(a.Packet)), 0)
		b = append(be.AppendUint16(b, uint16(len(a.Chain))), a.Chain...)
		for _, ttl := range a.AliasTTLs {
			b = be.AppendUint32(b, ttl)
		}
		b = be.AppendUint16(b, uint16(len(a.Records)))
		for _, r := range a.Records {
			b, _ = r.Addr.AppendBinary(append(be.AppendUint32(b, r.TTL), byte(r.Addr.BitLen()/8)))
		}
		if len(b) > maxReply-3*MaxBatch {
			b, result.Rejected = b[:before], []Rejection{{a.Packet, OverLimit}}
			break
		}
	}
	for _, r := range result.Rejected {
		b = append(be.AppendUint16(b, uint16(r.Packet)), byte(slices.Index(reasons, r.Reason)))
	}
	return b
}

var errInvalidReply = errors.New("invalid reply")

// readReply reads and validates the reply to packets. The agent does not trust its child.
func readReply(r *bufio.Reader, packets []Packet) (Result, error) {
	b, err := next(r, 4)
	if err != nil {
		return Result{}, err
	}
	size := be.Uint32(b)
	if size > maxReply {
		return Result{}, fmt.Errorf("%w: %d bytes", errInvalidReply, size)
	}
	b, err = next(r, int(size))
	if err != nil {
		return Result{}, err
	}
	return decodeReply(b, packets)
}

func decodeReply(b []byte, packets []Packet) (Result, error) {
	var result Result
	d := decoder{rest: b}
	for lowest := 0; len(d.rest) > 0; {
		index, code := int(d.number(2)), int(d.number(1))
		if d.short || index < lowest || index >= len(packets) || packets[index].Query || code >= len(reasons) {
			return Result{}, fmt.Errorf("%w: code %d for packet %d", errInvalidReply, code, index)
		}
		if code != 0 {
			result.Rejected, lowest = append(result.Rejected, Rejection{index, reasons[code]}), index+1
			continue
		}
		answer, ok := d.answer()
		if !ok {
			return Result{}, fmt.Errorf("%w: answer for packet %d", errInvalidReply, index)
		}
		answer.Packet = index
		result.Answers, lowest = append(result.Answers, answer), index
	}
	return result, nil
}

// decoder reads fields. After the end of its input it sets short and returns zero values.
type decoder struct {
	rest  []byte
	short bool
}

func (d *decoder) bytes(n uint32) (b []byte) {
	if int(n) > len(d.rest) {
		d.rest, d.short = nil, true
		return nil
	}
	b, d.rest = d.rest[:n], d.rest[n:]
	return b
}

func (d *decoder) number(size uint32) (n uint32) {
	for _, c := range d.bytes(size) {
		n = n<<8 | uint32(c)
	}
	return n
}

func (d *decoder) answer() (a Answer, ok bool) {
	a.Chain = domain.Names(d.bytes(d.number(2)))
	if len(a.Chain) > MaxChain {
		return a, false
	}
	for i, name := range strings.Split(string(a.Chain), " ") {
		if !domain.Valid(name) {
			return a, false
		}
		if i > 0 {
			a.AliasTTLs = append(a.AliasTTLs, d.number(4))
		}
	}
	count := d.number(2)
	if d.short || count > maxRecords {
		return a, false
	}
	if count == 0 {
		return a, len(a.AliasTTLs) > 0
	}
	a.Records = make([]Record, count)
	for i := range a.Records {
		r := &a.Records[i]
		r.TTL = d.number(4)
		r.Addr, _ = netip.AddrFromSlice(d.bytes(d.number(1)))
		if !usable(r.Addr) || r.TTL > math.MaxInt32 {
			return a, false
		}
	}
	return a, true
}
