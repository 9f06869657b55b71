package sanitize

import (
	"encoding/binary"
	"fmt"
	"iter"
)

// Segment types of an AS_PATH (RFC 4271, RFC 5065).
const asSet, asSequence, asConfedSequence, asConfedSet = 1, 2, 3, 4

const asTrans = 23456 // RFC 6793

// asPath is an encoded AS_PATH or AS4_PATH whose numbers have size bytes.
type asPath struct {
	data []byte
	size int
}

// valid implements RFC 7606, section 7.2.
func (p asPath) valid(confederations bool) bool {
	for b := p.data; len(b) > 0; b = b[2+int(b[1])*p.size:] {
		if len(b) < 2 || b[0] < asSet || b[0] > asConfedSet || b[0] > asSequence && !confederations || b[1] == 0 || len(b) < 2+int(b[1])*p.size {
			return false
		}
	}
	return true
}

// segments yields the type and the encoded numbers of each segment of a valid path.
func (p asPath) segments() iter.Seq2[byte, []byte] {
	return func(yield func(byte, []byte) bool) {
		for b := p.data; len(b) > 0; {
			end := 2 + int(b[1])*p.size
			if !yield(b[0], b[2:end]) {
				return
			}
			b = b[end:]
		}
	}
}

// length counts as in RFC 4271, section 9.1.2.2.
func (p asPath) length() (n int) {
	for kind, numbers := range p.segments() {
		switch kind {
		case asSet:
			n++
		case asSequence:
			n += len(numbers) / p.size
		}
	}
	return n
}

// convertASNumbers validates AS_PATH and AGGREGATOR, and gives both four-octet numbers (RFC 6793, section 4.2.3).
// GoBGP would guess the size of the numbers from the attribute's length.
func (s *Session) convertASNumbers() {
	u, size := &s.update, 2
	if s.remote.fourOctet {
		size = 4
	}
	path := asPath{u.find(attrASPath).value, size}
	if !path.valid(s.internal()) {
		u.treatAsWithdraw("AS_PATH has a malformed segment, or a confederation's segment from an eBGP peer")
		return
	}
	as4Path, as4Aggregator := asPath{u.remove(attrAS4Path), 4}, u.remove(attrAS4Aggregator)
	if a := u.find(attrAggregator); a != nil {
		switch {
		case len(a.value) != size+4:
			s.report(Discarded, fmt.Sprintf("AGGREGATOR has %d bytes", len(a.value)))
			a.value = nil
		case size == 4:
		case as4Aggregator != nil && binary.BigEndian.Uint16(a.value) == asTrans:
			a.value = as4Aggregator
		default:
			a.value = append([]byte{0, 0}, a.value...)
			if as4Aggregator != nil { // a router without four-octet numbers aggregated the route later
				as4Path.data = nil
			}
		}
		if a.value == nil || binary.BigEndian.Uint32(a.value) == 0 { // RFC 7607, section 2
			u.remove(attrAggregator)
		}
	}
	if size == 4 {
		return
	}
	if !as4Path.valid(true) {
		s.report(Discarded, "AS4_PATH has a malformed segment")
		as4Path.data = nil
	}
	u.find(attrASPath).value = mergePaths(path, as4Path)
}

// mergePaths replaces the end of a path of two-octet numbers by as4Path, and returns a path of four-octet numbers.
func mergePaths(path, as4Path asPath) (out []byte) {
	keep := path.length() - as4Path.length()
	if keep < 0 {
		keep, as4Path.data = path.length(), nil
	}
	for kind, numbers := range path.segments() {
		if kind <= asSequence && keep == 0 {
			break
		}
		n, truncated := len(numbers)/2, false
		switch kind {
		case asSet:
			keep--
		case asSequence:
			n, truncated = min(n, keep), n > keep
			keep -= n
		}
		out = append(out, kind, byte(n))
		for i := range n {
			out = append(out, 0, 0, numbers[2*i], numbers[2*i+1])
		}
		if truncated {
			break
		}
	}
	for kind, numbers := range as4Path.segments() {
		if kind <= asSequence { // RFC 6793, section 6
			out = append(append(out, kind, byte(len(numbers)/4)), numbers...)
		}
	}
	return out
}
