package client

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/cni-plugin/wire"
)

// TestWaitForAbsentAgent checks how long a request waits for an agent that was ready.
func TestWaitForAbsentAgent(t *testing.T) {
	for _, c := range []struct {
		name, command string
		absent, waits time.Duration
		code          int
	}{
		{"the agent has just stopped", "DEL", 0, wire.Away, 1},
		{"most of the time is over", "DEL", wire.Away - time.Second, time.Second, 1},
		{"the time is over", "DEL", wire.Away, 0, 1},
		{"the ready file stays fresh", "DEL", -wire.Away / 2, wire.Away, 1},
		{"STATUS succeeds meanwhile", "STATUS", wire.Away - time.Second, 0, 0},
		{"STATUS fails afterwards", "STATUS", wire.Away, 0, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			socket := filepath.Join(t.TempDir(), "cni.sock")
			began := time.Now()
			if err := os.WriteFile(wire.ReadyFile(socket), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := wire.MarkReady(wire.ReadyFile(socket), began.Add(-c.absent)); err != nil {
				t.Fatal(err)
			}
			code, stdout, _ := run(map[string]string{"CNI_COMMAND": c.command}, `{"socket":"`+socket+`"}`)
			if waited := time.Since(began); code != c.code || waited != c.waits {
				t.Errorf("%s: exit %d after %v, want %d after %v: %s", c.name, code, waited, c.code, c.waits, stdout)
			}
		})
	}
}
