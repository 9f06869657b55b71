package campaign

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/causeway-net/causeway/test/lab"
)

// host is a node with its supervised processes and its pods.
type host struct {
	node   *lab.Node
	agent  *process
	bfd    *process // nil in a lab without BFD
	health health
	usage  map[int]usage // the first measurement of each process, by PID

	offloaded offloadCount

	client, server, open *lab.Pod      // the probes' pods
	endpoint             endpointState // of the server; guarded by testbed.settingsMu

	podsMu    sync.Mutex
	transient []*lab.Pod // short-lived pods that are attached, oldest first

	stateMu, linkMu, drainMu sync.Mutex // held by the fault that has broken the state directory or an uplink, or drained the node
}

func newHost(n *lab.Node, bfd bool) *host {
	h := &host{node: n, agent: &process{daemon: n.Daemon("agent")}, usage: map[int]usage{}}
	h.health.node, h.health.bfd = n, bfd
	if bfd {
		h.bfd = &process{daemon: n.NewDaemon("bfd", "causeway", "bfd")}
	}
	return h
}

func (h *host) String() string { return h.node.Name() }

// keepConntrack creates a table that `nft flush ruleset` cannot remove, as firewalld does. If no rule uses conntrack,
// the kernel stops tracking connections, and a later reply creates an entry in the wrong direction.
const keepConntrack = `(echo 'table inet keep { flags owner; chain input { type filter hook input priority 500; ct state new; }; }'; sleep infinity) | nft -i`

func (h *host) start(ctx context.Context, b *testbed) error {
	// The probes open hundreds of connections a second. Short timeouts keep the conntrack table small.
	if _, err := h.node.Exec(ctx, "sysctl", "-w", "net.netfilter.nf_conntrack_udp_timeout=3"); err != nil {
		return err
	}
	if err := h.node.NewDaemon("conntrack", "sh", "-c", keepConntrack).Start(ctx); err != nil {
		return err
	}
	for _, p := range []*process{h.bfd, h.agent} {
		if p == nil {
			continue
		}
		if err := p.start(ctx); err != nil {
			return err
		}
		b.background.Go(func() {
			p.supervise(ctx, func(started time.Time, exit string) { b.processExited(h, p, started, exit) })
		})
	}
	h.health.tors = []*lab.Node{b.lab.Node("tor1"), b.lab.Node("tor2")}
	b.background.Go(func() { h.health.monitor(ctx) })
	return nil
}

// speakerPID returns the PID of the agent's speaker, or 0.
func (h *host) speakerPID() int { return h.childPID("speaker") }

// childPID returns the PID of the agent's child with that subcommand, or 0.
func (h *host) childPID(command string) int {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", h.agent.pid.Load()))
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			if args, _ := os.ReadFile("/proc/" + child + "/cmdline"); bytes.Contains(args, []byte("\x00"+command)) {
				pid, _ := strconv.Atoi(child)
				return pid
			}
		}
	}
	return 0
}

// process is a daemon that is started again when it exits, as kubelet or systemd does.
type process struct {
	daemon *lab.Daemon
	pid    atomic.Int64 // 0 while the process is down
	mu     sync.Mutex   // held while a fault keeps the process down
}

func (p *process) start(ctx context.Context) error {
	if err := p.daemon.Start(ctx); err != nil {
		return err
	}
	st, err := p.daemon.Status(ctx)
	p.pid.Store(int64(st.PID))
	return err
}

// supervise restarts the process after each exit that no fault caused, and reports that exit.
func (p *process) supervise(ctx context.Context, exited func(started time.Time, exit string)) {
	for ctx.Err() == nil {
		if p.daemon.Wait(ctx) == nil {
			p.mu.Lock()
			if st, err := p.daemon.Status(ctx); err == nil && !st.Running {
				p.pid.Store(0)
				exited(st.Started, st.Exit)
				if err := p.start(ctx); err != nil && ctx.Err() == nil {
					exited(time.Now(), err.Error())
				}
			}
			p.mu.Unlock()
		}
		sleep(ctx, 300*time.Millisecond)
	}
}

// restart stops the process with a signal, calls whileDown, and starts the process again. It is called with mu held.
func (p *process) restart(ctx context.Context, signal syscall.Signal, whileDown func() error) error {
	p.pid.Store(0)
	if err := p.daemon.Signal(ctx, signal); err != nil {
		// The process may have exited by itself just now.
		if st, statusErr := p.daemon.Status(ctx); statusErr != nil || st.Running {
			return err
		}
	}
	exit, cancel := context.WithTimeout(ctx, lab.Slow(30*time.Second))
	defer cancel()
	if err := p.daemon.Wait(exit); err != nil {
		return fmt.Errorf("no exit after signal %d: %w", signal, err)
	}
	if err := whileDown(); err != nil {
		return err
	}
	return p.start(ctx)
}

// findProcess waits until pid returns a running process. The handle is a pidfd, so a reused PID gets no signal.
func findProcess(ctx context.Context, name string, pid func() int) (found *os.Process, err error) {
	err = await(ctx, name, func() (err error) {
		id := pid()
		if id == 0 {
			return fmt.Errorf("the %s does not run", name)
		}
		found, err = os.FindProcess(id)
		return err
	})
	return found, err
}

// currentPID returns the PID on this machine, or 0.
func (p *process) currentPID() int { return int(p.pid.Load()) }
