package file

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
)

// packed describes archive and office formats by their magic bytes.
var packed = map[string]string{
	"\x1f\x8b": "compressed by gzip", "PK\x03\x04": "a ZIP archive, or a document of an office program", "BZh": "compressed by bzip2",
	"\xfd7zXZ": "compressed by xz", "\x28\xb5\x2f\xfd": "compressed by zstd", "7z\xbc\xaf": "a 7-Zip archive", "%PDF-": "a PDF document",
	"\xd0\xcf\x11\xe0": "a document of an office program",
}

// text converts the bytes of a file to UTF-8 with LF line endings. It detects the encoding from the first bytes, and
// accepts CR and CRLF (YAML 1.2.2, sections 5.2 and 5.4). Invalid UTF-8 is left unchanged, so that only the document
// that contains it is rejected.
func text(data []byte) (string, error) {
	for begin, what := range packed {
		if bytes.HasPrefix(data, []byte(begin)) {
			return "", fmt.Errorf("it is %s; extract the manifest from it", what)
		}
	}
	var s string
	switch order, err := byteOrder(data); {
	case err != nil:
		return "", err
	case order != nil:
		if bytes.Contains(data, []byte("apiVersion")) {
			return "", errors.New("it is UTF-16, and a text in UTF-8 was appended; save it again as UTF-8")
		}
		if len(data)%2 != 0 {
			return "", errors.New("it is UTF-16 and ends in the middle of a character; save it again, best as UTF-8")
		}
		units := make([]uint16, len(data)/2)
		for i := range units {
			units[i] = order.Uint16(data[2*i:])
		}
		s = string(utf16.Decode(units))
	default:
		s = string(data)
	}
	if strings.HasPrefix(s, "\x1e") { // RFC 7464, as `jq --seq` writes it
		s = strings.ReplaceAll(s, "\x1e", "")
	}
	s = strings.TrimPrefix(s, "\ufeff")
	if strings.Contains(s, "\r") {
		s = strings.ReplaceAll(strings.ReplaceAll(s, "\r\n", "\n"), "\r", "\n")
	}
	if strings.Contains(s, "\n\ufeff") { // byte order marks of concatenated files
		s = strings.ReplaceAll(s, "\n\ufeff", "\n")
	}
	return dedent(s), nil
}

// dedent removes the indentation that all lines share, as in text copied from a web page or from source code. YAML
// recognizes document markers only in the first column.
func dedent(s string) string {
	first := strings.TrimLeft(s, "\n")
	indent := first[:len(first)-len(strings.TrimLeft(first, " \t"))]
	if indent == "" || markerAfterUnicodeBreak.MatchString(s) {
		return s
	}
	var b strings.Builder
	for l := range strings.Lines(s) {
		rest, ok := strings.CutPrefix(l, indent)
		if !ok {
			if strings.TrimSpace(l) != "" {
				return s
			}
			rest = strings.TrimLeft(l, " \t")
		}
		b.WriteString(rest)
	}
	return b.String()
}

// byteOrder returns the byte order of UTF-16 text, with or without a byte order mark. It returns nil for UTF-8.
func byteOrder(data []byte) (binary.ByteOrder, error) {
	b := make([]byte, 4)
	for i := copy(b, data); i < len(b); i++ {
		b[i] = ' '
	}
	switch {
	case bytes.HasPrefix(b, []byte{0, 0}), b[2] == 0 && b[3] == 0:
		return nil, errors.New("it begins with NUL bytes: it is damaged, or UTF-32; save it again as UTF-8")
	case bytes.HasPrefix(b, []byte{0xfe, 0xff}), b[0] == 0:
		return binary.BigEndian, nil
	case bytes.HasPrefix(b, []byte{0xff, 0xfe}), b[1] == 0:
		return binary.LittleEndian, nil
	}
	return nil, nil
}
