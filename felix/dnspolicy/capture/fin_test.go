package capture

import (
	"bytes"
	"testing"
)

// FuzzFIN checks that the changed packet has the same one's complement sum.
func FuzzFIN(f *testing.F) {
	for _, checksum := range []byte{0, 0x12, 0xff} {
		v4 := []byte{0: 0x45, 3: 42, 9: 6, 33: flagPSH, 36: checksum, 37: checksum, 41: 1}
		v6 := []byte{0: 0x60, 5: 22, 6: 6, 53: flagPSH, 56: checksum, 57: checksum, 61: 1}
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
