package main

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Later parts start programs from the same thread, which would inherit a single core.
func TestOneCoreIsUndone(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	cores := func() int {
		var set unix.CPUSet
		if err := unix.SchedGetaffinity(0, &set); err != nil {
			t.Fatal(err)
		}
		return set.Count()
	}
	before := cores()
	failure := errors.New("the measurement failed")
	err := onOneCore(nil, func() error {
		if got := cores(); got != 1 {
			t.Errorf("the measurement has %d cores", got)
		}
		return failure
	})
	if !errors.Is(err, failure) || cores() != before {
		t.Errorf("error %v and %d cores, want %v and %d", err, cores(), failure, before)
	}
}

func TestPatternValues(t *testing.T) {
	if got := onePacket.value(200 * time.Microsecond); math.Abs(got-10) > 1e-9 {
		t.Errorf("20 packets in 200 µs: %v µs each", got)
	}
	if got := bulk(8).value(time.Millisecond); math.Abs(got-8.388608) > 1e-9 {
		t.Errorf("1 MiB in 1 ms: %v %s", got, perCore)
	}
}

// The medians of the two sides are equal here, but the second side has twice the value in most turns.
func TestTypicalTurnKeepsThePairs(t *testing.T) {
	got := typicalTurn([][]float64{{1, 2}, {2, 4}, {3, 1}})
	if want := []float64{2, 4}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestOtherBuild(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "causeway"), nil, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		dir, part     string
		update, valid bool
	}{
		{dir, "encap", false, true},
		{dir, "encap", true, false},
		{dir, "", false, false},
		{dir, "policy", false, false},
		{t.TempDir(), "encap", false, false},
	} {
		var b bench
		err := b.setOtherBuild(c.dir, []string{c.part}, c.update)
		if (err == nil) != c.valid || (b.twinName() == otherBuild) != c.valid {
			t.Errorf("%+v: error %v, the second lab is %q", c, err, b.twinName())
		}
	}
}
