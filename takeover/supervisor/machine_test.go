package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/test/sandbox"
)

var testCalico = takeover.Calico{Namespace: "kube-system", DaemonSet: "calico-node", HealthAddress: "127.0.0.1:9099", CNI: takeover.CNI{Network: "calico.net"}}

var testPeer = netip.MustParseAddr("192.0.2.2")

// world is a host, an API server and calico-node. It fails the test if a step runs before its preconditions hold.
type world struct {
	t   *testing.T
	dir string

	mu sync.Mutex // guards the fields below
	// The API server.
	label     takeover.Request
	stage     takeover.Stage // empty: no ConfigMap
	away      bool
	lagging   bool // the watches have not resumed, but requests succeed
	lastView  view
	reported  takeover.NodeStatus
	calicoPod bool
	// The host.
	felix, bird, peerDown, agentBroken        bool
	diverted, journal, debts, routes, retired bool
	ourRules, felixRules                      bool
	otherListener                             bool // on Felix's health port
	agents                                    int  // running
	lastAgent                                 record

	release  time.Duration
	crashAt  func(step) bool // after the step's work, and before the next record
	crash    context.CancelFunc
	finished []step
}

func newWorld(t *testing.T) *world {
	return &world{t: t, dir: t.TempDir(), stage: takeover.Open, calicoPod: true, felix: true, bird: true, felixRules: true, release: time.Hour}
}

func (w *world) set(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// start runs the machine, and starts it again after each crash or restart.
func (w *world) start() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	w.t.Cleanup(func() { cancel(); <-done })
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			r, err := loadRecord(w.dir)
			if err != nil {
				w.t.Error(err)
				return
			}
			if r == nil {
				r = &record{Step: standby}
			}
			m := &machine{log: slog.New(slog.DiscardHandler), dir: w.dir, node: w, cluster: w, isFelix: w.isFelix, r: *r, status: new(atomic.Pointer[takeover.NodeStatus])}
			m.status.Store(&takeover.NodeStatus{})
			m.timing = timing{busy: time.Millisecond, steady: time.Millisecond, quiet: time.Millisecond, blindQuiet: 5 * time.Millisecond, finishDelay: func() time.Duration { return 0 }}
			process, crash := context.WithCancel(ctx)
			w.set(func() { w.crash, w.lastView, m.timing.release = crash, view{}, w.release })
			err = m.run(process)
			crash()
			if err != nil && !errors.Is(err, ErrRestart) && !errors.Is(err, errBroken) {
				w.t.Error(err)
				return
			}
			time.Sleep(time.Millisecond) // lets the simulated clock advance in a crash loop
		}
	}()
}

var (
	errAway   = errors.New("the API server is unreachable")
	errBroken = errors.New("the agent cannot start")
)

func (w *world) view() view { return w.read(false) }

func (w *world) read(directly bool) view {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.away && (directly || !w.lagging) {
		w.lastView = view{nodeKnown: true, stateKnown: true, podsKnown: true, request: w.label}
		if w.stage != "" {
			w.lastView.state = &takeover.State{Stage: w.stage, Calico: testCalico}
		}
		if w.calicoPod {
			w.lastView.pods = []pod{{Namespace: testCalico.Namespace, DaemonSet: testCalico.DaemonSet, Running: w.felix}}
		}
	}
	return w.lastView
}

func (w *world) refresh(context.Context) (v view, err error) {
	v = w.read(true)
	w.set(func() {
		if w.away {
			v, err = view{}, errAway
		}
	})
	return v, err
}

func (w *world) refreshNode(context.Context) { w.read(true) }

func (w *world) report(s takeover.NodeStatus) { w.set(func() { w.reported = s }) }

func (w *world) claim(_ context.Context, s takeover.NodeStatus) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.away || w.label != s.Request {
		return errAway
	}
	w.reported = s
	return nil
}

func (w *world) listening(takeover.Calico) (felix, bgp bool, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.felix || w.otherListener, w.bird, nil
}

func (w *world) isFelix(context.Context, string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.felix
}

func (w *world) audit(context.Context, record, view) auditResult {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.completed(standby)
	return auditResult{pods: 1, sessions: []netip.Addr{testPeer}}
}

func (w *world) observe(ctx context.Context, _ *takeover.State) error {
	<-ctx.Done()
	return nil
}

func (w *world) require(s step, condition bool, what string) {
	if !condition {
		w.t.Errorf("step %s: %s", s, what)
	}
}

func (w *world) completed(s step) {
	if w.crashAt != nil && w.crashAt(s) {
		w.crash()
	}
}

func (w *world) do(_ context.Context, s step, _ record, _ view) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if saved, err := loadRecord(w.dir); s != writeJournal && (err != nil || saved.Step != s) {
		w.t.Errorf("step %s runs, but the record has %+v, %v", s, saved, err)
	}
	w.require(s, steps[s].agent == (w.agents > 0), fmt.Sprint(w.agents, " agents run"))
	switch s {
	case divertCNI:
		w.require(s, !w.felix && !w.bird, "Calico runs")
		w.diverted = true
	case adoptPods:
		w.require(s, w.diverted, "Calico's plugin can still add pods")
		w.journal = true
	case adoptRoutes:
		w.require(s, w.journal, "there is no journal")
		w.routes = true
	case startAgent:
		w.ourRules, w.felixRules = true, false
	case handBack, writeJournal:
		if w.away {
			return errAway
		}
		w.debts = w.debts && s == handBack
	case returnRoutes:
		w.routes = false
	case restoreCNI:
		w.diverted = false
	case waitForFelix:
		w.require(s, !w.routes && !w.diverted, "the node is not prepared for Calico")
		if !w.felix {
			return errors.New("no Felix")
		}
		w.felixRules = true
	case removeRules:
		w.require(s, w.felixRules, "the pods would have no policy")
		w.ourRules = false
	case removeJournal:
		w.require(s, !w.debts, "addresses would be lost")
		w.journal = false
	case finish:
		w.retired = true
	}
	w.finished = append(w.finished, s)
	w.completed(s)
	return nil
}

type fakeAgent struct{ *world }

func (w *world) newAgent(r record) (Agent, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.agentBroken {
		return nil, errBroken
	}
	w.require(r.Step, w.journal && w.routes, "the agent starts on a node that was not adopted")
	w.require(r.Step, !w.felix || !w.calicoPod, "the agent starts beside Felix")
	w.agents, w.lastAgent, w.debts = w.agents+1, r, true
	return fakeAgent{w}, nil
}

func (a fakeAgent) Run(ctx context.Context) error {
	<-ctx.Done()
	a.set(func() { a.agents-- })
	return nil
}

func (fakeAgent) Programmed() error { return nil }

func (a fakeAgent) Health() (status.Status, []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.completed(taken)
	state := map[bool]string{false: "Established", true: "Active"}[a.peerDown]
	return status.Status{Peers: []status.Peer{{Address: testPeer, State: state}, {Address: netip.MustParseAddr("192.0.2.3"), State: "Active"}}}, nil
}

func (a fakeAgent) HandBack(context.Context) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.away {
		return errAway
	}
	a.debts = false
	return nil
}

// until waits for a condition on the world.
func (w *world) until(what string, condition func() bool) {
	w.t.Helper()
	sandbox.Eventually(w.t, func() string {
		w.mu.Lock()
		defer w.mu.Unlock()
		if condition() {
			return ""
		}
		return fmt.Sprintf("want %s; the status is %+v", what, w.reported)
	})
}

func (w *world) await(phase takeover.Phase, healthy bool) {
	w.t.Helper()
	w.until(string(phase), func() bool {
		return w.reported.Phase == phase && w.reported.Request == w.label && w.reported.Healthy == healthy
	})
}

func (w *world) awaitWait(reason string) {
	w.t.Helper()
	w.until(reason, func() bool { return strings.Contains(w.reported.Step, reason) })
}

func (w *world) runCalico(on bool) { w.calicoPod, w.felix, w.bird = on, on, on }

func (w *world) take() {
	w.t.Helper()
	w.await(takeover.Standby, true)
	w.set(func() { w.label, w.calicoPod = takeover.Take, false })
	w.awaitWait("Felix's health address")
	w.set(func() { w.felix = false })
	w.awaitWait("BGP port")
	w.set(func() { w.bird = false })
	w.await(takeover.Taken, true)
	w.until("a taken host", func() bool { return w.diverted && w.routes && w.ourRules && w.agents == 1 })
}

func (w *world) awaitReverted() {
	w.t.Helper()
	w.await(takeover.Standby, true)
	w.until("a clean host", func() bool {
		return !w.diverted && !w.routes && !w.ourRules && !w.journal && !w.debts && w.agents == 0
	})
}

func (w *world) revert() {
	w.t.Helper()
	w.set(func() { w.label = takeover.Revert })
	w.await(takeover.Released, false)
	w.set(func() {
		w.require(waitForFelix, !w.debts && w.agents == 0 && !w.routes, "Released is reported too early")
		w.label = ""
		w.runCalico(true)
	})
	w.awaitReverted()
}

// TestCrashAfterEachStep takes, reverts, takes and finishes a node. The process ends once after the work of one step,
// or of every step.
func TestCrashAfterEachStep(t *testing.T) {
	for _, at := range []step{"none", "all", standby, divertCNI, waitForPlugins, adoptPods, adoptRoutes, startAgent, taken,
		handBack, stopAgent, returnRoutes, restoreCNI, waitForFelix, removeRules, removeJournal, finish} {
		t.Run(string(at), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, crashed := newWorld(t), map[step]bool{}
				w.crashAt = func(s step) bool {
					first := (at == s || at == "all") && !crashed[s]
					crashed[s] = crashed[s] || first
					return first
				}
				w.start()
				w.take()
				w.revert()
				w.take()
				w.set(func() { w.stage = takeover.Finished })
				w.until("finished", func() bool {
					return w.reported.Step == "finished" && w.retired && w.lastAgent.State.Stage == takeover.Finished && w.agents == 1
				})
				w.set(func() {
					if at != "none" && at != "all" && !crashed[at] {
						t.Errorf("step %s never ran: %v", at, w.finished)
					}
				})
			})
		})
	}
}

func TestTakeWithoutAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.await(takeover.Standby, true)
		w.set(func() { w.label = takeover.Take })
		w.await(takeover.Taking, false)
		w.set(func() {
			w.away, w.felix, w.bird = true, false, false // the pod's object stays
			w.crash()
		})
		w.await(takeover.Taken, true)
	})
}

func TestTakeWithLaggingWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.await(takeover.Standby, true)
		w.set(func() {
			w.lagging, w.label = true, takeover.Take
			w.runCalico(false)
		})
		w.await(takeover.Taken, true)
	})
}

func TestTakeWaitsForThePod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.label, w.felix, w.bird = takeover.Take, false, false // calico-node is restarting, and lacks the affinity
		w.start()
		w.awaitWait("node affinity")
		w.set(func() { w.label = "" })
		w.await(takeover.Standby, true)
		w.set(func() { w.require(standby, len(w.finished) == 0, fmt.Sprint("the host was changed by ", w.finished)) })
	})
}

func TestHealthNeedsCalicosSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.peerDown = true
		w.start()
		w.await(takeover.Standby, true)
		w.set(func() { w.label = takeover.Take; w.runCalico(false) })
		w.until("the missing session", func() bool {
			return len(w.reported.Problems) == 1 && strings.Contains(w.reported.Problems[0], testPeer.String()) && !w.reported.Healthy
		})
		w.set(func() { w.peerDown = false })
		w.await(takeover.Taken, true)
	})
}

func TestCalicoReturns(t *testing.T) {
	for name, change := range map[string]func(*world){
		"label removed by hand":       func(w *world) { w.label = "" },
		"label removed, agent down":   func(w *world) { w.label = ""; w.runCalico(true); w.crash() },
		"label removed, watch failed": func(w *world) { w.label, w.away = "", true; w.runCalico(true) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.start()
				w.take()
				w.set(func() { change(w) })
				w.until("the agent's end", func() bool { return w.agents == 0 && !w.routes && !w.diverted })
				w.set(func() { w.away = false; w.runCalico(true) })
				w.awaitReverted()
				w.take()
			})
		})
	}
}

func TestAffinityRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.take()
		w.set(func() { w.runCalico(true) })
		w.until("a complete revert", func() bool { return !w.ourRules && !w.journal && w.reported.Phase == takeover.Taking })
		w.set(func() { w.runCalico(false) })
		w.await(takeover.Taken, true)
	})
}

// TestChangesThatAreIgnored changes something, and restarts the process twice to let it react.
func TestChangesThatAreIgnored(t *testing.T) {
	for name, change := range map[string]func(*world){
		"another program on Felix's port": func(w *world) { w.otherListener = true },
		"the same in an outage":           func(w *world) { w.otherListener, w.away = true, true },
		"ConfigMap deleted":               func(w *world) { w.stage = "" },
		"revert while finishing":          func(w *world) { w.stage, w.label = takeover.Finishing, takeover.Revert },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.start()
				w.take()
				crashes := 0
				w.set(func() {
					change(w)
					w.crashAt = func(step) bool { crashes++; return crashes <= 2 }
				})
				w.until("two restarts", func() bool { return crashes > 2 || slices.Contains(w.finished, stopAgent) })
				w.set(func() { w.require(taken, !slices.Contains(w.finished, stopAgent), "the node was reverted") })
			})
		})
	}
}

func TestRevertIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.take()
		w.set(func() { w.label = takeover.Revert })
		w.await(takeover.Released, false)
		w.set(func() { w.release = time.Millisecond; w.crash() }) // the next machine has the short timeout
		w.until("the node taken again", func() bool {
			return w.reported.Phase == takeover.Taken && len(w.reported.Problems) == 1 && w.agents == 1 && slices.Contains(w.finished, restoreCNI)
		})
		w.set(func() { w.label = takeover.Take })
		w.await(takeover.Taken, true)
	})
}

// Another program on Felix's port must not leave a node without both calico-node and the agent.
func TestRetakeBesideOtherListener(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.take()
		w.set(func() { w.label = takeover.Revert })
		w.await(takeover.Released, false)
		w.set(func() { w.label, w.otherListener = takeover.Take, true })
		w.await(takeover.Taken, true)
	})
}

func TestRevertIsCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.take()
		w.set(func() { w.label = takeover.Revert })
		w.await(takeover.Released, false)
		w.set(func() { w.label, w.calicoPod = "", true }) // its image is missing
		w.awaitWait("no Felix")
		w.set(func() { w.label, w.calicoPod = takeover.Take, false })
		w.await(takeover.Taken, true)
		w.revert()
	})
}

func TestRevertWithBrokenAgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.start()
		w.take()
		w.set(func() { w.agentBroken, w.label = true, takeover.Revert; w.crash() })
		w.until("Released", func() bool { return w.reported.Phase == takeover.Released && !w.debts })
		w.set(func() { w.label = ""; w.runCalico(true) })
		w.awaitReverted()
	})
}
