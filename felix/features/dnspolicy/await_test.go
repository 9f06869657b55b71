package dnspolicy

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/internal/model"
)

// firstRule adds a pod, and then offers its first rule with names as the enforcer does.
func (s *stalled) firstRule(t *testing.T) (wantApplied func(bool)) {
	l := s.holder.l
	b, ep := l.Wrap(s), policy.Endpoint{Interface: "cali2", Addresses: []netip.Addr{podAddr.Next()}}
	b.Apply(&policy.Delta{Endpoints: []policy.Endpoint{ep}})
	ep.Egress.Tiers = []policy.Tier{{Chains: []policy.ChainID{{}}}}
	var applied atomic.Bool
	l.enforcer = resumer(func() {
		d := &policy.Delta{Endpoints: []policy.Endpoint{ep}}
		if !applied.Load() && l.Ready(d) {
			b.Apply(d)
			applied.Store(true)
		}
	})
	l.enforcer.Resume() // it must not block
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = l.awaitCaptures(t.Context()) })
	t.Cleanup(tasks.Wait)
	synctest.Wait()
	return func(want bool) {
		t.Helper()
		if synctest.Wait(); applied.Load() != want {
			t.Errorf("the rule is applied: %t, want %t", !want, want)
		}
	}
}

// endPass stands for a successful pass of the loop, and returns the captured interfaces.
func (l *Learner) endPass() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.passes.done = l.passes.requested
	l.passes.ended.Broadcast()
	return l.captured()
}

func TestFirstRuleWaitsForTheCapture(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStalled(t)
		l, wantApplied := s.holder.l, s.firstRule(t)
		l.endPass() // without the servers
		wantApplied(false)
		l.Set(&model.Snapshot{})
		time.Sleep(5 * time.Second)
		close(s.resume)
		s.receive(1, true, "a.test") // of another pod
		s.wantReleased(t, 1)
		wantApplied(false)
		if got := l.endPass(); !slices.Contains(got, "cali2") {
			t.Errorf("captured interfaces: %q", got)
		}
		wantApplied(true)
		if w := l.Faults().Messages(); len(w) > 0 {
			t.Error(w)
		}
	})
}

func TestLateCaptureIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStalled(t)
		wantApplied := s.firstRule(t)
		time.Sleep(captureTimeout)
		wantApplied(true)
		if w := s.holder.l.Faults().Messages(); len(w) != 1 || !strings.Contains(w[0], "did not start within 10s") {
			t.Errorf("warnings: %q", w)
		}
	})
}

func TestFailedOrStoppedCaptureDelaysNoRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStalled(t)
		s.holder.l.health.tableErr = errors.New("no module")
		s.firstRule(t)(true)

		s = newStalled(t)
		wantApplied := s.firstRule(t)
		s.holder.l.endWaits()
		wantApplied(true)
	})
}
