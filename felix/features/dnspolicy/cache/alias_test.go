package cache

import (
	"fmt"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/match/domain"
)

func (n *node) learnAlias(chain string, lifetime time.Duration) {
	n.now = n.now.Add(time.Millisecond)
	n.LearnAlias(n.Pod(podAddr(0)), domain.Names(chain), lifetime, n.now)
}

func (n *node) wantInherited(pod int, chain domain.Names, want string) {
	n.t.Helper()
	var got []string
	for _, x := range n.Pod(podAddr(pod)).Inherit(chain, 100, n.now) {
		got = append(got, fmt.Sprint(x.Chain, " ", x.Remaining.Round(time.Minute)))
	}
	if fmt.Sprint(got) != "["+want+"]" {
		n.t.Errorf("pod %d, %q: got %q, want %q", pod, chain, got, want)
	}
}

func TestAliases(t *testing.T) {
	n := newPods(t, 2, DefaultLimits)
	n.learnAlias("api.test lb.example", time.Hour)
	n.wantInherited(0, "lb.example edge.example", "api.test lb.example edge.example 1h0m0s")
	n.wantInherited(0, "other.example lb.example", "api.test lb.example 1h0m0s")
	n.wantInherited(0, "www.test lb.example", "") // the answer has the same rule
	n.wantInherited(0, "lb.example api.test", "") // a loop
	n.wantInherited(1, "lb.example", "")

	n.sync()
	n.advance(30 * time.Minute)
	n.wantInherited(0, "lb.example", "api.test lb.example 30m0s")
	n.restart()
	n.wantInherited(0, "lb.example", "api.test lb.example 1h0m0s")
	n.advance(time.Hour)
	n.wantInherited(0, "lb.example", "")
	n.sweep()
	n.sync()
	n.restart()
	n.wantInherited(0, "lb.example", "")

	n.learnAlias("api.test lb.example", time.Hour)
	n.SetEpoch(1, n.now)
	n.wantInherited(0, "lb.example", "")
}

func TestAliasLimits(t *testing.T) {
	n := newPods(t, 1, Limits{Client: 400, Node: 4000})
	n.setPolicy("second", "", false, allow("api.example.org"))
	n.sync()
	n.learnAlias("api.example.org store.example", time.Hour)
	for i := range 100 {
		n.learnAlias(fmt.Sprintf("bucket%d.test store.example", i), 2*time.Hour)
		n.learnAlias(fmt.Sprintf("unused%d.example target%d.example", i, i), 2*time.Hour)
	}
	n.wantInherited(0, "bucket0.test store.example", "api.example.org store.example 1h0m0s")
	n.learnAlias("late.test lb.example", time.Hour)
	n.wantInherited(0, "lb.example", "late.test lb.example 1h0m0s")
	if n.aliasCount > 21 {
		t.Errorf("%d aliases", n.aliasCount)
	}
}

// An agent without aliases reads their records as the epoch.
func TestAliasRecordsKeepTheEpoch(t *testing.T) {
	n := newPods(t, 1, DefaultLimits)
	n.SetEpoch(3, n.now)
	n.learnAlias("api.test lb.example", time.Hour)
	n.SetExtraTTL(time.Minute)
	for _, r := range n.Journal() {
		if r.Client != "" || r.Epoch != 3 {
			t.Errorf("%+v", r)
		}
	}
}

func TestExtraTTLReachesKnownAddresses(t *testing.T) {
	for _, restart := range []bool{false, true} {
		n := newPods(t, 1, DefaultLimits)
		n.SetExtraTTL(time.Hour)
		n.Learn(n.Pod(podAddr(0)), "a.test", target(1), time.Hour+time.Minute, n.now)
		n.SetExtraTTL(0)
		n.sync()
		if restart {
			n.restart()
		}
		n.advance(59 * time.Second)
		n.wantOpen(true, 0, 1)
		n.advance(time.Second)
		n.wantOpen(false, 0, 1)
	}
}
