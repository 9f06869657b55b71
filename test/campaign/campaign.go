// Package campaign applies random, overlapping faults to a lab of three nodes and two ToRs while probes run, and
// checks the invariants of docs/internals/architecture.md after each round. README.md describes its use.
package campaign

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/causeway-net/causeway/test/lab"
)

// Config selects the faults of a run. Faults or Duration is required.
type Config struct {
	Setup
	Seed      uint64
	Stream    uint64        // labs with one seed and different streams get different faults
	Faults    int           // how many to apply
	Duration  time.Duration // replaces Faults: the first round that begins after this time is the last
	Kinds     []string      // the kinds of fault; empty: all
	Except    []string      // kinds to omit
	KeepGoing bool          // continue with the next round after unexcused packets
	// MaxExcused lowers the percentage of packets that may be under an excuse. The default limits hold for any seed.
	MaxExcused float64
}

const (
	faultsPerRound = 30
	roundLength    = 12 * time.Second // faults begin within this time
)

// Kinds returns the names of all kinds of fault.
func Kinds() (names []string) {
	for _, k := range slices.Concat(faultKinds, wireGuardFaults, egressFaults, drainFaults, podStreamFaults, flowFaults, dnsFaults, balancerFaults, persistentFaults, linkFaults) {
		names = append(names, k.name)
	}
	return names
}

// Run builds a lab and applies the faults in rounds. The seed determines the faults and their planned times.
func Run(ctx context.Context, cfg Config) (totals Totals, err error) {
	if cfg.PodStream && cfg.API == nil {
		return totals, errors.New("pod-stream: choose a lab with Kubernetes")
	}
	if cfg.Persistent && cfg.API == nil {
		return totals, errors.New("persistent: choose a lab with Kubernetes")
	}
	kinds := slices.Concat(faultKinds, choose(cfg.WireGuard, wireGuardFaults, nil), choose(cfg.Egress, egressFaults, nil),
		choose(cfg.Egress || cfg.Balancer, drainFaults, nil), choose(cfg.PodStream, podStreamFaults, nil),
		choose(cfg.Flows, flowFaults, nil), choose(cfg.DNS, dnsFaults, nil), choose(cfg.Balancer, balancerFaults, nil),
		choose(cfg.Persistent, persistentFaults, nil), choose(cfg.Links, linkFaults, nil))
	kinds = slices.DeleteFunc(kinds, func(k faultKind) bool { return len(cfg.Kinds) > 0 && !slices.Contains(cfg.Kinds, k.name) })
	if len(kinds) < len(cfg.Kinds) {
		return totals, fmt.Errorf("kinds %q: choose from %q", cfg.Kinds, Kinds())
	}
	for _, name := range cfg.Except {
		if !slices.Contains(Kinds(), name) {
			return totals, fmt.Errorf("kind %q to omit: choose from %q", name, Kinds())
		}
	}
	except := slices.Clone(cfg.Except)
	for _, s := range cfg.surroundings() {
		except = append(except, s.omits...)
	}
	if kinds = slices.DeleteFunc(kinds, func(k faultKind) bool { return slices.Contains(except, k.name) }); len(kinds) == 0 {
		return totals, errors.New("all kinds of fault are omitted")
	}
	err = withTestbed(ctx, cfg.Setup, true, func(ctx context.Context, b *testbed) error {
		random := rand.New(rand.NewPCG(cfg.Seed, cfg.Stream))
		if err := b.checkOffload(ctx); err != nil {
			return err
		}
		b.noteStandingProblems()
		var failures []error
		end := time.Now().Add(cfg.Duration)
		if cfg.Duration > 0 {
			cfg.Faults = math.MaxInt
		}
		for round := 1; totals.Faults < cfg.Faults; round++ {
			began := time.Now()
			if cfg.Duration > 0 && began.After(end) {
				cfg.Faults = totals.Faults + faultsPerRound
			}
			faults := b.plan(random, kinds, min(faultsPerRound, cfg.Faults-totals.Faults))
			totals.Faults += len(faults)
			// The agent of the last node runs until the last round, so that leaks add up.
			fresh := b.hosts[choose(totals.Faults == cfg.Faults, len(b.hosts)-1, round%(len(b.hosts)-1))]
			err := b.runRound(ctx, faults, fresh)
			packets, wrong := b.checkPackets(ctx, began)
			totals.Add(packets)
			if err != nil || wrong != nil {
				failure := fmt.Errorf("seed %d, round %d: %w\n  faults of the round:%s", cfg.Seed, round, errors.Join(err, wrong), b.history.describe(began, time.Now()))
				if err != nil || !cfg.KeepGoing {
					return errors.Join(append(failures, failure)...)
				}
				fmt.Fprintln(b.Out, failure)
				failures = append(failures, fmt.Errorf("seed %d: round %d failed", cfg.Seed, round))
			}
			fmt.Fprintf(b.Out, "round %d took %s; so far %s\n", round, time.Since(began).Round(time.Second), totals)
		}
		b.printOffloaded()
		if len(cfg.Kinds) > 0 && cfg.MaxExcused == 0 {
			fmt.Fprintln(b.Out, "the excused share has no limit, because -kinds may select only faults with an excuse")
		} else {
			failures = append(failures, totals.checkExcusedShare(cfg.MaxExcused))
		}
		return errors.Join(failures...)
	})
	return totals, err
}

// plan draws the faults of a round. Each round uses a random subset of the kinds (swarm testing): rare combinations
// become frequent, and most rounds have no fault that excuses a loss.
func (b *testbed) plan(random *rand.Rand, kinds []faultKind, count int) []*fault {
	withExcuses := random.IntN(3) == 0
	share := max(1.0/3, 4/float64(len(kinds)))
	var subset []faultKind
	for len(subset) == 0 {
		for _, k := range kinds {
			x, excused := excuseFor(event{kind: k.name}, nil)
			if random.Float64() < share && (withExcuses || len(kinds) < len(faultKinds) || !excused || x.scope.narrow()) {
				subset = append(subset, k)
			}
		}
		withExcuses = true
	}
	persistent := slices.DeleteFunc(slices.Clone(kinds), func(k faultKind) bool { return !k.persistent() })
	faults := make([]*fault, count)
	for i := range faults {
		kind := subset[random.IntN(len(subset))]
		if len(persistent) > 0 && i%4 == 0 { // they must overlap with every subset
			kind = persistent[random.IntN(len(persistent))]
		}
		faults[i] = &fault{
			testbed: b, kind: kind, host: b.hosts[random.IntN(len(b.hosts)-choose(kind.restartsAgent, 1, 0))],
			delay: time.Duration(random.Int64N(int64(lab.Slow(roundLength)) * int64(count) / faultsPerRound)), variant: random.IntN(1 << 20), fraction: random.Float64(),
		}
	}
	return faults
}

// runRound applies the faults, waits for the lab to recover, and checks the state of the nodes.
func (b *testbed) runRound(ctx context.Context, faults []*fault, fresh *host) error {
	began := time.Now()
	var injected, cni sync.WaitGroup
	for _, f := range faults {
		f.cni = &cni
		injected.Go(func() {
			sleep(ctx, f.delay)
			if err := f.kind.inject(ctx, f); err != nil {
				b.failed.add(fmt.Errorf("apply %s: %w", f.kind.name, err))
			}
		})
	}
	injected.Wait()
	cni.Wait()
	for _, check := range []func(context.Context) error{
		func(context.Context) error { return b.failed.err() },
		func(ctx context.Context) error { return b.awaitConverged(ctx, repairTime) },
		b.checkCaptures,
		b.checkSources,
		b.checkAddresses,
		b.checkConnections,
		b.checkPersistent,
		b.checkOffload,
		b.checkUnusualRoutes,
		b.checkNextHops,
		b.checkGrowth,
		func(ctx context.Context) error { return b.awaitRecovery(ctx, began) },
		func(ctx context.Context) error { return b.checkFreshAgent(ctx, fresh) },
		func(ctx context.Context) error { return b.awaitRecovery(ctx, began) },
		b.checkPodStream,
		b.checkLinks,
		b.checkCaptures,
		b.checkSources,
		func(context.Context) error { return b.failed.err() },
	} {
		if err := check(ctx); err != nil {
			return err
		}
	}
	return nil
}
