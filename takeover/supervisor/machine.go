package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/causeway-net/causeway/internal/calico/takeover"
)

// node performs the steps on the host.
type node interface {
	// do performs a step once. An error is the reason to repeat it.
	do(ctx context.Context, s step, r record, v view) error
	// listening reports whether the ports of Felix's health server and of BGP have a listener.
	listening(takeover.Calico) (felix, bgp bool, err error)
	// audit compares the links, routes, allocations and pods of a node that Calico runs.
	audit(ctx context.Context, r record, v view) auditResult
	// observe reads the datastore and serves the status while no agent runs. state may be nil.
	observe(ctx context.Context, state *takeover.State) error
	// newAgent builds the ordinary agent for the step of r.
	newAgent(r record) (Agent, error)
}

// cluster is the Kubernetes API.
type cluster interface {
	// view returns the last watched state.
	view() view
	// refresh reads the Node and its pods without the watches, which may lag after an outage.
	refresh(context.Context) (view, error)
	// refreshNode updates only the Node of the view, if the API server responds.
	refreshNode(context.Context)
	// report sets the status that is written in the background.
	report(takeover.NodeStatus)
	// claim writes a status, but only if the Node still has the label with the status's request.
	claim(context.Context, takeover.NodeStatus) error
}

// timing has the machine's intervals and timeouts.
type timing struct {
	busy, steady time.Duration // between two attempts of a step; between two checks in a lasting step
	firstView    time.Duration // wait for the API server at the start
	quiet        time.Duration // Calico's ports must stay free this long after its pod is gone
	blindQuiet   time.Duration // the same if only one of the ports and the pod can be observed
	confirm      time.Duration // between two refreshes
	release      time.Duration // until a revert is abandoned whose label is not removed
	finishDelay  func() time.Duration
}

// machine moves a node through its steps.
type machine struct {
	log     *slog.Logger
	dir     string // of the record
	node    node
	cluster cluster
	timing  timing
	wake    <-chan struct{} // receives when the view changes
	status  *atomic.Pointer[takeover.NodeStatus]
	isFelix func(ctx context.Context, healthAddress string) bool

	r record
	v view

	running  *runner
	observed *takeover.State // the argument of the running observer
	agent    Agent           // nil unless running is the agent
	ranAgent bool

	freeSince   time.Time // Calico's ports have been free since then
	polledAt    time.Time
	refreshedAt time.Time
	refreshed   view
	refreshErr  error
	finishAt    time.Time
	handedBack  bool // by the running agent
	waiting     string
}

// runner is the agent or the observer, in a goroutine.
type runner struct {
	cancel context.CancelFunc
	done   chan struct{}
	err    error // valid after done
}

// run returns nil when ctx is cancelled.
func (m *machine) run(ctx context.Context) (err error) {
	defer func() { err = errors.Join(err, m.stop()) }()
	// An agent that fails at its start must still see the request to revert.
	for deadline := time.Now().Add(m.timing.firstView); !m.cluster.view().complete() && time.Now().Before(deadline) && ctx.Err() == nil; {
		m.sleep(ctx, min(m.timing.busy, 10*time.Millisecond))
	}
	m.logStep()
	for ctx.Err() == nil {
		next, err := m.attempt(ctx)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			return err
		case next != "":
			if err := m.enter(next); err != nil {
				return err
			}
		case steps[m.r.Step].next == "":
			m.sleep(ctx, m.timing.steady)
		default:
			m.sleep(ctx, m.timing.busy)
		}
	}
	return nil
}

// attempt works on the current step once. It returns the step to enter, or "" to stay.
func (m *machine) attempt(ctx context.Context) (step, error) {
	m.update(m.cluster.view())
	if next := m.redirect(ctx); next != "" {
		return next, nil
	}
	if err := m.ensureRunner(ctx); err != nil {
		if m.r.Step == handBack && !errors.Is(err, ErrRestart) {
			m.log.Error("the agent failed; the revert continues without it", "error", err)
			return stopAgent, nil
		}
		return "", err
	}
	wait := m.work(ctx)
	if next := steps[m.r.Step].next; wait == nil && next != "" {
		m.r.HandedBack = m.r.HandedBack || m.r.Step == handBack
		return next, nil
	}
	if ctx.Err() == nil {
		m.publish(ctx, wait)
	}
	return "", nil
}

func (m *machine) sleep(ctx context.Context, d time.Duration) {
	var ended <-chan struct{}
	if m.running != nil {
		ended = m.running.done
	}
	select {
	case <-ctx.Done():
	case <-m.wake:
	case <-ended:
	case <-time.After(d):
	}
}

// update copies the request and the state to the record. A missing Node or ConfigMap changes nothing (I4).
func (m *machine) update(v view) {
	before := m.r
	m.v = v
	if v.nodeKnown && v.request != m.r.Request {
		m.log.Info("takeover request", "request", v.request, "was", m.r.Request)
		m.r.Request, m.r.Retaken = v.request, false
	}
	if v.state != nil && (m.r.State == nil || m.r.State.Stage != takeover.Finished) {
		m.r.State = v.state
	}
	if !reflect.DeepEqual(before, m.r) {
		m.save()
	}
}

// save writes a change of the record that is not a new step.
func (m *machine) save() {
	if err := m.r.save(m.dir); err != nil {
		m.log.Warn("cannot update the takeover record", "error", err)
	}
}

// enter records a step before any of its work is done.
func (m *machine) enter(s step) error {
	m.r.Step, m.r.Since, m.waiting, m.freeSince = s, time.Now(), "", time.Time{}
	switch s {
	case standby:
		m.r.Changed, m.r.HandedBack, m.r.Retaken, m.r.Sessions = false, false, false, nil
	case divertCNI, startAgent:
		m.r.Changed, m.r.HandedBack = true, false
	}
	if err := m.r.save(m.dir); err != nil {
		return fmt.Errorf("record the takeover step %s: %w", s, err)
	}
	m.logStep()
	if steps[s].next != "" {
		m.setStatus(m.baseStatus())
	}
	// After an abandoned hand-back the agent has no CNI server and no stash, so it restarts as well.
	if m.agent != nil && (!steps[s].agent || s == startAgent) {
		if err := m.stop(); err != nil {
			m.log.Warn("the agent ended with an error", "error", err)
		}
	}
	return nil
}

func (m *machine) logStep() {
	m.log.Info("takeover step", "step", m.r.Step, "phase", steps[m.r.Step].phase, "request", m.r.Request)
}

// ensureRunner starts the agent or the observer, as the step requires. It returns the error of one that has ended.
func (m *machine) ensureRunner(ctx context.Context) error {
	if m.running != nil {
		select {
		case <-m.running.done:
			return errors.Join(errors.New("a task has ended"), m.stop())
		default:
		}
	}
	wantAgent := steps[m.r.Step].agent
	if m.running != nil && (m.agent != nil || !wantAgent && reflect.DeepEqual(m.observed, m.r.State)) {
		return nil
	}
	if m.r.Step == finish {
		return nil // the next agent follows at once
	}
	if err := m.stop(); err != nil {
		return err
	}
	state := m.r.State
	run := func(ctx context.Context) error { return m.node.observe(ctx, state) }
	if m.observed = state; wantAgent {
		if m.ranAgent {
			return ErrRestart
		}
		m.ranAgent = true
		m.setStatus(m.baseStatus())
		agent, err := m.node.newAgent(m.r)
		if err != nil {
			return err
		}
		m.agent, run = agent, agent.Run
	}
	ctx, cancel := context.WithCancel(ctx)
	r := &runner{cancel: cancel, done: make(chan struct{})}
	go func() {
		defer close(r.done)
		r.err = run(ctx)
	}()
	m.running = r
	return nil
}

// stop ends the agent or the observer, and waits for it.
func (m *machine) stop() error {
	r := m.running
	if r == nil {
		return nil
	}
	r.cancel()
	<-r.done
	m.running, m.agent = nil, nil
	return r.err
}

// work performs the current step. It returns the reason why the step is not complete, or nil.
func (m *machine) work(ctx context.Context) error {
	switch m.r.Step {
	case standby, taken, finished:
		return nil
	case waitForCalico:
		return m.calicoEnded(ctx)
	case startAgent:
		if err := m.agent.Programmed(); err != nil {
			return err
		}
	case handBack:
		if !m.handedBack {
			limited, cancel := context.WithTimeout(ctx, handBackTimeout)
			defer cancel()
			if err := m.agent.HandBack(limited); err != nil {
				return fmt.Errorf("write the journal to the IPAMBlocks: %w", err)
			}
			m.handedBack = true
		}
	case waitForFelix:
		if !m.r.Changed {
			return errors.New("waiting for the removal of the label")
		}
		_ = m.handBackOffline(ctx) // the step remove-journal repeats it, and reports the error
	case removeJournal:
		if err := m.handBackOffline(ctx); err != nil {
			return err
		}
	}
	return m.node.do(ctx, m.r.Step, m.r, m.v)
}

// writeJournal is the work of the step hand-back-addresses for a node whose agent had to stop first.
const writeJournal step = "write-journal"

func (m *machine) handBackOffline(ctx context.Context) error {
	if m.r.HandedBack {
		return nil
	}
	if err := m.node.do(ctx, writeJournal, m.r, m.v); err != nil {
		return fmt.Errorf("write the journal to the IPAMBlocks: %w", err)
	}
	m.log.Info("the journal was written to the IPAMBlocks")
	m.r.HandedBack = true
	m.save()
	return nil
}

func (m *machine) baseStatus() takeover.NodeStatus {
	s := takeover.NodeStatus{Phase: steps[m.r.Step].phase, Request: m.r.Request, Pods: m.status.Load().Pods}
	if m.r.Step != standby && m.r.Step != taken {
		s.Step = string(m.r.Step)
	}
	return s
}

func (m *machine) setStatus(s takeover.NodeStatus) {
	if m.r.Retaken {
		s.Problems = slices.Insert(s.Problems, 0, fmt.Sprintf("the label stayed %q for %v, so the agent took the node again; run `kubectl causeway takeover node` or `revert` for it", takeover.Revert, m.timing.release))
	}
	s.Healthy = s.Healthy && len(s.Problems) == 0
	s.Problems = s.Problems[:min(len(s.Problems), takeover.MaxProblems)]
	m.status.Store(&s)
	// The finish removes the label and the annotation, which must not return.
	if m.r.Step != finished || m.r.Request != "" {
		m.cluster.report(s)
	}
}

// publish reports the step, its wait and the node's health.
func (m *machine) publish(ctx context.Context, wait error) {
	s := m.baseStatus()
	switch {
	case wait != nil:
		s.Step += ": " + wait.Error()
		if m.waiting != wait.Error() {
			m.waiting = wait.Error()
			m.log.Info("takeover waits", "step", m.r.Step, "reason", m.waiting)
		}
	case m.r.Step == standby:
		a := m.node.audit(ctx, m.r, m.v)
		s.Pods, s.Problems, s.Step, s.Healthy = a.pods, a.problems, a.pending, a.pending == ""
		m.r.Sessions = a.sessions
	default:
		s.Pods, s.Problems = m.agentHealth()
		s.Healthy = true
	}
	m.setStatus(s)
}

// agentHealth requires a BGP session with each configured peer that Calico had one with. Peers that were down before
// the takeover, or that fail later, do not stop a rollout.
func (m *machine) agentHealth() (pods int, problems []string) {
	st, problems := m.agent.Health()
	for _, p := range st.Peers {
		if p.State != "Established" && slices.Contains(m.r.Sessions, p.Address.WithZone("")) {
			problems = append(problems, fmt.Sprintf("Calico's BGP session with %s is not back yet; see `kubectl causeway peers`", p.Address))
			break
		}
	}
	if len(problems) == 0 && m.r.Sessions != nil {
		m.r.Sessions = nil
		m.save()
	}
	return len(st.Endpoints), problems
}
