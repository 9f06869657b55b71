package balancer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// activity determines when a connection sends.
type activity int

const (
	busy       activity = iota // every busyInterval
	occasional                 // during some changes
	idle                       // only before it is closed
)

const busyInterval = 200 * time.Millisecond

// errMasqueraded marks a connection of kube-proxy, which the next rehash can reset.
var errMasqueraded = errors.New("the source is translated")

// held is a connection that stays open until its pod terminates.
type held struct {
	*conn
	activity activity
	change   *change // the one during which it was opened

	mu     sync.Mutex // serializes exchanges
	closed bool
}

// change has the results of the exchanges that began during one change.
type change struct {
	name     string
	stall    time.Duration  // the longest exchange that succeeded
	slowest  string         // its connection
	delay    time.Duration  // the longest delay of a timer of this process, which shows the machine's load
	failures map[string]int // by kind
	examples []string
}

// outage is a time in which a pod is unreachable, or reachable but not serving.
type outage struct {
	pod         string
	unreachable bool
	end         time.Time // zero while it lasts
}

// load keeps connections open, and records their failures and stalls.
type load struct {
	balanced bool
	client   client
	timeout  time.Duration
	done     <-chan struct{}
	tasks    sync.WaitGroup

	mu      sync.Mutex
	conns   map[*held]bool
	opened  map[string]int // by kind of connection
	changes []*change
	outages []*outage
}

// kindOf groups the results by Service and protocol.
func kindOf(to target) string {
	if slices.Contains(local[:], to.address) {
		return "Local " + strings.ToUpper(to.network)
	}
	return "Cluster " + strings.ToUpper(to.network)
}

func (l *load) begin(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.changes = append(l.changes, &change{name: fmt.Sprintf(format, args...), failures: map[string]int{}})
}

func (l *load) current() *change {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changes[len(l.changes)-1]
}

// excuse begins an outage. The pod's UDP flows may then move. If it is unreachable, its TCP connections may stall.
// Nothing excuses a reset.
func (l *load) excuse(p *pod, unreachable bool) (end func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := &outage{pod: p.name, unreachable: unreachable}
	l.outages = append(l.outages, o)
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		o.end = time.Now()
	}
}

// excused reports whether an outage has affected c since the given time.
func (l *load) excused(c *conn, since time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.ContainsFunc(l.outages, func(o *outage) bool {
		applies := o.pod == c.pod && (o.unreachable || c.to.network == "udp")
		return applies && (o.end.IsZero() || o.end.After(since))
	})
}

func (l *load) fail(during *change, kind string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case errors.Is(err, errMasqueraded):
		kind += " masqueraded"
	case errors.Is(err, errOtherPod):
		kind += " moved"
	case errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.DeadlineExceeded):
		kind += " timed out"
	default:
		kind += " reset"
	}
	during.failures[kind]++
	if during.failures[kind] <= 2 {
		during.examples = append(during.examples, fmt.Sprint(time.Now().Format("15:04:05.000 "), err))
	}
}

// exchange uses a connection once, and reports whether it is still open.
func (l *load) exchange(h *held) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return false
	}
	during := l.current()
	began := time.Now()
	err := h.exchange(l.timeout)
	took := time.Since(began)
	excused := l.excused(h.conn, began)
	if excused && errors.Is(err, os.ErrDeadlineExceeded) {
		err = h.exchange(2 * l.timeout) // TCP has backed off during the outage
	}
	if err != nil {
		if !excused || h.to.network == "tcp" {
			l.fail(during, kindOf(h.to), fmt.Errorf("pod %s, opened at %q: %s: %w", h.pod, h.change.name, h.LocalAddr(), err))
		}
		l.close(h)
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !excused && took > during.stall {
		during.stall = took
		during.slowest = h.String()
	}
	return true
}

// close needs h.mu.
func (l *load) close(h *held) {
	h.closed = true
	h.Close()
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.conns, h)
}

func (l *load) matching(match func(*held) bool) (conns []*held) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for h := range l.conns {
		if match(h) {
			conns = append(conns, h)
		}
	}
	return conns
}

// wake uses a tenth of the occasional connections. It does not wait for those that stall.
func (l *load) wake() {
	conns := l.matching(func(h *held) bool { return h.activity == occasional })
	paced(&l.tasks, len(conns)/10, func(i int) { l.exchange(conns[i]) })
}

// finish uses the connections a last time, and closes them.
func (l *load) finish(conns []*held) {
	var calls sync.WaitGroup
	paced(&calls, len(conns), func(i int) {
		h := conns[i]
		l.exchange(h)
		h.mu.Lock()
		defer h.mu.Unlock()
		l.close(h)
	})
	calls.Wait()
}

// fill opens connections of one kind until there are count.
func (l *load) fill(network string, a activity, count int) {
	count -= len(l.matching(func(h *held) bool { return h.to.network == network && h.activity == a }))
	addresses := slices.Concat(local[:], cluster[:])
	var calls sync.WaitGroup
	paced(&calls, count, func(i int) { l.open(target{network, addresses[i%len(addresses)]}, a) })
	calls.Wait()
}

func (l *load) open(to target, a activity) {
	during := l.current()
	c, err := l.client.open(to, l.timeout)
	if err != nil {
		l.fail(during, "new "+kindOf(to), err)
		return
	}
	if l.balanced && c.source != firstClient.like(to.address).String() {
		l.fail(during, "new "+kindOf(to), fmt.Errorf("%s: %w to %s", c, errMasqueraded, c.source))
	}
	h := &held{conn: c, activity: a, change: during}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns[h] = true
	l.opened[kindOf(to)]++
	if a == busy {
		const phases = 64 // spread the connections over the interval
		offset := busyInterval * time.Duration(len(l.conns)%phases) / phases
		l.tasks.Go(func() {
			for pause := offset; l.sleep(pause) && l.exchange(h); {
				pause = busyInterval
			}
		})
	}
}

// arrive opens 20 TCP connections a second, so that handshakes meet the changes.
func (l *load) arrive() {
	const interval = 50 * time.Millisecond
	addresses := slices.Concat(local[:], cluster[:])
	for i := 0; ; i++ {
		l.tasks.Go(func() { l.open(target{"tcp", addresses[i%len(addresses)]}, occasional) })
		during := l.current()
		began := time.Now()
		if !l.sleep(interval) {
			return
		}
		during.delay = max(during.delay, time.Since(began)-interval)
	}
}

// sleep reports whether the load still runs.
func (l *load) sleep(d time.Duration) bool {
	select {
	case <-l.done:
		return false
	case <-time.After(d):
		return true
	}
}
