package realtime

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
)

func TestLockBinary(t *testing.T) {
	if err := LockBinary(); err != nil {
		t.Fatal(err)
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	code := regexp.MustCompile(`(?s) r-xp .*?\nSize: +(\d+).*?\nRss: +(\d+).*?\nVmFlags:([a-z ]+)`).FindStringSubmatch(string(smaps))
	if code == nil || code[1] != code[2] || !strings.Contains(code[3], " lo ") {
		t.Errorf("the code is not resident and locked: %q", code)
	}
}

// blockedLog blocks each write until resume is closed.
type blockedLog struct {
	resume chan struct{}
	text   strings.Builder
}

func (b *blockedLog) Write(line []byte) (int, error) {
	<-b.resume
	return b.text.Write(line)
}

func TestBlockedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &blockedLog{resume: make(chan struct{})}
		err := WithLog(out, slog.LevelInfo, func(log *slog.Logger) error {
			log.Info("first")
			synctest.Wait()
			for range maxQueuedLines + 7 {
				log.Info("later")
			}
			close(out.resume)
			return nil
		})
		text := out.text.String()
		if n := strings.Count(text, "later"); err != nil || n != maxQueuedLines || !strings.Contains(text, `"count":7}`) {
			t.Errorf("error %v and %d lines, want %d lines and a report of 7 dropped ones:\n%.400s", err, n, maxQueuedLines, text)
		}
	})
}

func TestExitWithBlockedLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := &blockedLog{resume: make(chan struct{})}
		defer close(out.resume)
		err := WithLog(out, slog.LevelInfo, func(log *slog.Logger) error { log.Info("last"); return io.EOF })
		if !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want the error of run", err)
		}
	})
}
