package wireguard

import (
	"testing"
	"time"
)

// TestSize runs the size test for a minute over paths that carry packets up to a limit.
func TestSize(t *testing.T) {
	const mtu = 1440
	for _, c := range []struct {
		name          string
		before, after int // the limit in each half
		busy, failed  bool
		most          int // probes
	}{
		{name: "an idle peer", before: mtu, after: mtu, most: 1},
		{name: "a narrow path", before: 1400, after: 1400, failed: true, most: 30},
		{name: "it is repaired", before: 1400, after: mtu, most: 20},
		{name: "it narrows under traffic", before: mtu, after: 1400, busy: true, failed: true, most: 30},
		{name: "the peer's agent is down", most: 4},
	} {
		var s sizeTest
		probes, bytes := 0, int64(0)
		for step := range 120 {
			now, limit := time.Unix(1, 0).Add(time.Duration(step)*wakeStep), [2]int{c.before, c.after}[step/60]
			if c.busy {
				bytes += mtu
			}
			if size := s.next(now, mtu, bytes, 2); size > 0 {
				if probes, bytes = probes+1, bytes+int64(size); size <= limit {
					s.replied(now)
				}
			}
		}
		if s.failed() != c.failed || probes > c.most {
			t.Errorf("%s: failed %t after %d probes", c.name, s.failed(), probes)
		}
	}
}
