package lossy

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab"
)

var (
	faultCount = flag.Int("faults", 100, "number of random faults")
	labCount   = flag.Int("labs", 6, "number of labs that share the random faults; -parallel must be at least as large")
	pairEvery  = flag.Int("pair-every", 16, "one of so many trials has two faults")
	only       = flag.String("only", "", "inject only the random faults whose description matches this regular expression")
	hold       = flag.Duration("hold", 5*time.Second, "time for which a random fault continues after it is named")
)

// goal is the time within which 95 % of the faults must be named.
const goal = 30 * time.Second

func TestUplink_Timing(t *testing.T) {
	b := up(t, Options{Mode: "report"})
	b.awaitIdle()
	b.awaitNamed(b.begin(Fault{Kind: Uplink, Device: Nodes[2], Port: 1, Direction: in, Percent: 10}))
}

func TestLongRandomFaults(t *testing.T) {
	t.Parallel()
	selected := regexp.MustCompile(*only)
	plan := drawPlan(rand.New(rand.NewPCG(*seed, 0)), *faultCount)
	trials := make([]*trial, len(plan))
	shares := map[int][]int{}
	for i, faults := range plan {
		if selected.MatchString(fmt.Sprint(faults)) {
			shares[i%*labCount] = append(shares[i%*labCount], i)
		}
	}
	t.Cleanup(func() { summarize(t, slices.DeleteFunc(trials, func(tr *trial) bool { return tr == nil })) })
	for number, share := range shares {
		t.Run(fmt.Sprint("lab", number), func(t *testing.T) {
			t.Parallel()
			b := up(t, Options{Mode: "report", HashSeed: uint16(number)})
			b.awaitIdle()
			for _, i := range share {
				trials[i] = b.begin(plan[i]...)
				b.watch(trials[i])
				b.end(trials[i])
			}
		})
	}
}

// watch observes a trial until its faults are named, or for a third longer than the goal.
func (b *bed) watch(tr *trial) {
	var atGoal statuses
	b.await(tr, func(s statuses) error {
		elapsed := time.Since(tr.began)
		if atGoal == nil && elapsed > lab.Slow(goal) {
			atGoal = s
		}
		if tr.named() || elapsed > lab.Slow(goal*4/3) {
			return nil
		}
		return errors.New("not named")
	})
	b.t.Logf("%s %s%s", tr.began.Format(time.TimeOnly), tr, atGoal)
	eachSecond.Consistently(b.t, *hold, func() error {
		tr.observe(b.statuses())
		return nil
	})
}

// drawPlan returns count faults. Some entries are pairs on different devices, with at most one spine.
func drawPlan(random *rand.Rand, count int) (plan [][]Fault) {
	for count > 0 {
		faults := []Fault{drawFault(random)}
		if len(plan)%*pairEvery == *pairEvery/2 && count > 1 {
			first, second := faults[0], drawFault(random)
			if first.Device == second.Device || first.Kind == Spine && second.Kind == Spine {
				continue
			}
			faults = append(faults, second)
		}
		plan = append(plan, faults)
		count -= len(faults)
	}
	return plan
}

// drawFault returns a loss of 1 % with the probability 1/4, and a loss of only large packets with 1/5.
func drawFault(random *rand.Rand) Fault {
	f := Fault{Kind: pick(random, Uplink, Uplink, Uplink, Trunk, Trunk, Node, ToR, Spine), Port: random.IntN(2), Direction: both}
	f.Device = pick(random, map[Kind][]*Device{Uplink: Nodes, Node: Nodes, Trunk: ToRs, ToR: ToRs, Spine: Spines}[f.Kind]...)
	if f.Links() != nil {
		f.Direction = pick(random, in, out, both)
	}
	switch n := random.IntN(20); {
	case n < 5:
		f.Percent = 1
	case n < 9:
		f.Percent = pick(random, 100, 5+random.IntN(16))
		f.Above = pick(random, 576, 1000, 1280, 1400, 1496)
	default:
		f.Percent = 2 + random.IntN(19)
	}
	return f
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func summarize(t *testing.T, trials []*trial) {
	groups := map[string][]*result{}
	wrong := 0
	for _, tr := range trials {
		wrong += min(1, len(tr.wrong))
		for _, r := range tr.results {
			for name, member := range map[string]bool{"all": true, string(r.Kind): true, "1 %": r.Percent == 1, "large only": r.Above > 0, "in a pair": len(tr.results) > 1} {
				if member {
					groups[name] = append(groups[name], r)
				}
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		counts, median := tally(groups[name])
		t.Logf("SUMMARY %-14s %3d faults: %v, median %.0f s", name, len(groups[name]), counts, median.Seconds())
	}
	t.Logf("SUMMARY seed %d: %d of %d trials had a wrong report", *seed, wrong, len(trials))
	counts, _ := tally(groups["all"])
	if total := len(groups["all"]); total == 0 || counts["exact"]*100 < total*95 {
		t.Errorf("%d of %d faults were named exactly within %s, want 95 %%", counts["exact"], total, lab.Slow(goal))
	}
}

// tally counts the results by grade, and returns the median time to an exact report.
func tally(results []*result) (counts map[string]int, median time.Duration) {
	counts = map[string]int{}
	var times []time.Duration
	for _, r := range results {
		name := r.best.String()
		if r.best == exact {
			times = append(times, r.after)
			if r.after > lab.Slow(goal) {
				name = "late"
			}
		}
		counts[name]++
	}
	if len(times) == 0 {
		return counts, 0
	}
	slices.Sort(times)
	return counts, times[len(times)/2]
}
