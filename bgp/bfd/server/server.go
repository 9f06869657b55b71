// Package server runs BFD sessions: it provides the sockets and timers for the state machines of bgp/bfd.
//
// It runs in a separate process, so that peers do not see a crash or upgrade of the agent or the speaker as a path
// failure. Sessions also survive this process. A restarted process resumes them from a state file, and a process that
// starts while the old one is running gets them by a handover.
package server

import (
	"context"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// Config configures a Server.
type Config struct {
	// Dir is the directory of the control socket and the state file. It must be private to this process and must not
	// survive a reboot.
	Dir string
	Log *slog.Logger
	// NoRealtime is set if this process has no real-time priority. It is reported to the agent.
	NoRealtime bool
}

// Server runs the BFD sessions of one network namespace.
type Server struct {
	cfg Config
	log *slog.Logger

	dirty chan struct{} // signals changes to report to the agent and to save
	// standby is true while the previous process is running. It resumes the sessions if this one exits.
	standby atomic.Bool

	changedMu       sync.Mutex
	changedSessions map[*session]struct{} // sessions that changed since the last report to the agent

	mu        sync.Mutex // taken before any session's mu; guards the fields below
	sessions  map[netip.Addr]*session
	leaving   map[netip.Addr]*session // disabled sessions that still send AdminDown
	discrs    map[uint32]*session
	receivers map[listenPort]*receiver
	gone      []netip.Addr // peers removed since the last report to the agent
	agent     net.Conn     // receives the status changes; nil if no agent is connected
	sendAll   bool
	stopping  bool // shutdown has parked or disabled the sessions; the agent cannot change them
}

// New returns a Server without sessions.
func New(cfg Config) *Server {
	return &Server{cfg: cfg, log: cfg.Log, dirty: make(chan struct{}, 1)}
}

func (s *Server) String() string { return "bfd" }

// Run takes over the sessions of the previous process and runs them until ctx is cancelled. It sends nothing to the
// peers when it returns, so that the next process can resume the sessions. See RunUntilSignal.
func (s *Server) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		successor, err := s.runActive(ctx)
		if err != nil {
			return err
		}
		if successor == nil {
			continue
		}
		s.log.Info("handed the sessions over to another process")
		// Wait while any other process holds the control socket. Resume the sessions when none does, so that they
		// survive a new release that fails to run.
		for successor != nil && ctx.Err() == nil {
			await(ctx, successor)
			successor, _ = net.Dial("unix", s.socket())
		}
	}
	return nil
}

func (s *Server) socket() string { return filepath.Join(s.cfg.Dir, control.SocketName) }

// await blocks until the other end closes c or ctx is cancelled. It then closes c.
func await(ctx context.Context, c net.Conn) {
	defer context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Now()) })()
	_, _ = io.Copy(io.Discard, c)
	c.Close()
}

// runActive takes over the sessions and runs them until ctx is cancelled or another process requests a handover. After
// a handover it returns the connection to that process.
func (s *Server) runActive(ctx context.Context) (successor net.Conn, err error) {
	predecessor := requestHandover(ctx, s.socket(), s.log)
	if predecessor != nil {
		s.standby.Store(true)
		defer predecessor.Close()
		go func() {
			_, _ = io.Copy(io.Discard, predecessor) // until either process closes the connection
			s.standby.Store(false)
		}()
	}
	s.changedSessions = map[*session]struct{}{}
	s.mu.Lock()
	s.sessions, s.leaving, s.discrs, s.receivers = map[netip.Addr]*session{}, map[netip.Addr]*session{}, map[uint32]*session{}, map[listenPort]*receiver{}
	s.gone, s.agent, s.sendAll = nil, nil, false
	s.resume()
	s.mu.Unlock()

	ctx, cancel := context.WithCancel(ctx)
	handover := make(chan net.Conn)
	controlSocket, err := s.open(ctx, s.socket(), handover)
	if err != nil {
		cancel()
		s.suspend()
		return nil, err
	}
	tick := time.NewTicker(touchInterval)
	defer tick.Stop()
	for successor == nil && ctx.Err() == nil {
		select {
		case <-s.dirty:
			s.notifyAgent()
			s.save()
		case <-tick.C:
			s.maintain()
		case successor = <-handover:
		case <-ctx.Done():
		}
	}
	cancel()
	controlSocket.close()
	s.suspend()
	if successor != nil {
		if err := writeResponse(successor, control.Response{HandedOver: true}); err != nil {
			successor.Close() // the handover failed; Run resumes the sessions
			return nil, nil
		}
	}
	return successor, nil
}

// resume restores the sessions from the state file. It is called with mu held.
func (s *Server) resume() {
	states, age, err := readState(s.cfg.Dir)
	if err != nil {
		s.log.Error("cannot read the saved sessions; they restart in state Down", "error", err)
	}
	for _, v := range states {
		l := s.add(v.Wanted, v.Session.LocalDiscr)
		l.port, l.since = v.Port, v.Since
		l.current.multihop = l.configured.multihop || v.MultihopPort
		s.start(l, v.resume(age, rand.Float64))
	}
	if len(states) > 0 {
		s.log.Info("sessions resumed", "count", len(states), "after", age.Round(time.Millisecond))
	}
}

// suspend stops all sessions without notifying the peers, and saves them for the next process.
func (s *Server) suspend() {
	s.mu.Lock()
	var states []saved
	for _, l := range s.sessions {
		if v, ok := l.abandon(); ok {
			states = append(states, v)
		}
	}
	for _, l := range s.leaving {
		l.abandon()
	}
	receivers := s.receivers
	s.receivers = nil
	agent := s.agent
	s.mu.Unlock()
	// Close the receivers without holding mu: close waits for dispatch, which takes mu.
	for _, in := range receivers {
		in.close()
	}
	if agent != nil {
		agent.Close()
	}
	if err := writeState(s.cfg.Dir, states); err != nil {
		s.log.Error("cannot save the sessions; the next BFD process may fail to resume them", "error", err)
	}
}

// add registers a session without starting it. It is called with mu held.
func (s *Server) add(w control.Wanted, discr uint32) *session {
	l := &session{log: s.log, poll: s.poll, changed: s.markChanged, discr: discr, configured: listenPortOf(w), current: listenPortOf(w), peer: w.Peer.WithZone(""), want: w}
	s.sessions[w.Peer], s.discrs[discr] = l, l
	return l
}

// start runs a session that add returned, with mu held. Its first tick takes mu, so nothing is sent
// before the result of listen is known.
func (s *Server) start(l *session, machine *bfd.Session) {
	l.start(machine)
	s.listen(l)
}

// set creates and updates the sessions in want. Unless partial is true, it disables all others.
func (s *Server) set(want []control.Wanted, partial bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.receivers == nil || s.stopping {
		return // suspended or shutting down
	}
	keep := map[netip.Addr]bool{}
	for _, w := range want {
		keep[w.Peer] = true
		if l := s.sessions[w.Peer]; l != nil {
			if l.configured == listenPortOf(w) {
				l.set(w)
				continue
			}
			s.drop(l)
		}
		if l := s.leaving[w.Peer]; l != nil {
			s.drop(l)
		}
		discr := newDiscr(func(d uint32) bool { return s.discrs[d] != nil })
		l := s.add(w, discr)
		s.start(l, bfd.New(discr, w.Timers, rand.Float64))
	}
	for a := range s.sessions {
		if !keep[a] && !partial {
			s.disable(a)
		}
	}
}

// disable takes down the session with a peer by sending AdminDown. It is called with mu held.
func (s *Server) disable(peer netip.Addr) {
	l := s.sessions[peer]
	delete(s.sessions, peer)
	s.leaving[peer] = l
	s.gone = append(s.gone, peer)
	l.disable()
}

// drop closes a session without notifying the peer. It is called with mu held.
func (s *Server) drop(l *session) {
	l.abandon()
	delete(s.discrs, l.discr)
}

// maintain removes the disabled sessions that have closed, opens and closes ports as needed, and touches the state
// file. It runs every touchInterval.
func (s *Server) maintain() {
	s.mu.Lock()
	for a, l := range s.leaving {
		if l.isClosed() {
			delete(s.leaving, a)
			delete(s.discrs, l.discr)
		}
	}
	idle := s.reconcilePorts()
	serving := len(s.sessions) > 0
	s.mu.Unlock()
	for _, in := range idle {
		in.close()
	}
	if serving {
		// The file was written when the first session started.
		_ = touch(filepath.Join(s.cfg.Dir, stateName))
	}
}

func (s *Server) poll(p listenPort) {
	s.mu.Lock()
	in := s.receivers[p]
	s.mu.Unlock()
	if in != nil {
		in.poll()
	}
}

// dispatch passes a datagram to its session (RFC 5880, section 6.8.6; RFC 5881, section 3; RFC 5883, section 4). A
// datagram that matches no session is dropped without logging, because any host can send one.
func (s *Server) dispatch(a datagram) {
	if !a.multihop && a.ttl != ttl {
		return
	}
	p, err := bfd.Parse(a.bytes)
	s.mu.Lock()
	l := s.discrs[p.YourDiscr]
	if err != nil || p.YourDiscr == 0 {
		l = s.from(a)
	}
	s.mu.Unlock()
	switch {
	case l == nil || !l.isFrom(a.from):
	case l.configured.multihop && !a.multihop, !l.configured.multihop && a.ttl != ttl:
	case err != nil:
		l.setReceiveError(err)
	default:
		l.receive(p, a.link, a.listenPort)
	}
}

// from returns the session whose peer is the datagram's source, or nil. It is called with mu held.
func (s *Server) from(a datagram) *session {
	if !a.from.IsLinkLocalUnicast() || a.from.Is4() {
		return s.sessions[a.from]
	}
	for peer, l := range s.sessions {
		if peer.WithZone("") == a.from && l.isOn(a.link) {
			return l
		}
	}
	return nil
}

// markChanged queues a session for the next report to the agent. It is called with the session's lock held.
func (s *Server) markChanged(l *session) {
	s.changedMu.Lock()
	s.changedSessions[l] = struct{}{}
	s.changedMu.Unlock()
	s.poke()
}

func (s *Server) poke() {
	select {
	case s.dirty <- struct{}{}:
	default:
	}
}

// notifyAgent sends the changed sessions to the agent, or all sessions if sendAll is set.
func (s *Server) notifyAgent() {
	s.changedMu.Lock()
	changedSessions := s.changedSessions
	s.changedSessions = map[*session]struct{}{}
	s.changedMu.Unlock()
	s.mu.Lock()
	agent, a := s.agent, control.Response{All: s.sendAll, Gone: s.gone}
	s.sendAll, s.gone = false, nil
	if a.All {
		a.NoRealtime = s.cfg.NoRealtime
		for _, l := range s.sessions {
			a.Sessions = append(a.Sessions, l.last())
		}
	} else {
		for l := range changedSessions {
			if r := l.last(); s.sessions[r.Peer] == l {
				a.Sessions = append(a.Sessions, r)
			}
		}
	}
	s.mu.Unlock()
	if agent == nil || !a.All && len(a.Sessions)+len(a.Gone) == 0 {
		return
	}
	if err := writeResponse(agent, a); err != nil {
		s.log.Warn("cannot send the session status to the agent; closing its connection", "error", err)
		agent.Close()
	}
}

func (s *Server) save() {
	s.mu.Lock()
	all := make([]saved, 0, len(s.sessions))
	for _, l := range s.sessions {
		l.mu.Lock()
		all = append(all, l.save())
		l.mu.Unlock()
	}
	s.mu.Unlock()
	if err := writeState(s.cfg.Dir, all); err != nil {
		s.log.Error("cannot save the sessions; the next BFD process may fail to resume them", "error", err)
	}
}
