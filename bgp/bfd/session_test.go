package bfd

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/causeway-net/causeway/test/sandbox"
)

// golden is a reference model that follows the text of RFC 5880 literally. It gets the same inputs as a Session. It
// sends nothing, and checks the packets that the Session sends.
type golden struct {
	want               Timers
	state, peer        State
	diag               Diag
	yourDiscr          uint32
	peerTx, peerRx     time.Duration
	peerMult           int
	peerDemand         bool
	txActive, rxActive time.Duration // intervals in effect until a Poll Sequence terminates
	poll               bool
	lastRx             time.Time
	owesFinal          bool
	changed            bool
	sent               time.Time
}

// transitions is the state machine of section 6.2 with the assignments of section 6.8.6. It maps the local state and
// the received state to the new state and diagnostic code (-1 means unchanged).
var transitions = map[State]map[State]struct {
	to   State
	diag int
}{
	Down: {AdminDown: {Down, -1}, Down: {Init, -1}, Init: {Up, 0}, Up: {Down, -1}},
	Init: {AdminDown: {Down, 3}, Down: {Init, -1}, Init: {Up, 0}, Up: {Up, 0}},
	Up:   {AdminDown: {Down, 3}, Down: {Down, 3}, Init: {Up, -1}, Up: {Up, -1}},
}

// desired returns bfd.DesiredMinTxInterval. Section 6.8.3 requires at least one second unless the state is Up.
func (g *golden) desired() time.Duration {
	if g.state == Up {
		return g.want.MinTx
	}
	return max(time.Second, g.want.IdleTx)
}

func (g *golden) move(to State, diag int) {
	if diag >= 0 {
		g.diag = Diag(diag)
	}
	if to == g.state {
		return
	}
	was := g.desired()
	g.state, g.changed = to, true
	if to == Up {
		if g.desired() != was { // a changed interval starts a Poll Sequence; a shorter one applies at once
			g.poll = true
		}
		g.txActive = min(was, g.desired())
	} else {
		g.poll = false
		g.txActive, g.rxActive = g.desired(), g.want.MinRx
	}
}

func (g *golden) receive(now time.Time, p Packet) {
	g.yourDiscr, g.peer, g.peerDemand, g.peerTx, g.peerRx, g.peerMult = p.MyDiscr, p.State, p.Demand, p.DesiredMinTx, p.RequiredMinRx, int(p.DetectMult)
	if p.Final && g.poll {
		g.poll, g.txActive, g.rxActive = false, g.desired(), g.want.MinRx
	}
	if g.state == AdminDown {
		return
	}
	g.lastRx = now
	x := transitions[g.state][p.State]
	g.move(x.to, x.diag)
	g.owesFinal = g.owesFinal || p.Poll
}

func (g *golden) setTimers(t Timers) {
	if t == g.want {
		return
	}
	was, rx := g.desired(), g.want.MinRx
	g.want, g.changed = t, true
	if g.state != Up {
		g.txActive, g.rxActive = g.desired(), t.MinRx
		return
	}
	if g.desired() != was || t.MinRx != rx {
		g.poll = true
		// If the interval grows, "the actual transmission interval used MUST NOT change until the Poll Sequence has
		// terminated". The same applies to the detection time if MinRx shrinks.
		g.txActive, g.rxActive = min(g.txActive, g.desired()), max(g.rxActive, t.MinRx)
	}
}

func (g *golden) detection() time.Duration {
	return time.Duration(g.peerMult) * max(g.rxActive, g.peerTx)
}

func (g *golden) pass(now time.Time) {
	if g.lastRx.IsZero() || now.Sub(g.lastRx) < g.detection() {
		return
	}
	g.lastRx, g.yourDiscr, g.peerRx, g.peerDemand = time.Time{}, 0, time.Microsecond, false
	if g.state == Init || g.state == Up {
		g.move(Down, 1)
	}
}

func (g *golden) mayBeQuiet() bool {
	return g.peerRx == 0 || g.peerDemand && g.state == Up && g.peer == Up && !g.poll
}

// check verifies the packets that a Session sent at time now.
func (g *golden) check(t *testing.T, now time.Time, out []Packet) {
	t.Helper()
	finals, periodic := 0, 0
	for _, p := range out {
		if p.Poll && p.Final {
			t.Fatal("P and F in one packet")
		}
		if p.Final {
			finals++
			p.Final = false
		} else {
			periodic++
			if p.Poll != g.poll {
				t.Fatalf("P is %t, want %t", p.Poll, g.poll)
			}
			p.Poll = false
		}
		want := Packet{
			Diag: g.diag, State: g.state, Independent: true, DetectMult: g.want.Mult, MyDiscr: 77, YourDiscr: g.yourDiscr,
			DesiredMinTx: g.desired(), RequiredMinRx: g.want.MinRx,
		}
		if p != want {
			t.Fatalf("sent %+v, want %+v", p, want)
		}
	}
	if owed := map[bool]int{true: 1}[g.owesFinal]; finals != owed {
		t.Fatalf("%d Final packets, want %d", finals, owed)
	}
	g.owesFinal = false
	interval := max(g.txActive, g.peerRx)
	switch since := now.Sub(g.sent); {
	case periodic > 1:
		t.Fatalf("%d periodic packets at once", periodic)
	case periodic == 1 && g.mayBeQuiet():
		t.Fatal("sent a periodic packet although the peer disabled them")
	case periodic == 1 && !g.changed && since < interval*3/4:
		t.Fatalf("sent after %s; the interval is %s", since, interval)
	case periodic == 0 && !g.mayBeQuiet() && (g.changed || since >= interval):
		t.Fatalf("nothing sent after %s; the interval is %s, contents changed: %t", since, interval, g.changed)
	}
	if periodic == 1 {
		g.sent, g.changed = now, false
	}
}

// TestRandomWalk compares a Session with the golden model over random packets, times and settings.
func TestRandomWalk(t *testing.T) {
	seed := sandbox.Seed()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0))
	ms := func(from, to int) time.Duration { return time.Duration(from+rnd.IntN(to-from)) * time.Millisecond }
	timers := func() Timers {
		return Timers{MinTx: ms(10, 1500), MinRx: ms(10, 1500), IdleTx: ms(500, 3000), Mult: uint8(1 + rnd.IntN(5))}
	}
	ups, losses := 0, 0
	for range 150 {
		now := time.Unix(1, 0)
		first := timers()
		s := New(77, first, rnd.Float64)
		g := &golden{want: first, state: Down, peer: Down, peerRx: time.Microsecond, changed: true}
		g.txActive, g.rxActive = g.desired(), first.MinRx
		peer := State(Down)
		for range 300 {
			was := g.state
			switch n := rnd.IntN(20); {
			case n == 0:
				next := timers()
				s.SetTimers(next)
				g.setTimers(next)
			case n < 14:
				if rnd.IntN(3) == 0 {
					peer = State(rnd.IntN(4))
				}
				p := Packet{
					Diag: Diag(rnd.IntN(9)), State: peer, Poll: rnd.IntN(4) == 0, Demand: rnd.IntN(10) == 0, DetectMult: uint8(1 + rnd.IntN(5)),
					MyDiscr: 1 + rnd.Uint32N(3), YourDiscr: 77, DesiredMinTx: ms(1, 1500), RequiredMinRx: ms(0, 1500),
				}
				p.Final = !p.Poll && rnd.IntN(3) == 0
				if rnd.IntN(10) == 0 {
					p.YourDiscr = 78 // another session's
					s.Receive(now, p)
					break
				}
				s.Receive(now, p)
				g.receive(now, p)
			default:
				now = now.Add(ms(1, 3000))
			}
			g.pass(now)
			out, due := s.Advance(now)
			if st := s.Status(); st.State != g.state || st.Detection != g.detection() || st.LocalDiag != g.diag || st.Polling != g.poll {
				t.Fatalf("%+v, want state %s, detection %s, %s, polling %t", st, g.state, g.detection(), g.diag, g.poll)
			}
			g.check(t, now, out)
			if !g.lastRx.IsZero() && due.After(g.lastRx.Add(g.detection())) {
				t.Fatalf("due %s after the detection time is over", due.Sub(g.lastRx.Add(g.detection())))
			}
			if !g.mayBeQuiet() && (due.IsZero() || due.After(g.sent.Add(max(g.txActive, g.peerRx)))) {
				t.Fatal("the due time is later than the next periodic packet")
			}
			if due.IsZero() != (g.mayBeQuiet() && g.lastRx.IsZero()) || !due.IsZero() && !due.After(now) {
				t.Fatalf("due %s from now", due.Sub(now))
			}
			if g.state == Up && was != Up {
				ups++
			}
			if was == Up && g.state != Up {
				losses++
			}
		}
	}
	if ups < 50 || losses < 50 {
		t.Errorf("too few transitions: %d to Up and %d from Up", ups, losses)
	}
}

// wire carries packets between two sessions, in simulated time.
type wire struct {
	now  time.Time
	ends [2]*Session
	due  [2]time.Time
	cut  [2]bool // drop the packets that end i sends
	sent [2]int
}

func (w *wire) advance(i int) {
	out, due := w.ends[i].Advance(w.now)
	w.due[i] = due
	w.sent[i] += len(out)
	for _, p := range out {
		if q, err := Parse(p.Append(nil)); err != nil {
			panic(err)
		} else if !w.cut[i] {
			w.ends[1-i].Receive(w.now, q)
			w.due[1-i] = w.now
		}
	}
}

// until advances the simulated clock until ok returns true. It returns the elapsed time, or -1 after a minute.
func (w *wire) until(ok func() bool) time.Duration {
	begin := w.now
	for !ok() {
		i := 0
		if w.due[0].IsZero() || !w.due[1].IsZero() && w.due[1].Before(w.due[0]) {
			i = 1
		}
		if w.due[i].After(w.now) {
			w.now = w.due[i]
		}
		if w.now.Sub(begin) > time.Minute {
			return -1
		}
		w.advance(i)
	}
	return w.now.Sub(begin)
}

func pair(a, b Timers) *wire {
	rnd := rand.New(rand.NewPCG(1, 2))
	w := &wire{now: time.Unix(1, 0)}
	w.ends = [2]*Session{New(1, a, rnd.Float64), New(2, b, rnd.Float64)}
	w.due = [2]time.Time{w.now, w.now}
	return w
}

func (w *wire) both(want State) func() bool {
	return func() bool { return w.ends[0].state == want && w.ends[1].state == want }
}

// TestPair checks that two sessions negotiate their timers, detect a one-way failure within the detection time, report
// its reason, and recover. A removed or disabled session must not count as a failure.
func TestPair(t *testing.T) {
	const ms = time.Millisecond
	usual := Timers{MinTx: 300 * ms, MinRx: 300 * ms, Mult: 3}
	slow := Timers{MinTx: 100 * ms, MinRx: 500 * ms, Mult: 5}
	w := pair(usual, slow)
	settled := func() bool { return w.both(Up)() && !w.ends[0].polling && !w.ends[1].polling }
	if d := w.until(settled); d < 0 || d > 2*time.Second {
		t.Fatalf("up after %s", d)
	}
	if a, b := w.ends[0].Status(), w.ends[1].Status(); a.Interval != 500*ms || a.Detection != 5*300*ms || b.Interval != 300*ms || b.Detection != 3*500*ms {
		t.Errorf("negotiated: %+v and %+v", a, b)
	}
	w.cut[0] = true // end 1 times out and signals Down to end 0
	d := w.until(func() bool { return w.ends[1].state != Up })
	if d < 0 || d > 3*500*ms {
		t.Errorf("the loss was detected after %s", d)
	}
	w.until(func() bool { return w.ends[0].state != Up })
	if a, b := w.ends[0].Status(), w.ends[1].Status(); a.Loss.Diag != DiagNeighborDown || a.Loss.PeerDiag != DiagExpired || b.Loss.Diag != DiagExpired || !a.Failed || !b.Failed {
		t.Errorf("the reasons are %+v and %+v", a, b)
	}
	w.cut[0] = false
	if d := w.until(settled); d < 0 || d > 3*time.Second {
		t.Errorf("recovered after %s", d)
	}
	if a := w.ends[0].Status(); a.Failed || a.Losses != 1 {
		t.Errorf("after the recovery: %+v", a)
	}
	w.ends[1].enter(Down, DiagNeighborDown) // FRR does this when it deletes a session
	w.due[1] = w.now
	w.until(func() bool { return w.ends[0].state != Up })
	if a := w.ends[0].Status(); a.Failed || a.Losses != 1 {
		t.Errorf("a session that the peer removed counts as a failure: %+v", a)
	}
	w.until(settled)
	w.ends[0].Disable()
	w.due[0] = w.now
	w.until(func() bool { return w.ends[1].state != Up })
	if b := w.ends[1].Status(); b.Failed || b.Losses != 1 || b.PeerState != AdminDown {
		t.Errorf("a peer in AdminDown counts as a failure: %+v", b)
	}
}

// TestResume checks that a session stays Up when it is saved and resumed 50 ms later.
func TestResume(t *testing.T) {
	usual := Timers{MinTx: 300 * time.Millisecond, MinRx: 300 * time.Millisecond, Mult: 3}
	w := pair(usual, usual)
	w.until(w.both(Up))
	jitter := rand.New(rand.NewPCG(3, 4))
	for range 20 {
		saved := w.ends[0].Save()
		w.now = w.now.Add(50 * time.Millisecond)
		w.ends[0] = Resume(saved, w.now, jitter.Float64)
		w.due[0] = w.now
		end := w.now.Add(time.Second)
		w.until(func() bool { return w.now.After(end) })
		if a, b := w.ends[0].Status(), w.ends[1].Status(); a.State != Up || b.State != Up || a.Losses+b.Losses > 0 || a.Polling {
			t.Fatalf("after a handover: %+v and %+v", a, b)
		}
	}
}
