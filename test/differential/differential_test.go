package differential

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/sandbox"
)

const (
	defaultSeed   = 15802 // see TestShortRunCoverage
	defaultEvents = 360
	binVar        = "CAUSEWAY_TEST_BIN" // read by package scenario
)

var (
	seedFlag   = flag.Uint64("seed", defaultSeed, "seed of the events; 0: that of CAUSEWAY_TEST_SEED")
	eventsFlag = flag.Int("events", defaultEvents, "number of events, divided among the fabrics")
	fabricFlag = flag.String("fabric", "", "names of the fabrics, separated by commas; default: all")
	kindsFlag  = flag.String("kinds", "", "kinds of events besides replace, separated by commas; default: all")
	binFlag    = flag.String("bin", cmp.Or(os.Getenv(binVar), "../../bin"), "directory of the programs, absolute or relative to this package")
	waitFlag   = flag.Duration("wait", time.Minute, "how long the fabrics may differ after an event")
)

func TestMain(m *testing.M) {
	lab.Reexec()
	os.Exit(m.Run())
}

// selected returns the items that a flag names, or all for an empty flag.
func selected[T any](t *testing.T, list string, all []T, name func(T) string) []T {
	t.Helper()
	if list == "" {
		return all
	}
	var names []string
	for _, item := range all {
		names = append(names, name(item))
	}
	var out []T
	for want := range strings.SplitSeq(list, ",") {
		i := slices.Index(names, want)
		if i < 0 {
			t.Fatalf("%q is not one of %s", want, strings.Join(slices.Compact(names), ", "))
		}
		out = append(out, all[i])
	}
	return out
}

// TestDifferential_Slow gives all peers the long hold time, and omits the silence events.
func TestDifferential_Slow(t *testing.T) { differential(t, false) }

// TestDifferential_Timing also lets hold timers expire during the other faults.
func TestDifferential_Timing(t *testing.T) { differential(t, true) }

func differential(t *testing.T, withSilence bool) {
	t.Setenv(binVar, *binFlag)
	seed := cmp.Or(*seedFlag, sandbox.Seed())
	tops := selected(t, *fabricFlag, topologies, func(top topology) string { return top.Name })
	kinds := selected(t, *kindsFlag, slices.Concat(changes, faults), func(k kind) string { return string(k) })
	if *eventsFlag < 1 {
		t.Fatalf("-events is %d; must be 1 or more", *eventsFlag)
	}
	count := (*eventsFlag + len(tops) - 1) / len(tops)
	t.Logf("seed %d, %d events for each of %d fabrics", seed, count, len(tops))
	name := t.Name()
	together(t, tops, func(t *testing.T, top topology) {
		initial, events := generate(top, seed, count, kinds)
		if !withSilence {
			events = slices.DeleteFunc(events, func(e event) bool { return e.kind == silence })
			top.Peers = slices.Clone(top.Peers)
			for i := range top.Peers {
				top.Peers[i].ShortHold = false
			}
		}
		repeat := fmt.Sprintf("go test ./test/differential -run %s -seed %d -fabric %s -events %d -kinds '%s'", name, seed, top.Name, count, *kindsFlag)
		run(t, top, initial, events, repeat)
	})
}

// TestSilence_Timing lets the hold timer of a peer expire. Routes change before, during and after the silence.
func TestSilence_Timing(t *testing.T) {
	t.Setenv(binVar, *binFlag)
	seed := sandbox.Seed()
	t.Log("seed", seed)
	together(t, topologies, func(t *testing.T, top topology) {
		initial, events := generate(top, seed, 15, changes)
		i := slices.IndexFunc(top.Peers, func(p peer) bool { return p.ShortHold })
		silent := pathKey{peer: top.Peers[i].N}
		events = slices.Insert(events, 10, event{kind: silence, pathKey: silent, ends: true})
		events = slices.Insert(events, 5, event{kind: silence, pathKey: silent})
		repeat := fmt.Sprintf("CAUSEWAY_TEST_SEED=%d go test ./test/differential -run %s", seed, t.Name())
		run(t, top, initial, events, repeat)
	})
}

// together runs a subtest for each fabric, all at once. They mostly wait, and t.Parallel would run only one per CPU.
func together(t *testing.T, tops []topology, test func(*testing.T, topology)) {
	var running sync.WaitGroup
	for _, top := range tops {
		running.Go(func() {
			t.Run(top.Name, func(t *testing.T) { test(t, top) })
		})
	}
	running.Wait()
}

// run compares the fabrics after each event. repeat is the command that a failure prints.
func run(t *testing.T, top topology, initial state, events []event, repeat string) {
	t.Helper()
	p := newPair(t, top, initial)
	for i := range len(events) + 1 { // the first comparison precedes all events
		began := time.Now()
		if err := step(t, p, events[:i]); err != nil {
			t.Fatalf("after event %d: %v\n%s\nto repeat: %s", i, err, history(p, events[:i]), repeat)
		}
		if took := time.Since(began); took > time.Second && i > 0 {
			t.Logf("event %d took %s: %s", i, took.Round(100*time.Millisecond), events[i-1])
		}
	}
}

// staleFor is how long a killed daemon's routes stay in place before they are compared. No marker shows that
// a router keeps a route. The time includes the first failed attempt to reconnect.
const staleFor = 2500 * time.Millisecond

// step injects the last of events, if any, and compares the fabrics.
func step(t *testing.T, p *pair, events []event) error {
	t.Helper()
	var e event
	if len(events) > 0 {
		e = events[len(events)-1]
		ctx, cancel := context.WithTimeout(t.Context(), lab.Slow(time.Minute))
		defer cancel()
		if err := p.inject(ctx, t, e); err != nil {
			return err
		}
		if e.isFault() && !p.running(e.peer) && p.hasRoutes(e.peer) {
			time.Sleep(staleFor)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), lab.Slow(*waitFlag))
	defer cancel()
	if err := p.compare(ctx); err != nil {
		return err
	}
	return p.checkNoReset(e)
}

// history describes the last events, and the state that they led to.
func history(p *pair, events []event) string {
	var b strings.Builder
	b.WriteString("last events:\n")
	for i := max(0, len(events)-10); i < len(events); i++ {
		fmt.Fprintf(&b, "  %d %s\n", i+1, events[i])
	}
	var paths []string
	for key, a := range p.paths {
		paths = append(paths, fmt.Sprintf("  %s from peer%d, path %d: %+v", key.Prefix, key.peer, key.ID, a))
	}
	slices.Sort(paths)
	fmt.Fprintf(&b, "paths of the peers:\n%s\nready Services: %v\nfaults by peer (0 is the node): %v", strings.Join(paths, "\n"), p.services, p.faults)
	return b.String()
}
