package server

import (
	"context"
	"os/signal"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// The sum must stay below the DaemonSet's terminationGracePeriodSeconds.
const (
	// successorTimeout is how long shutdown waits for a new process, with the sessions unchanged.
	successorTimeout = 3 * time.Second
	// confirmTimeout is how long shutdown waits for peers to confirm the new timers or AdminDown. It covers one
	// retransmission.
	confirmTimeout = 1200 * time.Millisecond
)

// The timers of a parked session. They give the peer a detection time of 255 s, which covers the start of a pod. The
// multiplier has most of the increase, because routers limit the interval.
const (
	parkedTx   = time.Second
	parkedMult = 255
)

// RunUntilSignal calls Run until a signal arrives. SIGTERM and SIGINT stop it after shutdown. SIGHUP stops it at once
// and without AdminDown, for a supervisor that starts the next process only after this one has exited.
func (s *Server) RunUntilSignal(ctx context.Context) error {
	ctx, cancel := signal.NotifyContext(ctx, syscall.SIGHUP)
	defer cancel()
	terminated, stop := signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	defer context.AfterFunc(terminated, func() {
		s.shutdown(ctx)
		cancel()
	})()
	return s.Run(ctx)
}

// shutdown returns when the peers no longer depend on this process; the caller then cancels Run. Run must still be
// running. If no other process takes over the sessions in time, their end depends on the agent:
//
//   - While an agent runs, BGP must stay up. AdminDown (RFC 5880, section 6.8.16) should have no effect on BGP (RFC 5882,
//     section 3.2), but FRR 8 and BIRD 2.0 reset the session on every transition from Up to Down. So the sessions are
//     parked: they stay Up with a long detection time, and the next process resumes them.
//   - Without an agent the host is probably shutting down, and nothing would restore the timers. The sessions get
//     AdminDown.
func (s *Server) shutdown(ctx context.Context) {
	s.awaitNone(ctx, successorTimeout, func(st control.Session) bool { return !s.standby.Load() && isUpAtPeer(st) })
	if ctx.Err() != nil {
		return
	}
	s.mu.Lock()
	// The signal can arrive during a handover. runActive sets standby before it resumes the sessions with mu held.
	if s.standby.Load() {
		s.mu.Unlock()
		s.log.Info("the previous process is still running and takes the sessions back")
		return
	}
	s.stopping = true
	if s.receivers != nil && len(s.sessions) > 0 {
		s.parkOrDisable()
	}
	s.mu.Unlock()
	s.poke()
	s.awaitNone(ctx, confirmTimeout, isUnconfirmed)
}

// parkOrDisable prepares the sessions for a time without a BFD process. It is called with mu held.
func (s *Server) parkOrDisable() {
	parked, disabled := 0, 0
	for peer, l := range s.sessions {
		if s.agent != nil && l.park() {
			parked++
			continue
		}
		s.disable(peer)
		disabled++
	}
	if parked > 0 {
		s.log.Info("no process took over the sessions; raising the peers' detection time", "sessions", parked, "detection", parkedMult*parkedTx)
	}
	if disabled > 0 {
		s.log.Info("no process took over the sessions; sending AdminDown", "sessions", disabled)
	}
}

// park raises the peer's detection time (RFC 5880, sections 6.8.3 and 6.8.12). It returns false if the session is not Up.
//
// It changes the configuration too, which is saved. The next process, also of an older release, then restores the timers
// when the agent sends its configuration.
func (l *session) park() bool {
	l.mu.Lock()
	want, state := l.want, l.s.Status().State
	l.mu.Unlock()
	if state != bfd.Up {
		return false
	}
	want.Timers.MinTx = max(want.Timers.MinTx, parkedTx)
	want.Timers.Mult = parkedMult
	l.set(want)
	return true
}

// isUpAtPeer reports whether the peer's session is Up or Init.
func isUpAtPeer(st control.Session) bool { return st.PeerDiscr != 0 && st.PeerState >= bfd.Init }

// isUnconfirmed reports whether the peer has yet to confirm the timers of a parked session, or AdminDown.
func isUnconfirmed(st control.Session) bool {
	if st.State == bfd.Up {
		return st.Polling
	}
	return isUpAtPeer(st)
}

// awaitNone waits until no open session of this process matches, or until the timeout.
func (s *Server) awaitNone(ctx context.Context, timeout time.Duration, match func(control.Session) bool) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for s.anySession(match) {
		select {
		case <-ctx.Done():
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (s *Server) anySession(match func(control.Session) bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.discrs {
		if !l.isClosed() && match(l.last()) {
			return true
		}
	}
	return false
}
