package overlay

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/felix/routing/dataplane"
	"github.com/causeway-net/causeway/felix/routing/tunnel/probe"
	"github.com/causeway-net/causeway/internal/model"
)

// startWithDefaults starts an agent with the default times, and applies a snapshot. probes may be nil.
func startWithDefaults(t *testing.T, probes Probes, snap *model.Snapshot) *agent {
	n := newNode(t)
	n.configure = func(cfg *Config) {
		cfg.Lead = 0
		cfg.Linger = 0
		cfg.Probes = probes
	}
	a := n.start()
	a.tell()
	a.Overlay.Set(snap)
	a.idle(dataplane.NewOverlay(snap, "a"), "")
	return a
}

// expectBetween checks that a condition is false just before earliest, and true at latest. Both count from now.
func expectBetween(t *testing.T, earliest, latest time.Duration, what string, condition func() bool) {
	t.Helper()
	time.Sleep(earliest - time.Millisecond)
	synctest.Wait()
	if condition() {
		t.Fatalf("%s before %s", what, earliest)
	}
	time.Sleep(latest - earliest + time.Millisecond)
	synctest.Wait()
	if !condition() {
		t.Fatalf("after %s, still waiting until %s", latest, what)
	}
}

func (n *node) tunnelsToC() bool {
	return n.routeTo(prefix("10.1.2.0/26")).Device == model.TunnelVXLAN4.Device()
}

func (n *node) hasNoDevice() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.devices) == 0
}

func TestLeadAndLinger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lead, linger = 500 * time.Millisecond, 2 * time.Second
		a := startWithDefaults(t, nil, cluster(never, never))
		a.Overlay.Set(cluster(never, always))
		expectBetween(t, lead, lead, "the routes use the tunnel", a.tunnelsToC)
		a.Overlay.Set(cluster(never, never))
		synctest.Wait()
		if a.tunnelsToC() {
			t.Error("the routes have not left the tunnel at once")
		}
		expectBetween(t, linger, linger, "the devices are removed", a.hasNoDevice)
	})
}

// TestSilentNodes checks that each step of a change waits for the timeout if no other node replies.
func TestSilentNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout, linger = 5 * time.Minute, 2 * time.Second
		silent := &remotes{sent: map[remoteEnd]probe.State{}}
		a := startWithDefaults(t, silent, cluster(never, never))
		a.Overlay.Set(cluster(never, always))
		expectBetween(t, timeout, timeout+queryInterval, "the routes use the tunnel", a.tunnelsToC)
		a.Overlay.Set(cluster(never, never))
		expectBetween(t, timeout, timeout+linger, "the devices are removed", a.hasNoDevice)
	})
}
