package heap

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
)

// Limit configures the Go runtime's soft memory limit, in bytes.
//
// With GOGC at PercentOfMuch the heap grows to several times the live data, which can be gigabytes under heavy churn.
// The soft limit makes the collector run earlier. A limit too close to the live data would make it run constantly and
// the process miss its deadlines, so the limit rises to 1.5 times the live heap.
type Limit struct {
	// Soft is the lowest value passed to runtime/debug.SetMemoryLimit; 0 means no limit.
	Soft int64
	// Ceiling is the hard memory limit of the process; 0 if unknown.
	Ceiling int64
}

// PaceWithin adapts GOGC, up to PercentOfMuch, and the runtime's memory limit for the life of the process.
func PaceWithin(l Limit) { paceWithin(l, PercentOfMuch) }

// PaceRIBWithin is PaceWithin with PercentOfRIB for large heaps.
func PaceRIBWithin(l Limit) { paceWithin(l, PercentOfRIB) }

func paceWithin(l Limit, percent int) {
	runtime.MemProfileRate = 0 // nothing reads the heap profile, and its table takes over 1 MB
	pace(window, percent)
	set := func() { debug.SetMemoryLimit(l.above(Live())) }
	set()
	AfterEachCollection(set)
}

// above returns the memory limit for a live heap of the given size in bytes.
func (l Limit) above(live int64) int64 {
	if l.Soft <= 0 {
		return math.MaxInt64
	}
	limit := max(l.Soft, live+live/2)
	if l.Ceiling > 0 {
		// Near the ceiling, accept frequent collections to avoid an OOM kill.
		limit = min(limit, max(l.Soft, l.Ceiling-l.Ceiling/8))
	}
	return limit
}

// maxProcs bounds GOMAXPROCS. Each P has caches and a worker of the collector.
const maxProcs = 4

// LimitProcs lowers GOMAXPROCS on a large machine, unless the environment sets it.
func LimitProcs() {
	if os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) > maxProcs {
		runtime.GOMAXPROCS(maxProcs)
	}
}
