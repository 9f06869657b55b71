package veth

import (
	"fmt"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/sandbox"
)

// isRunning uses an ioctl, because a netlink query makes newer kernels activate the link.
func isRunning(t *testing.T, socket int, name string) bool {
	t.Helper()
	request, err := unix.NewIfreq(name)
	if err == nil {
		err = unix.IoctlIfreq(socket, unix.SIOCGIFFLAGS, request)
	}
	if err != nil {
		t.Fatal(err)
	}
	return request.Uint16()&unix.IFF_RUNNING != 0
}

// TestRunningAfterWire checks that the host's first packet to a new pod is not dropped.
func TestRunningAfterWire(t *testing.T) { testRunningAfterWire(t, 20) }

func TestRunningAfterManyWires_Slow(t *testing.T) { testRunningAfterWire(t, 200) }

func testRunningAfterWire(t *testing.T, pods int) {
	w := newWirer(t)
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(socket)
	for i := range pods {
		s := spec(t, fmt.Sprint("running", i), sandbox.Pod(t))
		remove(t, w, s)
		wire(t, w, s)
		if !isRunning(t, socket, s.HostName) {
			t.Errorf("pod %d: the host end is not running", i)
		}
	}
}
