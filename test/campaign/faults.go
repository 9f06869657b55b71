package campaign

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

// The kinds of fault. excuses.go lists the ones that may cost packets.
const (
	agentKill, agentStop, agentStall       = "agent-kill", "agent-stop", "agent-stall"
	speakerKill, speakerStop, speakerStall = "speaker-kill", "speaker-stop", "speaker-stall"
	bfdKill, bfdStop, bfdStall             = "bfd-kill", "bfd-stop", "bfd-stall"
	linkFlap, torRestart                   = "link-flap", "tor-restart"
	policyEdit, policySwitch, policyAdd    = "policy-edit", "policy-switch", "policy-add"
	filterEdit, poolEdit, poolMode         = "filter-edit", "pool-edit", "pool-encapsulation"
	backendSwitch                          = "backend-switch"
	rulesRemoved, setsFlushed              = "rules-removed", "sets-flushed"
	routesRemoved, sysctlReset             = "routes-removed", "sysctl-reset"
	stateFull, stateReadOnly, stateLost    = "state-full", "state-read-only", "state-lost"
	datastoreAway                          = "datastore-away"
)

// faultKind is one way to disturb the lab. A new feature adds its own kinds to faultKinds.
type faultKind struct {
	name          string
	restartsAgent bool // never applied to the last node, whose agent is watched for leaks
	inject        func(context.Context, *fault) error
}

var faultKinds = []faultKind{
	{agentKill, true, func(ctx context.Context, f *fault) error { return f.restartAgent(ctx, syscall.SIGKILL, nil) }},
	{agentStop, true, func(ctx context.Context, f *fault) error { return f.restartAgent(ctx, syscall.SIGTERM, nil) }},
	{agentStall, false, func(ctx context.Context, f *fault) error {
		d := f.length(3 * time.Second)
		if d > heartbeatTolerance {
			defer f.dnsEffect(answersUnread, f.host)()
		}
		return f.stall(ctx, f.host.agent.currentPID, d)
	}},
	{speakerKill, false, func(ctx context.Context, f *fault) error { return f.signalSpeaker(ctx, syscall.SIGKILL) }},
	{speakerStop, false, func(ctx context.Context, f *fault) error { return f.signalSpeaker(ctx, syscall.SIGTERM) }},
	{speakerStall, false, func(ctx context.Context, f *fault) error {
		return f.stall(ctx, f.host.speakerPID, f.length(3*time.Second))
	}},
	{bfdKill, false, func(ctx context.Context, f *fault) error { return f.restartBFD(ctx, syscall.SIGKILL) }},
	{bfdStop, false, func(ctx context.Context, f *fault) error {
		// systemd restarts the process with SIGHUP. After SIGTERM the process waits for a successor.
		return f.restartBFD(ctx, choose(f.variant%4 == 1, syscall.SIGTERM, syscall.SIGHUP))
	}},
	{bfdStall, false, stallBFD},
	{linkFlap, false, flapLink},
	{torRestart, false, restartToR},
	{policyEdit, false, editPolicy},
	{policySwitch, false, switchPolicy},
	{policyAdd, false, addPolicy},
	{filterEdit, false, editFilter},
	{poolEdit, false, editPool},
	{poolMode, false, switchEncapsulation},
	{backendSwitch, true, switchBackend},
	{rulesRemoved, false, removeRules},
	{setsFlushed, false, flushSets},
	{routesRemoved, false, removeRoutes},
	{sysctlReset, false, resetSysctl},
	{stateFull, false, fillState},
	{stateReadOnly, true, makeStateReadOnly},
	{stateLost, true, loseState},
	{datastoreAway, false, interruptDatastore},
}

// fault is one planned fault. All of its random choices come from variant and fraction.
type fault struct {
	*testbed
	kind     faultKind
	host     *host
	delay    time.Duration // from the start of the round
	variant  int
	fraction float64 // from 0 to 1

	cni        *sync.WaitGroup // the round's ADDs and DELs
	silent     time.Duration   // for event.silent
	family     family          // for event.family
	terminates bool            // for event.terminates
	workload   *workload       // for event.workload
	newFilter  int             // for event.newFilter
}

// length returns the duration of the fault, up to limit. Short durations are more frequent.
func (f *fault) length(limit time.Duration) time.Duration {
	return time.Duration(f.fraction * f.fraction * float64(limit)).Round(time.Millisecond)
}

// begin records the fault for a host, or for all with nil, and starts an ADD and a DEL on the fault's host.
func (f *fault) begin(ctx context.Context, on *host, format string, args ...any) (end func()) {
	f.cni.Go(func() { f.failed.add(f.replacePod(ctx, f.host)) })
	return f.history.record(event{
		kind: f.kind.name, host: on, detail: fmt.Sprintf(format, args...), silent: f.silent, workload: f.workload,
		terminates: f.terminates, family: f.family, strict: f.has(strictRPFilter), podStream: f.PodStream,
		filter: int(f.writtenFilter.Load()), newFilter: f.newFilter,
	})
}

// restartAgent stops the agent with signal, calls whileDown if it is not nil, and starts the agent after a pause.
func (f *fault) restartAgent(ctx context.Context, signal syscall.Signal, whileDown func() error) error {
	f.host.agent.mu.Lock()
	defer f.host.agent.mu.Unlock()
	defer f.host.health.disturb()()
	if pid := f.host.speakerPID(); signal == syscall.SIGKILL && pid != 0 {
		speaker, err := os.FindProcess(pid)
		if err != nil {
			return err
		}
		defer speaker.Release()
		// The kernel kills the speaker with its parent.
		if f.silent, err = freeze(f.host, speaker); err != nil {
			return err
		}
	}
	f.terminates = signal == syscall.SIGTERM
	pause := f.length(1500 * time.Millisecond)
	defer f.begin(ctx, f.host, "%s, down for %s", signal, pause)()
	defer f.dnsEffect(f.restartEffect(f.host), f.host)()
	exited := func() {}
	if signal == syscall.SIGKILL {
		exited = f.dnsEffect(queueLost, f.host)
	}
	return f.host.agent.restart(ctx, signal, func() (err error) {
		exited()
		if whileDown != nil {
			err = whileDown()
		}
		// These requests wait for the next agent.
		f.cni.Go(func() { f.failed.add(f.replacePod(ctx, f.host)) })
		sleep(ctx, pause)
		return err
	})
}

func ignoreExited(err error) error { return choose(errors.Is(err, os.ErrProcessDone), nil, err) }

// stall stops a process with SIGSTOP for d.
func (f *fault) stall(ctx context.Context, pid func() int, d time.Duration) error {
	p, err := findProcess(ctx, "process", pid)
	if err != nil {
		return err
	}
	defer p.Release()
	defer f.host.health.disturb()()
	defer f.begin(ctx, f.host, "for %s", d)()
	if err := ignoreExited(p.Signal(syscall.SIGSTOP)); err != nil {
		return err
	}
	sleep(ctx, d)
	return ignoreExited(p.Signal(syscall.SIGCONT))
}

func (f *fault) signalSpeaker(ctx context.Context, signal syscall.Signal) error {
	p, err := findProcess(ctx, "speaker", f.host.speakerPID)
	if err != nil {
		return err
	}
	defer p.Release()
	defer f.host.health.disturb()()
	if f.silent, err = freeze(f.host, p); err != nil {
		return err
	}
	defer f.begin(ctx, f.host, "")()
	return errors.Join(ignoreExited(p.Signal(signal)), ignoreExited(p.Signal(syscall.SIGCONT)))
}

// bfdAbsence is usually well below the detection time of 3 s, and sometimes above it.
func (f *fault) bfdAbsence() time.Duration {
	return choose(f.variant%6 == 0, 4*time.Second, f.length(500*time.Millisecond))
}

func (f *fault) restartBFD(ctx context.Context, signal syscall.Signal) error {
	f.host.bfd.mu.Lock()
	defer f.host.bfd.mu.Unlock()
	f.terminates = signal == syscall.SIGTERM
	defer f.begin(ctx, f.host, "%s, down for %s", signal, f.bfdAbsence())()
	return f.host.bfd.restart(ctx, signal, func() error { sleep(ctx, f.bfdAbsence()); return nil })
}

func stallBFD(ctx context.Context, f *fault) error {
	return f.stall(ctx, f.host.bfd.currentPID, f.bfdAbsence())
}

// flapLink takes one uplink down at the node's end or at the ToR's end.
func flapLink(ctx context.Context, f *fault) error {
	f.host.linkMu.Lock()
	defer f.host.linkMu.Unlock()
	tor := f.variant%2 + 1
	node, link := f.host.node, fmt.Sprint("eth", tor)
	if f.variant/2%2 == 0 {
		node, link = f.lab.Node(fmt.Sprint("tor", tor)), "eth"+strings.TrimPrefix(f.host.String(), "n")
	}
	defer f.begin(ctx, f.host, "%s %s", node, link)()
	if err := node.LinkDown(link); err != nil {
		return err
	}
	sleep(ctx, f.length(2*time.Second))
	return node.LinkUp(link)
}

// restartToR kills all daemons of a ToR and starts them again. Its kernel keeps forwarding.
func restartToR(ctx context.Context, f *fault) error {
	f.torMu.Lock()
	defer f.torMu.Unlock()
	tor := f.lab.Node(fmt.Sprint("tor", f.variant%2+1))
	defer f.begin(ctx, nil, "%s", tor)()
	if err := tor.Kill(ctx, syscall.SIGKILL); err != nil {
		return err
	}
	return tor.Start(ctx)
}

func interruptDatastore(ctx context.Context, f *fault) error {
	f.datastoreMu.Lock()
	defer f.datastoreMu.Unlock()
	for _, h := range f.hosts {
		defer h.health.disturb()()
	}
	defer f.begin(ctx, nil, "")()
	return f.store.outage(ctx, f.length(3*time.Second), f.variant)
}
