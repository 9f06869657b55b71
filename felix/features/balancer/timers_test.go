package balancer

import (
	"log/slog"
	"net/netip"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/features"
	"github.com/causeway-net/causeway/felix/kernel/owned"
	"github.com/causeway-net/causeway/internal/model"
)

// TestSilentMember checks after how many probe intervals a member that does not reply changes its state.
func TestSilentMember(t *testing.T) {
	for name, c := range map[string]struct {
		state    reachability
		isolated bool // no client's packet arrives
		want     map[int]reachability
	}{
		"reachable member":            {reachable, false, map[int]reachability{4: late, 31: unreachable}},
		"member of the last agent":    {starting, false, map[int]reachability{3: late, 31: unreachable}},
		"new member":                  {unknown, false, map[int]reachability{3: unreachable}},
		"reachable member, isolation": {reachable, true, map[int]reachability{}},
		"new member, isolation":       {unknown, true, map[int]reachability{3: unreachable}},
	} {
		var packets uint64
		var notifications int
		p := newProber(ipv4, func() { notifications++ }, func() uint64 { return packets })
		addr := numbered(0, 1, 2)[ipv4]
		members := map[string]netip.Addr{"n1": addr}
		p.set(members, 2)
		p.targets[addr].state = c.state
		changes, previous := map[int]reachability{}, c.state
		for i := range 100 {
			if !c.isolated {
				packets++
			}
			if due, interval := p.takeDue(); len(due) != 1 || interval != 100*time.Millisecond {
				t.Fatalf("%s: probes %v, and then waits %s", name, due, interval)
			}
			if state := p.set(members, 2)["n1"]; state != previous {
				changes[i] = state
				previous = state
			}
			if p.silent(addr) != (i >= 30) {
				t.Fatalf("%s: silent is %t after %d intervals", name, p.silent(addr), i)
			}
		}
		if !reflect.DeepEqual(changes, c.want) || notifications != len(changes) {
			t.Errorf("%s: changes %v with %d notifications, want %v", name, changes, notifications, c.want)
		}
	}
}

// TestProbeRate checks that a node of a large cluster probes each member once in a round, at a limited rate.
func TestProbeRate(t *testing.T) {
	p := newProber(ipv4, func() {}, func() uint64 { return 0 })
	members := map[string]netip.Addr{}
	for i := range 120 {
		members[nodeName(i)] = numbered(0, 1, 1+i)[ipv4]
	}
	p.set(members, 5000)
	for round := range 2 {
		probed := map[netip.Addr]bool{}
		for _, want := range []int{50, 50, 20} {
			due, interval := p.takeDue()
			if len(due) != want || interval != time.Second {
				t.Fatalf("round %d: %d probes in %s, want %d in a second", round, len(due), interval, want)
			}
			for _, addr := range due {
				probed[addr] = true
			}
		}
		if len(probed) != len(members) {
			t.Errorf("round %d has probed %d of %d members", round, len(probed), len(members))
		}
	}
}

// TestWindows follows an address from the removal of a member to the end of its windows.
func TestWindows(t *testing.T) {
	addr := serviceAddr[ipv4]
	declared := map[string][]owned.Object{}
	p := newPlan(func(group string, objects []owned.Object) { declared[group] = objects })
	p.setView(testView(3), tunnelLink{index: 1})
	p.setReach(map[string]reachability{nodeName(1): reachable, nodeName(2): reachable})
	changedAt := time.Unix(1000, 0)
	p.setAddress(addr, []*model.Service{testService("shop", addr, 80, 3)}, changedAt.Add(-time.Second))
	p.update(changedAt.Add(-time.Second))
	p.setAddress(addr, []*model.Service{testService("shop", addr, 80, 2)}, changedAt)
	for _, step := range []struct {
		age, next time.Duration // next is the age at which update must be called again
		sets      []string
	}{
		{0, 30 * time.Second, []string{setChanged, setUnsure}},
		{29 * time.Second, 30 * time.Second, []string{setChanged, setUnsure}},
		{30 * time.Second, 3 * time.Minute, []string{setChanged}},
		{179 * time.Second, 3 * time.Minute, []string{setChanged}},
	} {
		now := changedAt.Add(step.age)
		p.expireMembers(now)
		next := p.update(now)
		var sets []string
		for _, o := range declared[windowsGroup(addr)] {
			sets = append(sets, o.Name)
		}
		if !reflect.DeepEqual(sets, step.sets) || !next.Equal(changedAt.Add(step.next)) || p.members[nodeName(2)] == nil {
			t.Errorf("after %s: the sets %v, the members %v, and the next update at %s", step.age, sets, p.members, next)
		}
	}
	end := changedAt.Add(3 * time.Minute)
	p.expireMembers(end)
	if p.members[nodeName(2)] != nil {
		t.Error("the former member outlasts the windows")
	}
	p.update(end)
	if next := p.update(end.Add(3 * time.Minute)); !next.IsZero() || len(declared[windowsGroup(addr)]) > 0 {
		t.Errorf("without a change: the elements %v, and the next update at %s", declared[windowsGroup(addr)], next)
	}
}

// TestStartTimeout checks how long a node without rules delays the advertisement of its Services.
func TestStartTimeout(t *testing.T) {
	for enabled, want := range map[bool]time.Duration{true: 10 * time.Second, false: 0} {
		synctest.Test(t, func(t *testing.T) {
			b := New(Config{Env: features.Env{Log: slog.New(slog.DiscardHandler), Node: "n0", Namespace: func(func() error) error { return nil }}})
			snap := &model.Snapshot{Nodes: []model.Node{{Name: "n0"}}}
			if enabled {
				snap.BGP.Balancer = testView(1).config
			}
			b.Set(snap)
			var calls atomic.Int32
			b.ServicesInSync()
			b.WhenReady(func() { calls.Add(1) })
			if want > 0 {
				time.Sleep(want - time.Millisecond)
				synctest.Wait()
				if calls.Load() > 0 {
					t.Fatalf("the node is ready before %s", want)
				}
				time.Sleep(time.Millisecond)
			}
			for range 2 {
				synctest.Wait()
				if calls.Load() != 1 {
					t.Errorf("enabled is %t: %d calls, want one", enabled, calls.Load())
				}
				time.Sleep(time.Minute)
			}
		})
	}
}
