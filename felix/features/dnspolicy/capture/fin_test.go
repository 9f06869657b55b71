package capture

import (
	"bytes"
	"testing"
)

func TestEndsAnswer(t *testing.T) {
	if endsAnswer([]byte{0, 60}) || endsAnswer([]byte{0x40, 0, 1447: 0}) || !endsAnswer([]byte{4, 0, 1025: 0}) {
		t.Error("a length prefix and a part of a long answer must not get FIN, and a whole answer must")
	}
}

// FuzzFIN checks that the changed packet has the same one's complement sum.
func FuzzFIN(f *testing.F) {
	for _, checksum := range []byte{0, 0x12, 0xff} {
		v4 := []byte{0: 0x45, 3: 44, 9: 6, 32: 0x50, 33: flagPSH, 36: checksum, 37: checksum, 43: 1}
		v6 := []byte{0: 0x60, 5: 24, 6: 6, 52: 0x50, 53: flagPSH, 56: checksum, 57: checksum, 63: 1}
		if withFIN(v4) == nil || withFIN(v6) == nil {
			f.Fatal("a segment with PSH is not changed")
		}
		f.Add(v4)
		f.Add(v6)
	}
	sum := func(b []byte) (n int) {
		for i, c := range b {
			n += int(c) << (8 - i%2*8)
		}
		return n % 0xffff
	}
	f.Fuzz(func(t *testing.T, packet []byte) {
		if out := withFIN(packet); out != nil && (bytes.Equal(out, packet) || sum(out) != sum(packet)) {
			t.Errorf("%x became %x", packet, out)
		}
	})
}
