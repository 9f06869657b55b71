package egress

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// TestRefreshTimes moves the addresses of both families in short succession. The pass for one must not use up a
// repetition of the other.
func TestRefreshTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const step = 10 * time.Millisecond
		f := newFlows(&Config{}, nil)
		got := map[family][]time.Duration{}
		for now := time.Duration(0); now < time.Minute; now += step {
			switch now {
			case 0:
				f.schedule(ipv4, []slot{1}, nil, false)
			case step:
				f.schedule(ipv6, []slot{1}, nil, false)
			case time.Second:
				f.schedule(ipv6, nil, []slot{1}, false)
			}
			for s := range f.takeRefreshes(false) {
				got[s.family] = append(got[s.family], now)
			}
			time.Sleep(step)
			synctest.Wait()
		}
		for of, want := range map[family][]time.Duration{
			ipv4: {0, 500 * time.Millisecond, 2 * time.Second, 6 * time.Second},
			ipv6: {step, step + 500*time.Millisecond},
		} {
			if !slices.Equal(got[of], want) {
				t.Errorf("family %v is refreshed at %v, want %v", of, got[of], want)
			}
		}
		if due := f.takeRefreshes(true); len(due) != 1 || !due[familySlot{ipv4, 1}] {
			t.Errorf("the periodic pass refreshes %v, want the slot that is in use", due)
		}
	})
}

// TestLostRefresh_Slow drops the first two refresh packets of an idle connection of each family.
func TestLostRefresh_Slow(t *testing.T) {
	l := newLab(t)
	l.c.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	idle := l.openConnections()
	run(t, l.b.ns, fmt.Sprintf(`table inet lose { chain c { type filter hook prerouting priority -400;
		meta l4proto tcp ip ttl %[1]d limit rate 1/day burst 2 packets drop
		meta l4proto tcp ip6 hoplimit %[1]d limit rate 1/day burst 2 packets drop
	}; }`, refreshTTL), "nft", "-f", "-")

	l.setReachable(l.a, false)
	l.deliverTo(l.b)
	l.awaitHolder(l.b, l.c)
	for _, c := range idle {
		c.exchange(t, 1000) // the server sends first
	}
}

// TestRefreshAfterRestart_Slow ends the client's agent after a failover, before a refresh has reached the new holder.
func TestRefreshAfterRestart_Slow(t *testing.T) {
	l := newLab(t)
	l.c.addPod(via(first))
	l.awaitHolder(l.a, l.nodes()...)
	idle := l.openConnections()
	run(t, l.b.ns, fmt.Sprintf(`table inet lose { chain c { type filter hook prerouting priority -400;
		meta l4proto tcp ip ttl %[1]d drop
		meta l4proto tcp ip6 hoplimit %[1]d drop
	}; }`, refreshTTL), "nft", "-f", "-")
	l.setReachable(l.a, false)
	l.deliverTo(l.b)
	l.awaitHolder(l.b, l.c)

	l.c.stop()
	run(t, l.b.ns, "delete table inet lose", "nft", "-f", "-")
	l.c.start()
	l.c.sync(l.snap, true)
	for _, c := range idle {
		c.exchange(t, 1000) // the server sends first
	}
}
