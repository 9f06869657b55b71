package lossy

import (
	"math"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/lab/traffic"
	"github.com/causeway-net/causeway/test/topology/scenario"
)

// TestLongInjection checks the lab itself, without probes: each fault takes its share of the packets from n1 to n3.
func TestLongInjection(t *testing.T) {
	t.Parallel()
	b := up(t, Options{})
	b.AddPods(t, 1)
	b.PodsTalk(t, time.Minute)
	const headers, size = 48, 1000
	for f, want := range map[Fault]float64{
		{Kind: Node, Device: Nodes[0], Direction: out, Percent: 20}:                  0.2,
		{Kind: Node, Device: Nodes[0], Direction: in, Percent: 20}:                   0,
		{Kind: Uplink, Device: Nodes[2], Direction: in, Percent: 20}:                 0.1,
		{Kind: ToR, Device: ToRs[3], Direction: both, Percent: 20}:                   0.1,
		{Kind: Trunk, Device: ToRs[2], Direction: in, Percent: 100, Above: size - 1}: 0.25,
		{Kind: Trunk, Device: ToRs[2], Direction: in, Percent: 100, Above: size}:     0,
		{Kind: Spine, Device: Spines[1], Direction: both, Percent: 20}:               0.1,
	} {
		b.inject(f)
		s := scenario.Stream(t.Context(), t, traffic.Config{From: b.Pods[0], To: b.Pods[2], Target: b.Pods[2].Address(true), Flows: 400, Size: size - headers})
		eachSecond.Until(t, "2,000 packets are sent", func() bool { return s.Sent() >= 2000 })
		r := s.Stop()
		b.clear(f)
		if got := float64(r.Lost) / float64(r.Sent); math.Abs(got-want) > 0.4*want {
			t.Errorf("%s: lost %.3f of the packets, want %.3f", f, got, want)
		}
	}
}
