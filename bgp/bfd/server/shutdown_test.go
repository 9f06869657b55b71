package server

import (
	"syscall"
	"testing"
	"time"

	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// TestShutdown_Timing checks that the peer receives AdminDown only if no process takes over the session and no agent runs.
func TestShutdown_Timing(t *testing.T) {
	a, b := newHosts(t)
	process := a.start()
	b.start()
	a.want(addrA, addrB, "bfd0")
	b.want(addrB, addrA, "bfd0")
	a.await("up", addrB, up)
	before := b.await("up", addrA, up)

	// systemctl restart
	_ = process.Process.Signal(syscall.SIGHUP)
	_ = process.Wait()
	process = a.start()
	a.requireUndisturbed(b, before)

	// kubectl delete pod
	_ = process.Process.Signal(syscall.SIGTERM)
	next := a.start()
	_ = process.Wait()
	a.requireUndisturbed(b, before)

	// kubectl delete pod, and the next pod starts late
	_ = next.Process.Signal(syscall.SIGTERM)
	_ = next.Wait()
	if s := b.await("parked", addrA, func(s control.Session) bool { return s.Detection > 2*time.Minute }); s.State != bfd.Up || s.Detection != parkedMult*parkedTx {
		t.Fatalf("the peer's session is not Up with a long detection time: %+v", s)
	}
	next = a.start()
	b.await("back at its timers", addrA, func(s control.Session) bool { return s.Detection < 2*time.Minute })
	a.requireUndisturbed(b, before)

	// The host shuts down.
	a.stopAgent()
	_ = next.Process.Signal(syscall.SIGTERM)
	if err := next.Wait(); err != nil {
		t.Errorf("exit after SIGTERM: %v", err)
	}
	if s := b.await("down", addrA, func(s control.Session) bool { return s.State != bfd.Up }); s.PeerState != bfd.AdminDown || s.Losses != 0 {
		t.Errorf("the peer did not receive AdminDown: %+v", s)
	}

	a.startAgent()
	a.want(addrA, addrB, "bfd0")
	a.start()
	b.await("up again", addrA, up)
}
