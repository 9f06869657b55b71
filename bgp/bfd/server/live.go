package server

import (
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/causeway-net/causeway/bgp/bfd"
	"github.com/causeway-net/causeway/bgp/bfd/control"
)

// live is one session with its socket and its clock.
type live struct {
	log     *slog.Logger
	look    func(place) // reads what has arrived there
	changed func(*live) // hears that its report says something new
	discr   uint32      // constant
	place   place       // constant; as configured
	peer    netip.Addr  // constant; without its zone

	mu        sync.Mutex // guards what follows
	want      control.Wanted
	s         *bfd.Session
	current   place   // the port in use; see listen.go
	listenErr error   // why that port is not open
	out       *outlet // nil: to be opened
	port      uint16  // of out, or to be its
	err       error   // of the last attempt to send
	deaf      error   // of the last packet of the peer
	timer     *time.Timer
	over      time.Time // it ends then, once the peer was told; zero: it goes on
	closed    bool
	since     time.Time
	told      control.Session // as changed was last called for
}

// start makes the session run. s is one that is new, or resumed.
func (l *live) start(s *bfd.Session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.s = s
	l.told.State = s.Status().State
	l.timer = time.AfterFunc(0, l.tick)
}

func (l *live) tick() {
	current, _ := l.ports()
	l.look(current)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.advance()
}

// receive takes a packet of the peer, which came in by the link of that index, on that port.
func (l *live) receive(p bfd.Packet, link int, at place) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.out == nil || l.out.link != 0 && l.out.link != link {
		return
	}
	if at != l.current {
		if l.s.Status().State != bfd.Down || p.State == bfd.AdminDown {
			return
		}
		l.current = at
		l.log.Info("the peer uses the other BFD port; switching to it", "peer", l.want.Peer.String(), "port", at.port())
	}
	l.deaf = nil
	l.s.Receive(time.Now(), p)
	l.advance()
}

// ports returns the port in use, and whether the session also listens on the other one.
func (l *live) ports() (current place, both bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current, !l.place.multihop && l.s.Status().State != bfd.Up
}

// setListenError records why the port in use is not open; nil if it is.
func (l *live) setListenError(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || err == nil && l.listenErr == nil {
		return
	}
	if l.listenErr == nil {
		l.log.Error("cannot listen; retrying", "peer", l.want.Peer.String(), "error", err)
	}
	l.listenErr = err
	l.report()
}

// misheard keeps why a packet of the peer was no good.
func (l *live) misheard(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && (l.deaf == nil || l.deaf.Error() != err.Error()) {
		l.deaf = err
		l.report()
	}
}

// set changes what is wanted of the session, but for its place.
func (l *live) set(w control.Wanted) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.want == w {
		return
	}
	if l.out != nil && (w.Link != l.want.Link || w.Local != l.want.Local) {
		l.out.conn.Close()
		l.out = nil
	}
	l.want = w
	l.err = l.open() // what the peer sends is taken on this link alone
	l.s.SetTimers(w.Timers)
	l.advance()
}

// advance is called with mu held.
func (l *live) advance() {
	if l.closed {
		return
	}
	now := time.Now()
	if !l.over.IsZero() && !now.Before(l.over) {
		l.close()
		return
	}
	packets, due := l.s.Advance(now)
	for _, p := range packets {
		l.send(p)
	}
	if !l.over.IsZero() && (due.IsZero() || l.over.Before(due)) {
		due = l.over
	}
	if due.IsZero() {
		l.timer.Stop()
	} else {
		l.timer.Reset(max(time.Until(due), 0))
	}
	l.report()
}

func (l *live) send(p bfd.Packet) {
	// Another daemon that has the port may have a session with this peer. Our packets would take it down.
	if l.err = l.open(); l.err != nil || l.listenErr != nil {
		return
	}
	if l.err = l.out.send(p.Append(make([]byte, 0, bfd.Size)), l.current); l.err != nil {
		l.out.conn.Close() // the link may be another one of the same name next time
		l.out = nil
	}
}

// open makes the socket where there is none.
func (l *live) open() error {
	if l.out != nil {
		return nil
	}
	out, err := openOutlet(l.want, l.port)
	if err != nil {
		return err
	}
	l.out, l.port = out, out.port
	return nil
}

// report tells of what others want to know: not of each packet.
func (l *live) report() {
	r := l.status()
	if r.State != l.told.State {
		l.since = time.Now()
		r.Since = l.since
		l.logChange(r)
	}
	if r != l.told {
		l.told = r
		l.changed(l)
	}
}

func (l *live) logChange(r control.Session) {
	log := l.log.With("peer", r.Peer.String(), "state", r.State.String())
	switch {
	case l.told.State == bfd.Up && r.Failed:
		log.Warn("session lost", "reason", r.Loss.String(), "losses", r.Losses)
	case r.State == bfd.Up:
		log.Info("session is up", "interval", r.Interval, "detection", r.Detection)
	default:
		log.Debug("session changed", "peerState", r.PeerState.String())
	}
}

// status is called with mu held.
func (l *live) status() control.Session {
	r := control.Session{Wanted: l.want, Status: l.s.Status(), Since: l.since, MultihopPort: l.current.multihop}
	if err := errors.Join(l.listenErr, l.err, l.deaf); err != nil {
		r.Error = err.Error()
	}
	return r
}

// farewell ends the session by telling the peer that it is wanted no more, for as long as it may
// take to hear that (RFC 5880, section 6.8.16).
func (l *live) farewell() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || !l.over.IsZero() {
		return
	}
	heard := l.s.Status().PeerDiscr != 0
	l.over = time.Now()
	if heard {
		l.s.Disable()
		l.over = l.over.Add(l.s.PeerDetection())
	}
	l.advance()
}

// abandon ends the session without a word, and returns what the next process needs.
func (l *live) abandon() (saved, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return saved{}, false
	}
	v := l.save()
	l.close()
	return v, l.over.IsZero()
}

func (l *live) save() saved {
	return saved{Wanted: l.want, Port: l.port, MultihopPort: l.current.multihop, Since: l.since, Session: l.s.Save()}
}

// close is called with mu held.
func (l *live) close() {
	l.closed = true
	l.timer.Stop()
	if l.out != nil {
		l.out.conn.Close()
		l.out = nil
	}
}

func newDiscr(taken func(uint32) bool) uint32 {
	for {
		if d := rand.Uint32(); d != 0 && !taken(d) {
			return d
		}
	}
}

func (l *live) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// isOn reports whether the session's packets come in by the link of that index.
func (l *live) isOn(link int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out != nil && l.out.link == link
}

// isFrom reports whether the address, without its zone, is the peer's.
func (l *live) isFrom(a netip.Addr) bool { return l.peer == a }

// last is what was said of the session last.
func (l *live) last() control.Session {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.told
}
