package sockfilter

import (
	"errors"
	"testing"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

func TestEqual(t *testing.T) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(pair[0])
	defer unix.Close(pair[1])
	if err := Attach(pair[1], Equal(bpf.LoadAbsolute{Off: 1, Size: 1}, 'a', 'c')...); err != nil {
		t.Fatal(err)
	}
	for packet, accepted := range map[string]bool{"-a-": true, "-b-": false, "-c-": true, "a": false} {
		if _, err := unix.Write(pair[0], []byte(packet)); err != nil {
			t.Fatal(err)
		}
		n, err := unix.Read(pair[1], make([]byte, 8))
		if accepted && n != len(packet) || !accepted && !errors.Is(err, unix.EAGAIN) {
			t.Errorf("%q: read %d bytes, error %v", packet, n, err)
		}
	}
}
