// Package server keeps BFD sessions: the sockets and clocks for the state machines of bgp/bfd. It
// runs in a process of its own, so that no crash and no upgrade of the agent or of the speaker is a
// dead path to the peers. Sessions outlive the process, too: the next one finds them in a file, and
// one that starts beside it has them handed over.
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

// Config is what a Server needs.
type Config struct {
	// Dir is the folder of the socket and of the sessions' file. It is this process's own, and must
	// not survive a reboot.
	Dir string
	Log *slog.Logger
	// Ordinary says that this process has no real-time priority. Agents are told.
	Ordinary bool
}

// Server keeps the sessions of one network namespace.
type Server struct {
	cfg Config
	log *slog.Logger

	news chan struct{} // something is to be told or saved
	// standby is true while the previous process is running. It resumes the sessions if this one exits.
	standby atomic.Bool

	noteMu sync.Mutex
	notes  map[*live]struct{} // that changed since they were told

	mu       sync.Mutex // taken before any session's; guards what follows
	sessions map[netip.Addr]*live
	leaving  map[netip.Addr]*live // that say farewell
	discrs   map[uint32]*live
	inlets   map[place]*inlet
	gone     []netip.Addr // since the agent was told
	agent    net.Conn     // that hears of changes; nil: none
	tellAll  bool
	stopping bool // shutdown has disabled the sessions; no new ones start
}

// New returns a Server without sessions.
func New(cfg Config) *Server {
	return &Server{cfg: cfg, log: cfg.Log, news: make(chan struct{}, 1)}
}

func (s *Server) String() string { return "bfd" }

// Run takes over the sessions of the process before and keeps them until ctx is cancelled. It sends
// nothing to the peers when it returns, so that the next process can resume the sessions. See RunUntilSignal.
func (s *Server) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		heir, err := s.reign(ctx)
		if err != nil {
			return err
		}
		if heir == nil {
			continue
		}
		s.log.Info("another process keeps the sessions now")
		// While there is one, whichever, this one waits. It goes on when there is none any more: a
		// new release that cannot run costs no session.
		for heir != nil && ctx.Err() == nil {
			await(ctx, heir)
			heir, _ = net.Dial("unix", s.socket())
		}
	}
	return nil
}

func (s *Server) socket() string { return filepath.Join(s.cfg.Dir, control.SocketName) }

// await returns when the other end of c is gone.
func await(ctx context.Context, c net.Conn) {
	defer context.AfterFunc(ctx, func() { _ = c.SetReadDeadline(time.Now()) })()
	_, _ = io.Copy(io.Discard, c)
	c.Close()
}

// reign keeps the sessions until ctx is cancelled or another process takes them, which is heir.
func (s *Server) reign(ctx context.Context) (heir net.Conn, err error) {
	forebear := succeed(ctx, s.socket(), s.log)
	if forebear != nil {
		s.standby.Store(true)
		defer forebear.Close()
		go func() {
			_, _ = io.Copy(io.Discard, forebear) // until either process closes the connection
			s.standby.Store(false)
		}()
	}
	s.notes = map[*live]struct{}{}
	s.mu.Lock()
	s.sessions, s.leaving, s.discrs, s.inlets = map[netip.Addr]*live{}, map[netip.Addr]*live{}, map[uint32]*live{}, map[place]*inlet{}
	s.gone, s.agent, s.tellAll = nil, nil, false
	s.resume()
	s.mu.Unlock()

	ctx, cancel := context.WithCancel(ctx)
	retire := make(chan net.Conn)
	door, err := s.open(ctx, s.socket(), retire)
	if err != nil {
		cancel()
		s.leave()
		return nil, err
	}
	tick := time.NewTicker(touchTime)
	defer tick.Stop()
	for heir == nil && ctx.Err() == nil {
		select {
		case <-s.news:
			s.tell()
			s.save()
		case <-tick.C:
			s.upkeep()
		case heir = <-retire:
		case <-ctx.Done():
		}
	}
	cancel()
	door.close()
	s.leave()
	if heir != nil {
		if err := say(heir, control.Answer{Retired: true}); err != nil {
			heir.Close() // and go on
			return nil, nil
		}
	}
	return heir, nil
}

// resume takes up what the process before left. It is called with mu held.
func (s *Server) resume() {
	left, age, err := readState(s.cfg.Dir)
	if err != nil {
		s.log.Error("the sessions of the process before are not known; they begin anew", "error", err)
	}
	for _, v := range left {
		l := s.add(v.Wanted, v.Session.LocalDiscr)
		l.port, l.since = v.Port, v.Since
		l.current.multihop = l.place.multihop || v.MultihopPort
		s.start(l, v.resume(age, rand.Float64))
	}
	if len(left) > 0 {
		s.log.Info("sessions taken up", "count", len(left), "after", age.Round(time.Millisecond))
	}
}

// leave ends all sessions without a word and saves them.
func (s *Server) leave() {
	s.mu.Lock()
	var left []saved
	for _, l := range s.sessions {
		if v, ok := l.abandon(); ok {
			left = append(left, v)
		}
	}
	for _, l := range s.leaving {
		l.abandon()
	}
	inlets := s.inlets
	s.inlets = nil
	agent := s.agent
	s.mu.Unlock()
	// A packet on its way takes mu.
	for _, in := range inlets {
		in.close()
	}
	if agent != nil {
		agent.Close()
	}
	if err := writeState(s.cfg.Dir, left); err != nil {
		s.log.Error("the next process will not know the sessions", "error", err)
	}
}

// add makes a session that is still to be started, with mu held.
func (s *Server) add(w control.Wanted, discr uint32) *live {
	l := &live{log: s.log, look: s.look, changed: s.note, discr: discr, place: placeOf(w), current: placeOf(w), peer: w.Peer.WithZone(""), want: w}
	s.sessions[w.Peer], s.discrs[discr] = l, l
	return l
}

// start runs a session that add returned, with mu held. Its first tick takes mu, so nothing is sent
// before the result of listen is known.
func (s *Server) start(l *live, session *bfd.Session) {
	l.start(session)
	s.listen(l)
}

// set makes the sessions those that are wanted; with partial the others stay.
func (s *Server) set(want []control.Wanted, partial bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inlets == nil || s.stopping {
		return // it has left
	}
	keep := map[netip.Addr]bool{}
	for _, w := range want {
		keep[w.Peer] = true
		if l := s.sessions[w.Peer]; l != nil {
			if l.place == placeOf(w) {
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

// disable ends the session with a peer by sending AdminDown, with mu held.
func (s *Server) disable(peer netip.Addr) {
	l := s.sessions[peer]
	delete(s.sessions, peer)
	s.leaving[peer] = l
	s.gone = append(s.gone, peer)
	l.farewell()
}

// drop ends a session without a word, with mu held.
func (s *Server) drop(l *live) {
	l.abandon()
	delete(s.discrs, l.discr)
}

// upkeep is done again and again.
func (s *Server) upkeep() {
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
		// The file is there since the first session was.
		_ = touch(filepath.Join(s.cfg.Dir, stateName))
	}
}

func (s *Server) look(p place) {
	s.mu.Lock()
	in := s.inlets[p]
	s.mu.Unlock()
	if in != nil {
		in.look()
	}
}

// take gives a datagram to the session that it is for (RFC 5880, section 6.8.6; RFC 5881, section
// 3; RFC 5883, section 4). What is for none is dropped without a trace, as anybody can send it.
func (s *Server) take(a arrival) {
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
	case l.place.multihop && !a.multihop, !l.place.multihop && a.ttl != ttl:
	case err != nil:
		l.misheard(err)
	default:
		l.receive(p, a.link, a.place)
	}
}

// from finds the session by the peer's address, with mu held.
func (s *Server) from(a arrival) *live {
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

// note hears that a session says something new. It is called with the session's lock held.
func (s *Server) note(l *live) {
	s.noteMu.Lock()
	s.notes[l] = struct{}{}
	s.noteMu.Unlock()
	s.poke()
}

func (s *Server) poke() {
	select {
	case s.news <- struct{}{}:
	default:
	}
}

// tell tells the agent what changed.
func (s *Server) tell() {
	s.noteMu.Lock()
	notes := s.notes
	s.notes = map[*live]struct{}{}
	s.noteMu.Unlock()
	s.mu.Lock()
	agent, a := s.agent, control.Answer{All: s.tellAll, Gone: s.gone}
	s.tellAll, s.gone = false, nil
	if a.All {
		a.Ordinary = s.cfg.Ordinary
		for _, l := range s.sessions {
			a.Sessions = append(a.Sessions, l.last())
		}
	} else {
		for l := range notes {
			if r := l.last(); s.sessions[r.Peer] == l {
				a.Sessions = append(a.Sessions, r)
			}
		}
	}
	s.mu.Unlock()
	if agent == nil || !a.All && len(a.Sessions)+len(a.Gone) == 0 {
		return
	}
	if err := say(agent, a); err != nil {
		s.log.Warn("the agent does not listen", "error", err)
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
		s.log.Error("the next process will not know the sessions", "error", err)
	}
}
