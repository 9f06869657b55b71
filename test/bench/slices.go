package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// sliceTime is the least CPU time of a slice. The speed of a shared machine changes little within a few slices.
const sliceTime = 2 * time.Millisecond

// side is one of the paths of a comparison.
type side struct {
	*wire
	name    string        // empty for the side that is compared with all others
	helpers []int         // processes that forward the packets, such as wireguard-go
	warmUp  time.Duration // the time for which a new connection runs before it is measured
}

// cpuTime returns the CPU time of the calling thread and the helpers. A veth delivers a packet in a softirq of the
// sending thread, so this covers the whole path. A kernel with CONFIG_IRQ_TIME_ACCOUNTING omits the softirqs.
func (s side) cpuTime() (time.Duration, error) {
	microseconds, err := threadTime()
	if err != nil {
		return 0, err
	}
	sum := time.Duration(microseconds * 1e3)
	for _, pid := range s.helpers {
		t, err := exactCPUOf(pid)
		if err != nil {
			return 0, err
		}
		sum += t
	}
	return sum, nil
}

// slice repeats step for sliceTime. It returns the CPU time of all steps and of the median one. The median ignores the
// steps that refill the CPU's caches after another side or another program has run.
func (s side) slice(step func() error) (used, typical time.Duration, err error) {
	began, err := s.cpuTime()
	if err != nil {
		return 0, 0, err
	}
	var steps []float64
	for used < sliceTime {
		if err := step(); err != nil {
			return 0, 0, err
		}
		now, err := s.cpuTime()
		if err != nil {
			return 0, 0, err
		}
		steps = append(steps, float64(now-began-used))
		used = now - began
	}
	return used, time.Duration(median(steps)), nil
}

// compareSlices compares the first side with each other one. The sides take turns on one core, for about the CPU
// time each per side.
func (b *bench) compareSlices(ctx context.Context, name string, sides []side, p pattern, each time.Duration) error {
	var helpers []int
	for _, s := range sides {
		helpers = append(helpers, s.helpers...)
	}
	// A connection's cost depends on its hash buckets and its place in memory, so the connections are replaced often.
	const redials = 20
	var turns [][]float64
	err := onOneCore(helpers, func() error {
		for range redials {
			more, err := alternate(sides, p, each/redials)
			if err := errors.Join(err, ctx.Err()); err != nil {
				return err
			}
			turns = append(turns, typicalTurn(more))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s, %s: %w", name, p.name, err)
	}
	b.compareTurns(name+", "+p.name, p.unit, sides, turns)
	return nil
}

// typicalTurn merges turns that share their connections, and so are no independent samples. The result has the median
// of the first side, and the median of its ratios to each other side.
func typicalTurn(turns [][]float64) []float64 {
	typical := make([]float64, len(turns[0]))
	for k := range typical {
		var firsts, ratios []float64
		for _, values := range turns {
			firsts = append(firsts, values[0])
			ratios = append(ratios, values[0]/values[k])
		}
		typical[k] = median(firsts) / median(ratios)
	}
	return typical
}

// compareTurns reports the first side against each other one. A turn has one value for each side.
func (b *bench) compareTurns(name, unit string, sides []side, turns [][]float64) {
	for k := 1; k < len(sides); k++ {
		c := &Comparison{Name: name, Versus: sides[k].name, Unit: unit}
		for _, values := range turns {
			c.add(values[0], values[k])
		}
		b.compare(c)
		b.say("%s against %s: %.3f (%.3f to %.3f) in %d turns", c.Name, c.Versus, c.Ratio, c.RatioLow, c.RatioHigh, len(turns))
	}
}

// alternate opens new connections, and runs turns of one slice per side.
func alternate(sides []side, p pattern, each time.Duration) (turns [][]float64, err error) {
	steps := make([]func() error, len(sides))
	for _, k := range rand.Perm(len(sides)) {
		open, err := sides[k].openStreams(p.streams)
		if err != nil {
			return nil, err
		}
		defer open.close()
		steps[k] = func() error { return p.step(open) }
		// The first slice has TCP's slow start.
		for end, first := time.Now().Add(sides[k].warmUp), true; first || time.Now().Before(end); first = false {
			if _, _, err := sides[k].slice(steps[k]); err != nil {
				return nil, err
			}
		}
	}
	for left := each * time.Duration(len(sides)); left > 0; {
		values := make([]float64, len(sides))
		for _, k := range rand.Perm(len(sides)) { // a fixed order would let a side profit from its predecessor's caches
			used, typical, err := sides[k].slice(steps[k])
			if err != nil {
				return nil, err
			}
			values[k] = p.value(typical)
			left -= used
		}
		turns = append(turns, values)
	}
	return turns, nil
}

// onOneCore runs f on a thread that shares one core with the given processes.
func onOneCore(pids []int, f func() error) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return fmt.Errorf("read the CPU affinity: %w", err)
	}
	core := 0
	for !all.IsSet(core) {
		core++
	}
	one.Set(core)
	err := setAffinity(pids, &one)
	if err == nil {
		err = f()
	}
	return errors.Join(err, setAffinity(pids, &all))
}

// setAffinity moves the calling thread and all threads of the processes to the cores.
func setAffinity(pids []int, cores *unix.CPUSet) error {
	if err := unix.SchedSetaffinity(0, cores); err != nil {
		return fmt.Errorf("set the CPU affinity: %w", err)
	}
	for _, pid := range pids {
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		if err != nil {
			return err
		}
		for _, thread := range threads {
			id, err := strconv.Atoi(thread.Name())
			if err == nil {
				err = unix.SchedSetaffinity(id, cores)
			}
			if err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("set the CPU affinity of process %d: %w", pid, err)
			}
		}
	}
	return nil
}
