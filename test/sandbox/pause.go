package sandbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// pausesVar names the directory of deploy/scripts/repeat-if-paused. It is set only in a run that can be repeated.
// The script appends to the file "pauses", and reads the file "repeat" at the end.
const pausesVar = "CAUSEWAY_TEST_PAUSES"

// pauseRecovery is the time after a pause in which BFD and BGP sessions go down and return.
const pauseRecovery = 10 * time.Second

// PausedSince reports whether a pause of a CPU explains an interruption at an unknown time after start.
// It is false in a run that cannot be repeated.
func PausedSince(start time.Time) bool { return paused(start, time.Now()) }

// PausedAt reports whether pauses of a CPU explain the interruptions at all these times.
// It is false without a time, and in a run that cannot be repeated.
func PausedAt(times ...time.Time) bool {
	for _, at := range times {
		if !paused(at, at) {
			return false
		}
	}
	return len(times) > 0
}

// paused reports whether a pause or the recovery from it overlaps a period.
func paused(from, to time.Time) bool {
	dir := os.Getenv(pausesVar)
	if dir == "" {
		return false
	}
	text, _ := os.ReadFile(filepath.Join(dir, "pauses")) // missing until the first pause
	for line := range strings.Lines(string(text)) {
		var begin, end int64
		if _, err := fmt.Sscan(line, &begin, &end); err != nil {
			continue
		}
		if time.UnixMicro(begin).Before(to) && time.UnixMicro(end).Add(pauseRecovery).After(from) {
			return true
		}
	}
	return false
}

// Repeat requests a second run with the same seed, for lost packets or sessions that a pause explains.
// It returns failure if the run cannot be repeated. Never use it for a forbidden, clear or misdelivered packet.
func Repeat(failure error) error {
	dir := os.Getenv(pausesVar)
	if dir == "" {
		return failure
	}
	if err := os.WriteFile(filepath.Join(dir, "repeat"), []byte(failure.Error()+"\n"), 0o600); err != nil {
		return errors.Join(failure, err)
	}
	return nil
}

// Interrupted fails the test for lost packets or sessions. If a pause explains them, it calls [Repeat] instead.
// The test continues, and any other failure of the run is final.
func Interrupted(t testing.TB, explained bool, format string, args ...any) {
	t.Helper()
	text := fmt.Sprintf(format, args...)
	if !explained {
		t.Error(text)
		return
	}
	t.Log("at a pause of a CPU:", text)
	if err := Repeat(fmt.Errorf("%s: %s", t.Name(), text)); err != nil {
		t.Error(err)
	}
}
