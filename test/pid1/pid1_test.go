package pid1

import (
	"fmt"
	"os/signal"
	"testing"

	"golang.org/x/sys/unix"
)

func TestStartResetsIgnoredSignals(t *testing.T) {
	for _, s := range []unix.Signal{unix.SIGHUP, unix.SIGINT} {
		signal.Ignore(s)
		pid, err := Start(t.TempDir(), "sh", []string{"/bin/sh", "-c", fmt.Sprintf("kill -%d $$", s)}, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		var status unix.WaitStatus
		if _, err := unix.Wait4(pid, &status, 0, nil); err != nil {
			t.Fatal(err)
		}
		if status.Signal() != s {
			t.Errorf("the child survived the signal %q", s)
		}
	}
}
