package server

import (
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// TestShutdownDuringHandover completes a handover after shutdown has begun. The previous process takes the sessions
// back, so shutdown must not park or disable them.
func TestShutdownDuringHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Config{Log: slog.New(slog.DiscardHandler)})
		var up control.Session
		up.PeerDiscr, up.PeerState = 1, bfd.Up
		s.discrs = map[uint32]*session{1: {reported: up}}
		done := make(chan struct{})
		go func() {
			s.shutdown(t.Context())
			close(done)
		}()
		synctest.Wait()
		s.standby.Store(true)
		<-done
		if s.stopping {
			t.Error("shutdown has ended the sessions, although the previous process still runs")
		}
	})
}
