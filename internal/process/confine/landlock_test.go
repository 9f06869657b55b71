package confine

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// TestLandlock runs a shell in the speaker's sandbox. The shell can connect only to the allowed ports and signal only
// itself, if the kernel's Landlock version supports these restrictions.
func TestLandlock(t *testing.T) {
	abi := landlockABI()
	t.Logf("version %d of Landlock", abi)
	if abi == 0 {
		if _, err := confined(t, "true", Ports{}); !errors.Is(err, errNoLandlock) {
			t.Errorf("got %v, want %v", err, errNoLandlock)
		}
		return
	}
	port := func() uint16 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		return uint16(l.Addr().(*net.TCPAddr).Port)
	}
	peer, service := port(), port()
	other := exec.Command("sleep", "infinity") // not the test process: some of its threads are in the sandbox
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = other.Process.Kill(); _ = other.Wait() })
	connect := func(port uint16) string { return fmt.Sprintf("exec 3<>/dev/tcp/127.0.0.1/%d", port) }
	for _, c := range []struct {
		script string
		may    bool
	}{
		{connect(peer), true},
		{connect(service), abi < abiPorts},
		{"kill -0 $$", true},
		{fmt.Sprintf("kill -0 %d", other.Process.Pid), abi < abiScopes},
	} {
		out, err := confined(t, c.script, Ports{Listen: []uint16{179}, Connect: []uint16{peer}})
		if (err == nil) != c.may {
			t.Errorf("%s: %v %s; want it to work: %v", c.script, err, out, c.may)
		}
	}
	if out, err := confined(t, connect(service), Ports{}); err != nil {
		t.Errorf("without a list of ports: %v %s", err, out)
	}
}

func confined(t *testing.T, script string, ports Ports) (out []byte, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // the sandboxed thread must exit with the goroutine
		shell, openErr := os.Open("/bin/bash")
		if err = openErr; err != nil {
			return
		}
		defer shell.Close()
		dir, openErr := os.Open(t.TempDir())
		if err = openErr; err != nil {
			return
		}
		defer dir.Close()
		if err = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
			return
		}
		if err = landlock(shell, dir, ports); err != nil {
			return
		}
		cmd := exec.Command("/bin/bash", "-c", script)
		cmd.Stdin = dir // the sandbox cannot open /dev/null
		out, err = cmd.CombinedOutput()
	}()
	<-done
	return out, err
}
