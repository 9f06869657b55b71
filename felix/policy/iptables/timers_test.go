package iptables_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/policy/iptables"
)

// startWithDefaults programs the sample with the agent's timers. It must run in a synctest bubble.
func (r *rig) startWithDefaults(t *testing.T) *iptables.Reconciler {
	t.Helper()
	rec, err := iptables.New(iptables.Config{Family: r.family, Kernel: r.kernel, Log: discard()})
	if err != nil {
		t.Fatal(err)
	}
	runs(t, rec.Run)
	synctest.Wait()
	rec.Set(iptables.Filter, sample())
	synctest.Wait()
	return rec
}

// repairedAfter lets the time d pass, and reports whether the chain cali-a has its rules.
func (r *rig) repairedAfter(d time.Duration) bool {
	time.Sleep(d)
	synctest.Wait()
	return len(r.chain(iptables.Filter, "cali-a")) == 2
}

const flushChain = "*filter\n-F cali-a\nCOMMIT\n"

// Legacy iptables has no notifications. Its resync is due every 30 s, with a jitter of a tenth.
func TestResyncInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := fakeRig(iptables.IPv4, iptables.Legacy)
		r.startWithDefaults(t)
		for _, gap := range []struct{ early, late time.Duration }{
			{26 * time.Second, 7 * time.Second},
			{20 * time.Second, 13 * time.Second},
		} {
			r.must(t, flushChain)
			if r.repairedAfter(gap.early) {
				t.Fatal("the resync is early")
			}
			if !r.repairedAfter(gap.late) {
				t.Fatal("the resync is late")
			}
		}
	})
}

// A reported change is repaired at once, but at most once in a second.
func TestRepairRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := fakeRig(iptables.IPv4, iptables.NFT)
		r.startWithDefaults(t)
		r.must(t, flushChain)
		if !r.repairedAfter(0) {
			t.Fatal("the first repair waits")
		}
		r.must(t, flushChain)
		if r.repairedAfter(time.Second - time.Millisecond) {
			t.Fatal("two repairs within a second")
		}
		if !r.repairedAfter(time.Millisecond) {
			t.Fatal("no repair after a second")
		}
	})
}

// A held lock is tried six times in a round, with growing pauses. The next round follows without a resync.
func TestLockBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := fakeRig(iptables.IPv4, iptables.NFT)
		want := []int64{0, 10, 30, 70, 150, 310, 410}
		var attempts []int64 // milliseconds after the start
		start := time.Now()
		r.kernel.breakIt = func(_ []byte, run func() error) error {
			attempts = append(attempts, time.Now().UnixMilli()-start.UnixMilli())
			if len(attempts) < len(want) {
				return &iptables.RestoreError{Message: "Another app is currently holding the xtables lock"}
			}
			return run()
		}
		rec := r.startWithDefaults(t)
		if waitErr(t, rec) == nil {
			t.Error("Wait does not report the failed round")
		}
		if !r.repairedAfter(time.Second) || !slices.Equal(attempts, want) {
			t.Errorf("attempts at %v ms, want %v; status: %v", attempts, want, rec.Status().Err)
		}
	})
}

// lateWatch is a Kernel whose first subscription fails.
type lateWatch struct {
	iptables.Kernel
	failed atomic.Bool
}

func (k *lateWatch) Watch(ctx context.Context, ready func(), changed func([]iptables.Change)) error {
	if !k.failed.Swap(true) {
		return errors.New("no buffer space available")
	}
	return k.Kernel.Watch(ctx, ready, changed)
}

// A failed subscription is opened again after 5 s, and the changes of that time are repaired.
func TestWatchIsRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := fakeRig(iptables.IPv4, iptables.NFT)
		r.kernel.Kernel = &lateWatch{Kernel: r.kernel.Kernel}
		rec := r.startWithDefaults(t)
		r.must(t, flushChain)
		if r.repairedAfter(4*time.Second) || rec.Status().Watched {
			t.Fatal("the subscription works before its restart")
		}
		if !r.repairedAfter(time.Second) || !rec.Status().Watched {
			t.Fatal("the restart has not repaired the chain")
		}
	})
}
