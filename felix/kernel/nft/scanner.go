package nft

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// scanner splits one line into words, quoted strings and punctuation. It keeps the first error, and returns only empty
// tokens after it, so that loops end.
type scanner struct {
	rest string
	err  error
}

const punctuation = "{},;"

func (s *scanner) fail(format string, args ...any) {
	if s.err == nil {
		s.err, s.rest = fmt.Errorf(format, args...), ""
	}
}

// peek returns the next token, or "" at the end.
func (s *scanner) peek() string {
	s.rest = strings.TrimLeft(s.rest, " ")
	switch {
	case s.rest == "":
		return ""
	case s.rest[0] == '"':
		if n := strings.IndexByte(s.rest[1:], '"'); n >= 0 {
			return s.rest[:n+2]
		}
		s.fail("unterminated string")
		return ""
	}
	if n := strings.IndexAny(s.rest, ` "`+punctuation); n >= 0 {
		return s.rest[:max(n, 1)]
	}
	return s.rest
}

// next consumes a token, which must exist.
func (s *scanner) next() string {
	token := s.peek()
	if token == "" {
		s.fail("unexpected end of line")
	}
	s.rest = s.rest[len(token):]
	return token
}

// accept consumes the space-separated tokens of phrase if all of them follow.
func (s *scanner) accept(phrase string) bool {
	start := s.rest
	for token := range strings.SplitSeq(phrase, " ") {
		if s.peek() != token {
			if s.err == nil {
				s.rest = start
			}
			return false
		}
		s.rest = s.rest[len(token):]
	}
	return true
}

func (s *scanner) expect(phrase string) {
	if !s.accept(phrase) {
		s.fail("found %q, expected %q", s.peek(), phrase)
	}
}

// text consumes a quoted string.
func (s *scanner) text() string {
	token := s.next()
	if !strings.HasPrefix(token, `"`) {
		s.fail("found %q, expected a quoted string", token)
	}
	return strings.Trim(token, `"`)
}

// number parses a decimal or hexadecimal number of at most that many bits.
func (s *scanner) number(token string, bits int) uint64 {
	n, err := strconv.ParseUint(token, 0, bits)
	if err != nil {
		s.fail("%q is not a %d-bit number", token, bits)
	}
	return n
}

func (s *scanner) u32() uint32 { return uint32(s.number(s.next(), 32)) }

func (s *scanner) duration() time.Duration {
	d, err := time.ParseDuration(s.next())
	if err != nil {
		s.fail("timeout: %w", err)
	}
	return d
}

// choose returns the value of a keyword.
func choose[V any](s *scanner, keywords map[string]V, token string) V {
	v, ok := keywords[token]
	if !ok {
		s.fail("%q is not supported here", token)
	}
	return v
}
