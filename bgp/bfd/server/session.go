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

// session runs one bfd.Session: it adds the sending socket and the timer.
type session struct {
	log        *slog.Logger
	poll       func(listenPort) // processes the packets that are queued on a port
	changed    func(*session)   // called when the reported status changes
	discr      uint32           // constant
	configured listenPort       // constant
	peer       netip.Addr       // constant; without its zone

	mu         sync.Mutex // guards the fields below
	want       control.Wanted
	s          *bfd.Session
	current    listenPort // the port in use; see listen.go
	listenErr  error      // why that port is not open
	out        *sender    // nil until it is opened
	port       uint16     // source port of out; reused when out is reopened
	err        error      // result of the last send
	receiveErr error      // why the peer's last packet was invalid
	timer      *time.Timer
	closeAt    time.Time // when to close after sending AdminDown; zero unless disabled
	closed     bool
	since      time.Time
	reported   control.Session // the status at the last call of changed
}

// start runs the state machine s, which is new or resumed.
func (l *session) start(s *bfd.Session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.s = s
	l.reported.State = s.Status().State
	l.timer = time.AfterFunc(0, l.tick)
}

func (l *session) tick() {
	current, _ := l.ports()
	l.poll(current)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.advance()
}

// receive processes a packet from the peer. link is the index of the ingress interface, and at is the port.
func (l *session) receive(p bfd.Packet, link int, at listenPort) {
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
	l.receiveErr = nil
	l.s.Receive(time.Now(), p)
	l.advance()
}

// ports returns the port in use, and whether the session also listens on the other one.
func (l *session) ports() (current listenPort, both bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.current, !l.configured.multihop && l.s.Status().State != bfd.Up
}

// setListenError records why the port in use is not open; nil if it is.
func (l *session) setListenError(err error) {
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

// setReceiveError records why a packet from the peer was invalid.
func (l *session) setReceiveError(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed && (l.receiveErr == nil || l.receiveErr.Error() != err.Error()) {
		l.receiveErr = err
		l.report()
	}
}

// set updates the session's configuration. w must use the same port as before.
func (l *session) set(w control.Wanted) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || l.want == w {
		return
	}
	if l.out != nil && (w.Link != l.want.Link || w.Local != l.want.Local) {
		l.out.close()
		l.out = nil
	}
	l.want = w
	l.err = l.open() // open now: receive accepts packets only on the interface of out
	l.s.SetTimers(w.Timers)
	l.advance()
}

// advance sends the packets that are due, sets the timer and reports changes. It is called with mu held.
func (l *session) advance() {
	if l.closed {
		return
	}
	now := time.Now()
	if !l.closeAt.IsZero() && !now.Before(l.closeAt) {
		l.close()
		return
	}
	packets, due := l.s.Advance(now)
	for _, p := range packets {
		l.send(p)
	}
	if !l.closeAt.IsZero() && (due.IsZero() || l.closeAt.Before(due)) {
		due = l.closeAt
	}
	if due.IsZero() {
		l.timer.Stop()
	} else {
		l.timer.Reset(max(time.Until(due), 0))
	}
	l.report()
}

func (l *session) send(p bfd.Packet) {
	// Another daemon that holds the port may have a session with this peer. Our packets would take that session down.
	if l.err = l.open(); l.err != nil || l.listenErr != nil {
		return
	}
	if l.err = l.out.send(p.Append(make([]byte, 0, bfd.Size)), l.current); l.err != nil {
		l.out.close() // the interface may have been recreated with a new index
		l.out = nil
	}
}

// open opens the sending socket unless it is open.
func (l *session) open() error {
	if l.out != nil {
		return nil
	}
	out, err := openSender(l.want, l.port)
	if err != nil {
		return err
	}
	l.out, l.port = out, out.port
	return nil
}

// report calls changed if the status differs from the last reported one, and logs state transitions.
func (l *session) report() {
	r := l.status()
	if r.State != l.reported.State {
		l.since = time.Now()
		r.Since = l.since
		l.logChange(r)
	}
	if r != l.reported {
		l.reported = r
		l.changed(l)
	}
}

func (l *session) logChange(r control.Session) {
	log := l.log.With("peer", r.Peer.String(), "state", r.State.String())
	switch {
	case l.reported.State == bfd.Up && r.Failed:
		log.Warn("session lost", "reason", r.Loss.String(), "losses", r.Losses)
	case r.State == bfd.Up:
		log.Info("session is up", "interval", r.Interval, "detection", r.Detection)
	default:
		log.Debug("session changed", "peerState", r.PeerState.String())
	}
}

// status returns the session's current status. It is called with mu held.
func (l *session) status() control.Session {
	r := control.Session{Wanted: l.want, Status: l.s.Status(), Since: l.since, MultihopPort: l.current.multihop}
	if err := errors.Join(l.listenErr, l.err, l.receiveErr); err != nil {
		r.Error = err.Error()
	}
	return r
}

// disable sends AdminDown for one detection time of the peer, and then closes the session (RFC 5880, section 6.8.16).
// If the peer's discriminator is unknown, it closes the session at once.
func (l *session) disable() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed || !l.closeAt.IsZero() {
		return
	}
	peerKnown := l.s.Status().PeerDiscr != 0
	l.closeAt = time.Now()
	if peerKnown {
		l.s.Disable()
		l.closeAt = l.closeAt.Add(l.s.PeerDetection())
	}
	l.advance()
}

// abandon closes the session without notifying the peer, and returns its state for the next process. It returns false
// if the session was already closed or disabled.
func (l *session) abandon() (saved, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return saved{}, false
	}
	v := l.save()
	l.close()
	return v, l.closeAt.IsZero()
}

func (l *session) save() saved {
	return saved{Wanted: l.want, Port: l.port, MultihopPort: l.current.multihop, Since: l.since, Session: l.s.Save()}
}

// close stops the timer and closes the socket. It is called with mu held.
func (l *session) close() {
	l.closed = true
	l.timer.Stop()
	if l.out != nil {
		l.out.close()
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

func (l *session) isClosed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.closed
}

// isOn reports whether the session is bound to the interface with that index.
func (l *session) isOn(link int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out != nil && l.out.link == link
}

// isFrom reports whether a, which has no zone, is the peer's address.
func (l *session) isFrom(a netip.Addr) bool { return l.peer == a }

// last returns the last reported status.
func (l *session) last() control.Session {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reported
}
