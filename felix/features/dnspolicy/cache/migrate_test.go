package cache

import (
	"testing"
	"time"
)

func TestAnswersMoveWithTheirPod(t *testing.T) {
	from, to := newPods(t, 1, DefaultLimits), newPods(t, 2, DefaultLimits)
	from.learn(0, "expired.test", 1)
	from.advance(50 * time.Second)
	from.learn(0, "cached.test", 2)
	from.learn(0, "a.example.org", 3)
	from.advance(20 * time.Second)
	pod := to.Pod(podAddr(0))
	for range 2 {
		for _, a := range append(from.Pod(podAddr(0)).Export(nil, from.now), Answer{}) {
			to.Import(pod, a, to.now)
		}
	}
	to.sync()
	if got := pod.Resolved(target(1)); len(got) != 1 || !got[0].Expired {
		t.Errorf("got %+v, want the expired name", got)
	}
	to.wantOpen(false, 0, 1, 3)
	to.wantOpen(false, 1, 2)
	to.advance(39 * time.Second)
	to.wantOpen(true, 0, 2)
	to.advance(time.Second)
	to.wantOpen(false, 0, 2)
}
