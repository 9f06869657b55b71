package gobgp

import (
	"context"
	"strings"
	"testing"
	"time"
)

// slowStop is a speaker that runs on for a while after the agent has decided to end it, as on an overloaded node.
type slowStop struct{ Instance }

func (s slowStop) Stop(ctx context.Context, graceful bool) error {
	time.Sleep(3 * time.Second)
	return s.Instance.Stop(ctx, graceful)
}

func withSlowStop(c *Config) {
	start := c.Start
	c.Start = func(ctx context.Context) (Instance, error) {
		inst, err := start(ctx)
		return slowStop{inst}, err
	}
}

// TestStopWhilePeersReturn stops a restarted agent at several times before and after its session starts.
// The second router never connects.
func TestStopWhilePeersReturn(t *testing.T) {
	for delay := 100 * time.Millisecond; delay < 3*time.Second; delay += 700 * time.Millisecond {
		runSimulated(t, delay.String(), func(t *testing.T, l *lab) {
			tor := l.router(65001)
			l.router(65002)
			l.advertise(ownBlock)
			tor.start()
			tor.fake.keepStale(ownBlock)
			events := tor.monitor()
			l.start(withSlowStop, func(c *Config) { c.Restarting = true })
			time.Sleep(delay)
			l.end()
			time.Sleep(time.Second) // the router notices the end of the session
			if strings.Contains(events.String(), "deleted") {
				t.Errorf("the router has deleted the node's block:\n%s", events)
			}
		})
	}
}
