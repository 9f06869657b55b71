package takeover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"

	"github.com/causeway-net/causeway/test/cluster"
	"github.com/causeway-net/causeway/test/sandbox"
)

// recordFile is where an agent records each step before it begins.
const recordFile = "/var/lib/causeway/takeover.json"

// agents follows the steps of all agents.
type agents struct {
	moved map[*cluster.Node]chan struct{} // receives when the node's step changes

	mu     sync.Mutex
	killed map[string]bool // the steps at which an agent was killed; nil unless agents are being killed
}

func (s *scenario) watchAgents(ctx context.Context) {
	s.agents = &agents{moved: map[*cluster.Node]chan struct{}{}}
	for _, n := range s.c.Nodes() {
		s.agents.moved[n] = make(chan struct{}, 1)
	}
	for _, n := range s.c.Nodes() {
		watcher, err := fsnotify.NewWatcher()
		s.must(err)
		s.t.Cleanup(func() { watcher.Close() })
		s.must(watcher.Add(n.Path(filepath.Dir(recordFile))))
		s.background(ctx, func(ctx context.Context) { s.followSteps(ctx, n, watcher) })
	}
}

func (s *scenario) followSteps(ctx context.Context, n *cluster.Node, watcher *fsnotify.Watcher) {
	var last string
	var blocked bool
	for {
		select {
		case <-ctx.Done():
			return
		case err := <-watcher.Errors:
			s.fail("%s: watch %s: %v", n, recordFile, err)
		case e := <-watcher.Events:
			if filepath.Base(e.Name) != filepath.Base(recordFile) {
				continue
			}
		}
		step := recordedStep(n)
		if step == "" || step == last {
			continue
		}
		last = step
		s.log.step("%s: %s", n, step)
		s.killAt(n, step)
		if block := step == "start-agent" && s.agents.killsAt("taken"); block != blocked {
			s.blockBGP(ctx, n, block)
			blocked = block
		}
		select {
		case s.agents.moved[n] <- struct{}{}:
		default:
		}
	}
}

// killsAt reports whether the next agent that reaches the step is killed.
func (a *agents) killsAt(step string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.killed != nil && !a.killed[step]
}

// blockBGP adds or deletes rules that keep the node's sessions from starting. On a slow computer they would start
// together with the step "taken". A kill before their first UPDATE loses packets (docs/reference/bgp.md, "A second restart").
func (s *scenario) blockBGP(ctx context.Context, n *cluster.Node, block bool) {
	script := "delete table inet block-bgp"
	if block {
		script = `table inet block-bgp {
			chain output {
				type filter hook output priority 0
				oifname != "lo" tcp sport 179 drop
				oifname != "lo" tcp dport 179 drop
			}
		}`
	}
	if _, err := n.Exec(ctx, "nft", script); err != nil {
		s.fail("%s: nft: %v", n, err)
	}
	s.log.printf("%s: BGP is blocked: %t", n, block)
}

// recordedStep returns "" if the node has no record.
func recordedStep(n *cluster.Node) string {
	var record struct{ Step string }
	text, err := os.ReadFile(n.Path(recordFile))
	if err != nil || json.Unmarshal(text, &record) != nil {
		return ""
	}
	return record.Step
}

// killAt kills the node's agent if no agent was killed at this step yet. A step that ends before the signal arrives is
// tried again on the next node.
func (s *scenario) killAt(n *cluster.Node, step string) {
	a := s.agents
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.killed == nil || a.killed[step] {
		return
	}
	if err := killAgent(n); err != nil {
		s.log.printf("%s: no kill at %s: %v", n, step, err)
		return
	}
	step = recordedStep(n)
	a.killed[step] = true
	s.log.step("%s: SIGKILL at %s", n, step)
}

// whileKilling runs f, during which an agent is killed once at each step.
func (s *scenario) whileKilling(f func()) {
	if !*withFaults {
		f()
		return
	}
	killed := map[string]bool{}
	arm := func(steps map[string]bool) {
		s.agents.mu.Lock()
		defer s.agents.mu.Unlock()
		s.agents.killed = steps
	}
	arm(killed)
	f()
	arm(nil)
	const steps = 5 // a takeover and a revert have more, but the shortest can end before the signal arrives
	if len(killed) < steps {
		s.fail("agents were killed only at %v, want at least %d steps", killed, steps)
	}
}

// findProcess returns the directory in the node's /proc of the oldest process whose command line has a prefix.
func findProcess(n *cluster.Node, prefix string) (string, error) {
	proc, err := os.Open(n.Path("/proc"))
	if err != nil {
		return "", err
	}
	defer proc.Close()
	names, err := proc.Readdirnames(0) // in the order of the process IDs
	if err != nil {
		return "", err
	}
	for _, name := range names {
		if _, err := strconv.Atoi(name); err != nil {
			continue
		}
		dir := filepath.Join(proc.Name(), name)
		if line, err := os.ReadFile(dir + "/cmdline"); err == nil && strings.HasPrefix(strings.ReplaceAll(string(line), "\x00", " "), prefix) {
			return dir, nil
		}
	}
	return "", fmt.Errorf("process %q: %w", prefix, os.ErrNotExist)
}

// killAgent starts no program, because some steps last only milliseconds.
func killAgent(n *cluster.Node) error {
	dir, err := findProcess(n, "/usr/local/bin/causeway agent")
	if err != nil {
		return err
	}
	process, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer process.Close()
	return unix.PidfdSendSignal(int(process.Fd()), unix.SIGKILL, nil, 0)
}

// withOutage runs take, and stops the API server for a minute as soon as Felix has ended on the node.
func (s *scenario) withOutage(ctx context.Context, n *cluster.Node, take func()) {
	if !*withFaults {
		take()
		return
	}
	s.freezeEndpoints(ctx)
	done := make(chan error, 1)
	s.background(ctx, func(ctx context.Context) { done <- s.outage(ctx, n) })
	take()
	s.must(<-done)
	// Kubernetes may have marked all nodes NotReady during the outage, and their kubelets report again one by one.
	_, err := s.c.Kubectl(ctx, "wait", "--for=condition=Ready", "--timeout=3m", "nodes", "--all")
	s.must(err)
	s.judge(ctx)
}

// freezeEndpoints removes the selectors of the probed Services, so that their EndpointSlices no longer change. An outage
// marks pods NotReady. kube-proxy then deletes the conntrack entries of their UDP flows, also with
// publishNotReadyAddresses (pkg/proxy/conntrack), and a reply in flight is lost.
func (s *scenario) freezeEndpoints(ctx context.Context) {
	for _, namespace := range pools {
		_, err := s.c.Kubectl(ctx, "patch", "service", "peers", "-n", namespace, "--type=merge", "-p", `{"spec":{"selector":null}}`)
		s.must(err)
	}
}

func (s *scenario) outage(ctx context.Context, n *cluster.Node) error {
	err := sandbox.Wait{Interval: 100 * time.Millisecond}.Poll(ctx, func() error {
		if _, err := findProcess(n, "calico-node -felix "); !errors.Is(err, os.ErrNotExist) {
			return errors.Join(fmt.Errorf("%s: Felix still runs", n), err)
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.log.step("the API server stops")
	err = s.c.StopAPIServer(ctx)
	pause(ctx, time.Minute)
	s.log.step("the API server starts")
	return errors.Join(err, s.c.StartAPIServer(context.WithoutCancel(ctx)))
}
