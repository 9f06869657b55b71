package heap

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

func TestPacer(t *testing.T) {
	const mb = 1 << 20
	const windowEnds = -1
	p := newPacer(PercentOfMuch)
	var total uint64
	for _, step := range []struct {
		what      string
		allocates uint64
		live      int64 // found by a collection, or windowEnds
		percent   int
		release   bool
	}{
		{"a quiet start is released", mb, windowEnds, PercentOfLittle, true},
		{"but only once", mb, windowEnds, PercentOfLittle, false},
		{"a small heap is busy", 100 * mb, 5 * mb, PercentOfLittle, false},
		{"it grows, below Much", 10 * mb, 13 * mb, PercentOfLittle, false},
		{"it reaches Much", 10 * mb, 16 * mb, PercentOfMuch, false},
		{"it shrinks a little", 10 * mb, 13 * mb, PercentOfMuch, false},
		{"the busy window ends", 0, windowEnds, PercentOfMuch, false},
		{"the next window has just begun", mb, 100 * mb, PercentOfMuch, false},
		{"it had moderate churn", 30 * mb, windowEnds, 120, false},
		{"the churn continues", 25 * mb, windowEnds, 80, false},
		{"the churn ends", mb, windowEnds, PercentOfLittle, true},
		{"a large heap changes slowly", 15 * mb, 100 * mb, PercentOfLittle, false},
		{"and is not released again", 0, windowEnds, PercentOfLittle, false},
		{"a burst raises the percentage at its first collection", 40 * mb, 100 * mb, 160, false},
		{"and at its second", 160 * mb, 100 * mb, PercentOfMuch, false},
		{"the heap becomes small", 40 * mb, 5 * mb, PercentOfLittle, false},
		{"the window of the burst ends", 0, windowEnds, PercentOfLittle, false},
		{"every burst is released", 0, windowEnds, PercentOfLittle, true},
	} {
		total += step.allocates
		release := false
		if step.live == windowEnds {
			release = p.windowEnded(total)
		} else {
			p.collected(step.live, total)
		}
		if p.percent() != step.percent || release != step.release {
			t.Fatalf("%s: %d %% and release %t, want %d %% and %t", step.what, p.percent(), release, step.percent, step.release)
		}
	}
}

func TestPacerLimit(t *testing.T) {
	p := newPacer(PercentOfRIB)
	for live, want := range map[int64]int{Much: PercentOfMuch, burstHeap / 2: 100, burstHeap: PercentOfRIB, 10 * burstHeap: PercentOfRIB} {
		if p.collected(live, 100*idleBytes); p.percent() != want {
			t.Errorf("a busy heap of %d bytes has %d %%, want %d %%", live, p.percent(), want)
		}
	}
}

// TestPace checks with the real runtime that an idle process returns a burst's memory to the kernel.
func TestPace(t *testing.T) {
	pace(500*time.Millisecond, PercentOfMuch)
	table := make([]byte, 2*Much)
	percent := func() uint64 { return metric("/gc/gogc:percent") }
	wait := sandbox.Wait{}
	if !wait.Reached(func() bool {
		garbage = make([]byte, 10*idleBytes)
		runtime.GC()
		return percent() == PercentOfMuch
	}) {
		t.Fatalf("busy: %d %%; %d bytes are in use", percent(), Live())
	}
	garbage = nil
	held := func() uint64 {
		return metric("/memory/classes/heap/objects:bytes") + metric("/memory/classes/heap/free:bytes")
	}
	if !wait.Reached(func() bool { return percent() == PercentOfLittle && held() < 3*Much }) {
		t.Fatalf("idle: %d %%; the heap holds %d bytes for %d in use", percent(), held(), Live())
	}
	runtime.KeepAlive(table)
}

var garbage []byte

func TestAfterEachCollection(t *testing.T) {
	var n atomic.Int32
	AfterEachCollection(func() { n.Add(1) })
	if !collectUntil(func() bool { return n.Load() >= 3 }) {
		t.Fatalf("called %d times", n.Load())
	}
	if Live() == 0 {
		t.Error("no live heap")
	}
}

// collectUntil runs the garbage collector until done returns true, and reports whether it did so in time.
func collectUntil(done func() bool) bool {
	return sandbox.Wait{}.Reached(func() bool {
		if done() {
			return true
		}
		runtime.GC()
		return false
	})
}
