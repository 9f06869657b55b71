package egress

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/internal/model"
)

var holderAddrs = map[string]pair{"a": numbered(0, 1, 2), "b": numbered(0, 2, 2)}

// Beside the name of a holder, these are the destinations of the probes in a fabric.
const (
	toNowhere = "nowhere"  // they are lost
	toSender  = "sender"   // they return to the node that has sent them
	toNoRoute = "no route" // sending fails
)

// fabric is the socket of a prober in simulated time. It delivers the probes without delay.
type fabric struct {
	net.PacketConn // nil; the prober uses only the methods below
	t              *testing.T
	prober         *prober
	addr           netip.Addr
	replies        chan packet // the address is the source
	closed         chan struct{}
	deadline       time.Time // of reads

	mu       sync.Mutex
	to       string
	notified bool // the prober has reported a change since the last call of advance
}

// newFabric starts the prober of a node for an address with the holders a and b, which is routed to a.
// It returns after the first probe.
func newFabric(t *testing.T, family family, self string) *fabric {
	f := &fabric{t: t, addr: first[family], to: "a", replies: make(chan packet, 1), closed: make(chan struct{})}
	f.prober = newProber(family, self, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.notified = true
	})
	f.outcome()
	if _, holds := holderAddrs[self]; holds {
		f.prober.setHolding(map[netip.Addr]model.EgressHold{f.addr: {}})
	}
	f.prober.socket = f
	f.prober.running.Go(func() { f.prober.run(f) })
	t.Cleanup(f.prober.stop)
	synctest.Wait()
	return f
}

func (f *fabric) WriteTo(probe []byte, _ net.Addr) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	family := familyOf(f.addr)
	switch f.to {
	case toNowhere:
	case toNoRoute:
		return 0, unix.ENETUNREACH
	case toSender:
		f.replies <- packet{f.addr, probe}
	default:
		reply := slices.Clone(probe)
		reply[0] = pick[byte](family, 0, 129)
		f.replies <- packet{holderAddrs[f.to][family], reply}
	}
	return len(probe), nil
}

func (f *fabric) ReadFrom(buf []byte) (int, net.Addr, error) {
	select {
	case p := <-f.replies:
		return copy(buf, p.data), &net.IPAddr{IP: p.to.AsSlice()}, nil
	case <-time.After(time.Until(f.deadline)):
		return 0, nil, os.ErrDeadlineExceeded
	case <-f.closed:
		return 0, nil, net.ErrClosed
	}
}

func (f *fabric) SetReadDeadline(at time.Time) error {
	f.deadline = at
	return nil
}

func (*fabric) SetWriteDeadline(time.Time) error { return nil }

func (f *fabric) Close() error {
	close(f.closed)
	return nil
}

func (f *fabric) deliverTo(to string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.to = to
}

// outcome reads the prober's result as a pass of the loop does.
func (f *fabric) outcome() outcome {
	a := address{EgressAddress: model.EgressAddress{Holders: []string{"a", "b"}}, responders: map[netip.Addr]string{}}
	for name, addr := range holderAddrs {
		a.responders[addr[familyOf(f.addr)]] = name
	}
	return f.prober.set(map[netip.Addr]address{f.addr: a}, func(netip.Addr) string { return "" })[f.addr]
}

// advance lets time pass, and reports whether the prober has reported a change meanwhile.
func (f *fabric) advance(d time.Duration) bool {
	f.mu.Lock()
	f.notified = false
	f.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.notified
}

// expectAfter checks that the outcome changes exactly after a time, and that the prober reports the change.
func (f *fabric) expectAfter(d time.Duration, want outcome) {
	f.t.Helper()
	before := f.outcome()
	if f.advance(d-time.Millisecond) || f.outcome() != before {
		f.t.Fatalf("the outcome has changed from %+v to %+v before %s", before, f.outcome(), d)
	}
	if notified := f.advance(time.Millisecond); !notified || f.outcome() != want {
		f.t.Fatalf("after %s the outcome is %+v, want %+v; reported: %t", d, f.outcome(), want, notified)
	}
}

func simulate(t *testing.T, test func(*testing.T, family)) {
	for _, f := range families {
		t.Run(pick(f, "IPv4", "IPv6"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, f) })
		})
	}
}

// The expected times are literals, so that a change of a constant of the prober fails the tests.
const (
	nextProbe = 250 * time.Millisecond
	nextRetry = 25 * time.Millisecond
	// silence is the time from the last reply to the probe that follows 16 lost ones. The first retry waits 100 ms.
	silence = nextProbe + 100*time.Millisecond + 15*nextRetry
)

// TestClientFollowsHolder silences the active holder, and then lets the fabric converge on the other one.
func TestClientFollowsHolder(t *testing.T) {
	simulate(t, func(t *testing.T, family family) {
		f := newFabric(t, family, "client")
		f.deliverTo(toNowhere)
		f.expectAfter(silence, outcome{via: "a"})
		f.deliverTo("b")
		f.expectAfter(nextRetry, outcome{via: "b", active: "b", changes: 1, moves: 2})
		f.deliverTo("a")
		f.expectAfter(nextProbe, outcome{via: "a", active: "a", changes: 2, moves: 3})
	})
}

// TestShortSilence loses one probe less than a failover needs, several times.
func TestShortSilence(t *testing.T) {
	simulate(t, func(t *testing.T, family family) {
		f := newFabric(t, family, "b")
		for range 3 {
			f.deliverTo(toNowhere)
			changed := f.advance(silence - 2*nextRetry)
			f.deliverTo("a")
			if changed || f.advance(nextRetry) {
				t.Fatalf("the outcome has changed to %+v", f.outcome())
			}
		}
	})
}

// TestStandbyTakesOver silences the active holder. After its return, the standby keeps its connections for 5 s.
func TestStandbyTakesOver(t *testing.T) {
	simulate(t, func(t *testing.T, family family) {
		f := newFabric(t, family, "b")
		f.deliverTo(toNowhere)
		f.expectAfter(silence, outcome{via: "b", active: "b", relay: "a", changes: 1, moves: 1})
		f.deliverTo("a")
		f.expectAfter(nextRetry, outcome{via: "a", active: "a", relay: "a", changes: 2, moves: 3})
		f.expectAfter(19*nextProbe, outcome{via: "a", active: "a", relay: "a", changes: 2, moves: 3, handovers: 1})
		if f.advance(time.Minute) {
			t.Errorf("the outcome has changed again, to %+v", f.outcome())
		}
	})
}

// TestHolderFindsItself has the two signs by which a holder is the active one without a silence.
func TestHolderFindsItself(t *testing.T) {
	simulate(t, func(t *testing.T, family family) {
		for _, to := range []string{toSender, toNoRoute} {
			f := newFabric(t, family, "b")
			f.deliverTo(to)
			f.expectAfter(nextProbe, outcome{via: "b", active: "b", relay: "a", changes: 1, moves: 1})
		}
	})
}

// TestHandoverAfterRestart starts on a holder that is not the active one. It may have connections of the previous agent.
func TestHandoverAfterRestart(t *testing.T) {
	simulate(t, func(t *testing.T, family family) {
		f := newFabric(t, family, "b")
		f.expectAfter(19*nextProbe, outcome{via: "a", active: "a", relay: "a", handovers: 1})
	})
}

// TestHandedOver checks that a zone is emptied once for each handover, and never on the active holder.
func TestHandedOver(t *testing.T) {
	addr := first[ipv4]
	s := newStack(ipv4, "a", nil, nil)
	s.view = &view{self: "a"}
	zone := []slot{s.slots.get(addr)}
	for i, step := range []struct {
		outcome outcome
		want    []slot
	}{
		{outcome{active: "b"}, nil},
		{outcome{active: "b", handovers: 1}, zone},
		{outcome{active: "b", handovers: 1}, nil},
		{outcome{active: "a", handovers: 2}, nil},
		{outcome{active: "b", handovers: 2}, nil},
		{outcome{active: "b", handovers: 3}, zone},
	} {
		s.outcomes = map[netip.Addr]outcome{addr: step.outcome}
		if got := s.handedOver(); !slices.Equal(got, step.want) {
			t.Errorf("step %d: empties the zones %v, want %v", i, got, step.want)
		}
	}
}
