package causeway_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// The environment of the test binary that runs under the script.
const (
	firstRunVar  = "PAUSED_FIRST_RUN"
	secondRunVar = "PAUSED_SECOND_RUN"
	repeatLogVar = "PAUSED_LOG"
)

func TestRepeatIfPaused_Timing(t *testing.T) {
	if os.Getenv(repeatLogVar) != "" {
		playRun(t)
		return
	}
	if out, err := exec.Command("chrt", "--fifo", "2", "true").CombinedOutput(); err != nil {
		t.Skipf("pauses are not measured without real-time priority: %v: %s", err, out)
	}
	for _, c := range []struct {
		first, second string
		passes        bool
		runs          int
	}{
		{"pause", "", true, 1},
		{"pause loss", "", true, 2},
		{"pause loss", "loss", false, 2},
		{"pause loss", "forbidden", false, 2},
		{"pause forbidden", "", false, 1},
		{"pause loss forbidden", "", false, 1},
		{"pause earlier-loss", "", false, 1},
		{"pause later-loss", "", false, 1},
	} {
		t.Run(c.first+", "+c.second, func(t *testing.T) {
			t.Parallel()
			log := filepath.Join(t.TempDir(), "log")
			cmd := exec.Command("deploy/scripts/repeat-if-paused", log, os.Args[0], "-test.v", "-test.run=^TestRepeatIfPaused_Timing$")
			cmd.Env = append(os.Environ(), repeatLogVar+"="+log, firstRunVar+"="+c.first, secondRunVar+"="+c.second)
			out, err := cmd.CombinedOutput()
			seeds := regexp.MustCompile(`seed \d+`).FindAllString(string(out), -1)
			if (err == nil) != c.passes || len(seeds) != c.runs || len(slices.Compact(seeds)) != 1 {
				t.Errorf("error %v; want pass=%t after %d runs with one seed:\n%s", err, c.passes, c.runs, out)
			}
			if text, _ := os.ReadFile(log); strings.Contains(string(text), "lost a packet") != (c.runs == 2) {
				t.Errorf("the log is %q after %d runs", text, c.runs)
			}
		})
	}
}

// playRun is the test that runs under the script.
func playRun(t *testing.T) {
	t.Log("seed", sandbox.Seed())
	steps := os.Getenv(firstRunVar)
	if _, err := os.Stat(os.Getenv(repeatLogVar)); err == nil {
		steps = os.Getenv(secondRunVar)
	}
	offsets := map[string]time.Duration{"loss": 0, "earlier-loss": -time.Hour, "later-loss": time.Hour}
	now := time.Now()
	for step := range strings.FieldsSeq(steps) {
		switch step {
		case "pause":
			// This stops one of the processes that read the clock. Their parent is the script's other child.
			const script = `pid=$(pgrep -n -P $(pgrep -P %d | grep -vx $PPID)); kill -STOP $pid; sleep 0.3; kill -CONT $pid`
			sandbox.Run(t, "sh", "-ec", fmt.Sprintf(script, os.Getppid()))
			now = time.Now()
			sandbox.Until(t, "the pause is recorded", func() bool { return sandbox.PausedAt(now) })
		case "forbidden":
			t.Error("a forbidden packet passed")
		default:
			sandbox.Interrupted(t, sandbox.PausedAt(now, now.Add(offsets[step])), "lost a packet")
		}
	}
}
