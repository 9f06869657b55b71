package cache

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/causeway-net/causeway/internal/model"
)

func TestCostOfAnAnswer(t *testing.T) {
	n := newPods(t, 100, DefaultLimits)
	first := n.learn(0, "a.test", 1)
	if d := n.sync(); len(d.NewSets) != 1 || len(d.Chains) != 1 || len(d.Chains[0].IPv4) != 2 { // with the rule for one-way connections
		t.Errorf("first address: %+v", d)
	}
	if v := n.learn(0, "a.test", 1); v != first || len(n.journal) > 0 || !n.sync().Empty() {
		t.Error("a repeated answer causes a write")
	}
	if v := n.learn(0, "a.example.org", 3); v != 0 || len(n.journal) > 0 || !n.sync().Empty() {
		t.Error("an answer without a rule causes a write")
	}
	if v, d := n.learn(0, "a.test", 2), n.sync(); v <= first || len(d.ChangedSets) != 1 || len(d.Chains) > 0 {
		t.Errorf("second address: version %d, %+v", v, d)
	}
	if n.setPod(100, 100, ""); len(n.sync().Chains) > 0 {
		t.Error("a new pod rewrites the policy's chain")
	}
}

func TestRestartIsSilent(t *testing.T) {
	n := newPods(t, 5, DefaultLimits)
	for pod := range 5 {
		n.learn(pod, "a.test", pod)
	}
	n.sync()
	before := n.kernel
	n.now = n.now.Add(time.Hour)
	if n.restart(); !reflect.DeepEqual(before, n.kernel) {
		t.Errorf("before: %+v\nafter: %+v", before, n.kernel)
	}
	n.advance(59 * time.Second)
	n.wantOpen(true, 1, 1)
	n.advance(time.Second)
	n.wantOpen(false, 1, 1)
}

func TestConnectionKeepsItsName(t *testing.T) {
	n := newPods(t, 1, DefaultLimits)
	n.learn(0, "a.test", 1)
	n.learn(0, "a.test", 2)
	n.advance(time.Minute)
	n.advance(Retention + time.Second)
	n.sweep(1)
	n.sync()
	n.restart()
	n.wantOpen(false, 0, 1, 2)
	if got := n.Pod(podAddr(0)).Resolutions(); len(got) != 1 || got[0].Addr != target(1) || !got[0].Expired {
		t.Errorf("got %+v, want only the expired address in use", got)
	}
}

func TestEpoch(t *testing.T) {
	n := newPods(t, 1, DefaultLimits)
	n.learn(0, "a.test", 1)
	n.SetEpoch(1, n.now)
	n.learn(0, "a.test", 2)
	n.wantOpen(false, 0, 1)
	n.restart()
	n.SetEpoch(1, n.now)
	n.wantOpen(true, 0, 2)
}

func TestLimits(t *testing.T) {
	for _, limits := range []Limits{{Client: 100, Node: 1000}, {Client: 1000, Node: 101}} {
		n := newPods(t, 2, limits)
		n.learn(1, "a.test", 0)
		for i := range 1000 { // they must not displace allowed addresses
			n.learn(0, "a.example.org", 1000+i)
		}
		for i := range 200 {
			n.learn(0, "a.test", i)
		}
		n.wantOpen(true, 0, 0, 149)
		n.wantOpen(false, 0, 150)
		n.learn(1, "a.test", 1)
		n.sweep(0)
		n.wantOpen(true, 0, 0, 149)
		n.wantOpen(false, 0, 1)
		n.wantOpen(true, 1, 0, 1)
		if c := n.Pod(podAddr(0)); c.LimitReached.IsZero() || !c.Resolved(target(1))[0].Evicted || !n.Pod(podAddr(1)).LimitReached.IsZero() {
			t.Errorf("%+v: the limit is not reported for the right pod", limits)
		}
		n.advance(2 * settle)
		if n.sweep(0); n.OverLimit() {
			t.Errorf("%+v: %+v remain", limits, n.usage)
		}
	}
}

func TestManyNamesOfOneAddress(t *testing.T) {
	n := newPods(t, 1, DefaultLimits)
	n.setPolicy("second", "", false, allow("api.example.org"))
	n.sync()
	n.learn(0, "api.example.org", 1)
	for i := range 1000 {
		n.learn(0, fmt.Sprintf("bucket%d.test", i), 1)
	}
	if n.usage.Allowed != namesPerAddress {
		t.Errorf("%d entries", n.usage.Allowed)
	}
	n.setPolicy("names", "", false)
	n.wantOpen(true, 0, 1)
}

func TestDeletedPod(t *testing.T) {
	n := newPods(t, 2, DefaultLimits)
	for pod := range 2 {
		n.learn(pod, "a.test", 1)
		n.engine.RemoveEndpoint(model.PolicyEndpointID{Name: fmt.Sprint(pod)})
	}
	n.sync()
	n.engine.RemovePolicy(model.PolicyID{Kind: model.PolicyGlobal, Name: "names"})
	n.setPod(2, 1, "")
	n.sync()
	n.advance(0)
	if n.LastOwner(podAddr(0)).Resolved(target(1)).Live() != "a.test" || n.LastOwner(podAddr(1)) != nil {
		t.Error("the names must stay until another pod has the address")
	}
	if n.advance(2 * departedFor); !n.Empty() {
		t.Error("the names stay for ever")
	}
}
