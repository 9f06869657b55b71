package erratum

import (
	"testing"

	"golang.org/x/sys/unix"
)

// TestSocketIsFoundOnce keeps a duplicate of each result, as peekNotification does. The search must not follow them.
func TestSocketIsFoundOnce(t *testing.T) {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(socket)
	found := 0
	for fd := range sockets(fullScan, func(fd int) bool { return cookie(fd) == cookie(socket) }) {
		dup, err := duplicate(fd)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { unix.Close(dup) })
		if found++; found > 1 {
			break
		}
	}
	if found != 1 {
		t.Errorf("the socket was found %d times, want once", found)
	}
}
