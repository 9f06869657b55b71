// Package heap owns the pace at which the processes of a node collect garbage: with little in
// use memory is spared, with much processor time is.
package heap

import (
	"math"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

// The percentages by which the heap grows from one collection to the next (Go's GOGC). At rest
// a few MB are in use, and to collect them takes a few milliseconds; what a larger percentage lets lie
// about, and what it tears to pieces at the start, is then most of the memory of a node's
// agent. While a large table comes in, collections are what costs most.
const (
	PercentOfLittle = 40
	PercentOfMuch   = 200
	// PercentOfRIB replaces PercentOfMuch in the speaker. GoBGP allocates five times as much as it keeps, so each table
	// and each soft reset fills the heap up to the percentage.
	PercentOfRIB = 50
	// burstHeap is the size in bytes below which PercentOfRIB does not apply. It saves collections while a table grows.
	burstHeap = 64 << 20
	// Much is from where on a heap is large, in bytes in use. From here on the first collections of
	// a heap that grows fast are all done.
	Much = 16 << 20
)

// The CPU time of garbage collection is proportional to the allocation rate divided by the percentage. A large heap
// therefore gets PercentOfLittle for each idleBytes that it allocates in a window, which costs under 1 % of a CPU.
const (
	window    = 10 * time.Second
	idleBytes = 10 << 20
)

// percentForRate returns the percentage of a large heap that allocates so many bytes in a window.
func percentForRate(bytes uint64) int {
	return int(min(max(bytes/idleBytes*PercentOfLittle, PercentOfLittle), PercentOfMuch))
}

// pacer selects the percentage from the size of the heap and the allocation rate.
type pacer struct {
	limit int    // the highest percentage above burstHeap
	live  int64  // bytes in use at the last collection
	large bool   // the heap has reached Much, and has not fallen below 3/4 of it since
	start uint64 // bytes allocated before the current window
	level int    // percentForRate of the previous window, or of the current one if that is higher
	burst bool   // the level of the previous window was above PercentOfLittle
}

// newPacer treats the start of the process as a burst.
func newPacer(limit int) *pacer { return &pacer{limit: limit, level: PercentOfMuch, burst: true} }

func (p *pacer) percent() int {
	if p.large {
		return min(p.level, max(p.limit, int(100*(burstHeap-p.live)/p.live)))
	}
	return PercentOfLittle
}

// collected records a collection. allocated counts all bytes since the start of the process.
func (p *pacer) collected(live int64, allocated uint64) {
	p.live = live
	p.large = live >= Much || p.large && live >= Much/4*3
	p.level = max(p.level, percentForRate(allocated-p.start))
}

// windowEnded starts the next window. It reports whether this was the first idle window after a burst.
func (p *pacer) windowEnded(allocated uint64) (release bool) {
	p.level, p.start = percentForRate(allocated-p.start), allocated
	idle := p.level == PercentOfLittle
	release, p.burst = idle && p.burst, !idle
	return release
}

// pace adapts the percentage for the life of the process. After each burst, such as the start or a list of all pods, it
// returns the unused heap to the kernel; an idle runtime would keep it for minutes. With a large heap that takes up to
// a second, so it waits for an idle window. pace is called once.
func pace(window time.Duration, limit int) {
	var mu sync.Mutex
	p := newPacer(limit)
	debug.SetGCPercent(p.percent())
	update := func(f func()) {
		mu.Lock()
		defer mu.Unlock()
		was := p.percent()
		if f(); p.percent() != was { // SetGCPercent stops the world
			debug.SetGCPercent(p.percent())
		}
	}
	AfterEachCollection(func() { update(func() { p.collected(Live(), allocated()) }) })
	var tick func()
	tick = func() {
		var release bool
		if update(func() { release = p.windowEnded(allocated()) }); release {
			debug.FreeOSMemory()
		}
		time.AfterFunc(window, tick)
	}
	time.AfterFunc(window, tick)
}

// allocated returns the bytes that the process has allocated on the heap since its start.
func allocated() uint64 { return metric("/gc/heap/allocs:bytes") }

func metric(name string) uint64 {
	s := []metrics.Sample{{Name: name}}
	metrics.Read(s)
	if s[0].Value.Kind() != metrics.KindUint64 {
		return 0
	}
	return s[0].Value.Uint64()
}

// Live is the heap that the last collection found in use, in bytes; 0 before the first.
func Live() int64 { return int64(min(metric("/gc/heap/live:bytes"), math.MaxInt64/2)) }

// AfterEachCollection calls f some time after each garbage collection: the finalizer of an
// object that nothing refers to runs then, and makes the next one.
func AfterEachCollection(f func()) {
	type sentinel struct{ _ [16]byte } // not one of the tiny objects, which are collected in batches
	var arm func()
	arm = func() {
		runtime.SetFinalizer(&sentinel{}, func(*sentinel) {
			f()
			arm()
		})
	}
	arm()
}
