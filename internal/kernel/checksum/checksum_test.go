package checksum

import "testing"

// TestInternet begins with the example of RFC 1071, section 3.
func TestInternet(t *testing.T) {
	head := []byte{0x00, 0x01, 0xf2, 0x03}
	for tail, sum := range map[string]uint16{"\xf4\xf5\xf6\xf7": 0xddf2, "\xf4\xf5\xf6": 0xdcfb} {
		if got := Internet(head, []byte(tail)); got != ^sum {
			t.Errorf("%x%x: got %#x, want %#x", head, tail, got, ^sum)
		}
	}
}
