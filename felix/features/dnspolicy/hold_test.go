package dnspolicy

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/capture"
	"github.com/causeway-net/causeway/felix/features/dnspolicy/parser"
	"github.com/causeway-net/causeway/felix/policy"
	"github.com/causeway-net/causeway/felix/policy/enforce"
	"github.com/causeway-net/causeway/internal/match/domain"
)

var podAddr = netip.MustParseAddr("10.0.0.1")

// stalled is a Learner whose backend writes nothing until resume is closed.
type stalled struct {
	enforce.Backend
	resume chan struct{}
	holder *holder
	stop   func()       // ends the writers
	waits  atomic.Int32 // running calls of Wait

	mu       sync.Mutex
	released []uint32
}

func (*stalled) Apply(*policy.Delta) {}
func (*stalled) InSync()             {}

// Wait ignores the deadline, so that only a batch's timer can release its answers.
func (s *stalled) Wait(ctx context.Context, _ ...string) error {
	s.waits.Add(1)
	defer s.waits.Add(-1)
	select {
	case <-s.resume:
		return nil
	case <-ctx.Done():
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return ctx.Err()
	}
	<-s.resume
	return nil
}

// resumer is an Enforcer that calls a function at Resume.
type resumer func()

func (resumer) ReconsiderCut(netip.Addr) {}
func (r resumer) Resume()                { r() }

func newStalled(t *testing.T) *stalled {
	s, l := &stalled{resume: make(chan struct{})}, New(features.Env{Log: slog.New(slog.DiscardHandler), StateDir: t.TempDir()}, resumer(nil))
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = l.runSaves(t.Context()) })
	t.Cleanup(tasks.Wait)
	b := l.Wrap(s)
	b.Apply(&policy.Delta{
		Chains:    []policy.Chain{{IPv4: []policy.Rule{{Action: policy.Allow, Dst: policy.Peer{Domains: domain.NewSet("a.test")}}}}},
		Endpoints: []policy.Endpoint{{Interface: "cali1", Addresses: []netip.Addr{podAddr}, Egress: policy.Path{Tiers: []policy.Tier{{Chains: []policy.ChainID{{}}}}}}},
	})
	b.InSync()
	s.holder = newHolder(l, s.release)
	s.stop = s.holder.start()
	t.Cleanup(s.stop)
	return s
}

func (s *stalled) release(ids []uint32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.released = append(s.released, ids...)
	return nil
}

// receive handles a packet that completes an answer for name, or no answer.
func (s *stalled) receive(id uint32, udp bool, name domain.Names) {
	var result parser.Result
	if name != "" {
		result.Answers = []parser.Answer{{Chain: name, Records: []parser.Record{{Addr: netip.MustParseAddr("192.0.2.1")}}}}
	}
	v := s.holder.l.learn([]capture.Packet{{Kind: capture.Answer, ID: id, Link: 1, Dst: podAddr, UDP: udp}}, result, time.Now())
	s.holder.add(v.held)
	_ = s.release(v.ready)
}

func (s *stalled) wantReleased(t *testing.T, want ...uint32) {
	t.Helper()
	synctest.Wait()
	if slices.Sort(s.released); !slices.Equal(s.released, want) {
		t.Errorf("released %v, want %v", s.released, want)
	}
}

func TestAnswersWaitForTheKernel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStalled(t)
		s.receive(1, false, "a.test")
		s.receive(2, false, "") // a retransmission
		s.receive(3, true, "a.test")
		s.receive(4, true, "other.test")
		s.wantReleased(t, 4)
		close(s.resume)
		s.wantReleased(t, 1, 2, 3, 4)
		if w := s.holder.l.Faults().Messages(); len(w) > 0 {
			t.Error(w)
		}
	})
}

func TestStalledBackendDoesNotStopDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStalled(t)
		s.receive(1, true, "a.test")
		s.holder.close()
		s.receive(2, true, "a.test")
		s.wantReleased(t, 1, 2)
		if w := s.holder.l.Faults().Messages(); len(w) != 1 || !strings.Contains(w[0], "before their addresses were allowed: the write to the kernel took more than 2s; raise") {
			t.Errorf("warnings: %q", w)
		}
		close(s.resume)
		s.wantReleased(t, 1, 2)
	})
}

func TestStopEndsWaitingWriters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStalled(t)
		s.receive(1, true, "a.test")
		s.wantReleased(t)
		if n := s.waits.Load(); n != 1 {
			t.Errorf("%d writers wait for the backend, want 1", n)
		}
		s.stop()
		if n := s.waits.Load(); n != 0 {
			t.Errorf("%d writers still wait for the backend", n)
		}
		s.wantReleased(t, 1)
	})
}

// TestStallAfterHeartbeat stalls the reader twice. Only both stalls together exceed the kernel's timeout.
func TestStallAfterHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const stall = capture.HeartbeatTimeout * 2 / 3
		l := newStalled(t).holder.l
		l.heartbeat(func() error {
			time.Sleep(stall)
			return nil
		})
		time.Sleep(stall)
		l.heartbeat(func() error { return nil })
		if n := l.Status().Overruns; n != 1 {
			t.Errorf("%d overruns, want 1", n)
		}
	})
}

func TestLifetime(t *testing.T) {
	for ttl, want := range map[uint32]time.Duration{0: 42 * time.Second, 300: 312 * time.Second, 1<<31 - 1: 168*time.Hour + 12*time.Second} {
		if got := lifetime(ttl, 10*time.Second); got != want {
			t.Errorf("TTL %d: %s, want %s", ttl, got, want)
		}
	}
}
