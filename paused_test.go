package causeway_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestRepeatIfPaused(t *testing.T) {
	// pause stops one of the processes that read the clock. Their parent is the script's other child.
	const pause = `pid=$(pgrep -n -P $(pgrep -P $PPID | grep -vx $$)); kill -STOP $pid; sleep 0.3; kill -CONT $pid; `
	if out, err := exec.Command("chrt", "--fifo", "2", "true").CombinedOutput(); err != nil {
		t.Skipf("pauses are not measured without real-time priority: %v: %s", err, out)
	}
	for _, c := range []struct {
		name, first, second string
		status, runs        int
	}{
		{"a pass with a pause", pause + "exit 0", "exit 4", 0, 1},
		{"a failure without a pause", "exit 3", "exit 0", 3, 1},
		{"a failure with a pause", pause + "exit 3", "exit 0", 0, 2},
		{"two failures", pause + "exit 3", "exit 4", 4, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			log := filepath.Join(t.TempDir(), "log")
			script := `echo run; if [ -e "$0" ]; then ` + c.second + "; else " + c.first + "; fi"
			cmd := exec.Command("deploy/scripts/repeat-if-paused", log, "sh", "-c", script, log)
			out, _ := cmd.CombinedOutput()
			if status := cmd.ProcessState.ExitCode(); status != c.status || string(out) != strings.Repeat("run\n", c.runs) {
				t.Errorf("status %d and output %q, want status %d and %d runs", status, out, c.status, c.runs)
			}
			if text, _ := os.ReadFile(log); strings.Contains(string(text), "was paused") != (c.runs == 2) {
				t.Errorf("the log is %q after %d runs", text, c.runs)
			}
		})
	}
}
