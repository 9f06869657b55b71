package scenario

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/causeway-net/causeway/test/lab"
)

var (
	frrTimers    = regexp.MustCompile(`(?m)^ timers bgp .*\n`)
	frrInstance  = regexp.MustCompile(`(?m)^router bgp .*\n`)
	birdHoldTime = regexp.MustCompile(`(?m)^\thold time \d+;`)
)

// UpWithLongHoldTime is Up with the routers of [LongHoldTime].
func UpWithLongHoldTime(t *testing.T, name string, change ...func(*lab.Options)) *Fabric {
	t.Helper()
	return UpFile(t, LongHoldTime(t, shipped(name)), change...)
}

// LongHoldTime copies the directory of a topology file, and returns the path of the file's copy. Its routers have a hold
// time of 90 s, because a stalled machine can expire the usual 9 s. They still send a KEEPALIVE every 3 s.
func LongHoldTime(t *testing.T, path string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Dir(path))); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*.conf"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		config, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		config = frrTimers.ReplaceAll(config, nil)
		config = frrInstance.ReplaceAll(config, []byte("$0 timers bgp 3 90\n"))
		config = birdHoldTime.ReplaceAll(config, []byte("\thold time 90; keepalive time 3;"))
		if err := os.WriteFile(file, config, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, filepath.Base(path))
}
