// Command watchers measures what the agents of a cluster cost its API server: it runs the
// watches of 1,000 agents (internal/datastore/watch/kube, each with a connection of its own) against a
// real kube-apiserver, and does what happens in a cluster, one thing at a time. It repeats that
// with 100 agents, and extrapolates from the two sizes.
//
// It needs root, for a network namespace of its own, and the programs of `make kubernetes`.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/test/bench/publish"
	"github.com/causeway-net/causeway/test/bench/revision"
	"github.com/causeway-net/causeway/test/cluster/bench/results"
)

// inside marks the process that runs in the namespace.
const inside = "CAUSEWAY_BENCH_WATCHERS_NETNS"

var marks = publish.Target("bench-watchers")

func main() {
	var o options
	flag.IntVar(&o.agents, "agents", 1000, "agents in the large cluster; the small one has a tenth")
	flag.IntVar(&o.pods, "pods", 10000, "pods in the rollout")
	flag.DurationVar(&o.rest, "rest", time.Minute, "duration of the measurement at rest; a minute has one bookmark for each watch")
	flag.IntVar(&o.times, "times", 50, "how often each single event is repeated")
	flag.BoolVar(&o.controller, "controller", true, "run the controller; without it the agents watch all Nodes and all pods")
	flag.BoolVar(&o.flowControl, "flow-control", true, "keep the FlowSchema of the manifests")
	flag.BoolVar(&o.verbose, "verbose", false, "print the controller's logs")
	flag.StringVar(&o.program, "program", "bin/causeway", "path of the controller's binary")
	flag.StringVar(&o.write, "write", "", "document in which to replace the results; empty: only print")
	flag.StringVar(&o.deploy, "deploy", "deploy", "directory of the manifests")
	flag.Parse()
	if o.agents < 20 || o.pods < 50 || o.rest <= 0 || o.times < 1 || flag.NArg() > 0 {
		fmt.Fprintln(os.Stderr, "watchers: --agents must be at least 20, --pods at least 50, and --rest and --times positive; there are no arguments")
		os.Exit(2)
	}
	if os.Getenv(inside) == "" {
		os.Exit(enter())
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, unix.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "watchers:", err)
		os.Exit(1)
	}
}

// enter runs this program again in a network namespace of its own.
func enter() int {
	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &unix.SysProcAttr{Cloneflags: unix.CLONE_NEWNET, Pdeathsig: unix.SIGTERM}
	err := cmd.Run()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		return exit.ExitCode()
	case err != nil:
		fmt.Fprintln(os.Stderr, "watchers: a network namespace (needs root):", err)
		return 1
	}
	return 0
}

type options struct {
	agents, pods, times              int
	rest                             time.Duration
	controller, flowControl, verbose bool
	deploy, program, write           string
}

func nodeName(i int) string { return fmt.Sprintf("node-%04d", i) }

func run(ctx context.Context, o options) error {
	// Each agent has a connection.
	limit := unix.Rlimit{Cur: uint64(o.agents)*2 + 4096, Max: uint64(o.agents)*2 + 4096}
	var now unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &now); err != nil {
		return err
	}
	if limit.Max = max(limit.Max, now.Max); limit.Cur > now.Cur {
		if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &limit); err != nil {
			return fmt.Errorf("%d open files: %w", limit.Cur, err)
		}
	}
	small, err := measureCluster(ctx, o, o.agents/10)
	if err != nil {
		return err
	}
	large, err := measureCluster(ctx, o, o.agents)
	if err != nil {
		return err
	}
	text := fmt.Sprintf("Measured on commit %s: %s.\n\n", revision.Describe(), results.Machine(os.TempDir()))
	text += report(o, small, large)
	fmt.Printf("%s\n%s", large.events, text)
	if o.write == "" {
		return nil
	}
	return publish.Write(o.write, marks, text)
}

func size(bytes float64) string {
	switch {
	case bytes >= 1e9:
		return fmt.Sprintf("%.1f GB", bytes/1e9)
	case bytes >= 1e6:
		return fmt.Sprintf("%.1f MB", bytes/1e6)
	case bytes >= 1e3:
		return fmt.Sprintf("%.1f kB", bytes/1e3)
	}
	return fmt.Sprintf("%.0f bytes", bytes)
}

// agents are the watching parts of as many agents.
type agents struct {
	sources  []*kube.Source
	received []atomic.Int64 // bytes, by agent
	states   []agentState
	refused  atomic.Bool // new connections fail, as at a load balancer without a ready API server
}

// startAgents starts them, startBatch at a time, and returns when all are synced; wait ends them and returns when they
// have ended. There is one agent for each token.
func startAgents(ctx context.Context, cfg *rest.Config, tokens []string) (a *agents, wait func(), err error) {
	n := len(tokens)
	a = &agents{received: make([]atomic.Int64, n), states: make([]agentState, n)}
	for i := range n {
		own := rest.CopyConfig(cfg)
		own.QPS, own.Burst = 100, 200 // as kubeapi.Load has it
		own.BearerToken = tokens[i]
		own.Wrap(func(next http.RoundTripper) http.RoundTripper { return observed{next, &a.states[i]} })
		own.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if a.refused.Load() && "https://"+address == cfg.Host {
				return nil, &net.OpError{Op: "dial", Net: network, Err: os.NewSyscallError("connect", unix.ECONNREFUSED)}
			}
			c, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(i/250), byte(i%250+1))}}).DialContext(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &countedConn{Conn: c, received: &a.received[i]}, nil
		}
		clients, err := kubeapi.New(own)
		if err != nil {
			return nil, nil, err
		}
		s, err := a.states[i].newSource(clients, nodeName(i), own.Dial)
		if err != nil {
			return nil, nil, err
		}
		a.sources = append(a.sources, s)
	}
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	wait = func() { cancel(); all.Wait() }
	for i, s := range a.sources {
		all.Go(func() { s.Run(ctx) })
		if started := i + 1; started%startBatch == 0 || started == n {
			if err := a.synced(ctx, started); err != nil {
				wait()
				return nil, nil, err
			}
		}
	}
	return a, wait, nil
}

// countedConn counts what arrives, as it is on the wire: encrypted.
type countedConn struct {
	net.Conn
	received *atomic.Int64
}

func (c *countedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received.Add(int64(n))
	return n, err
}

// patience bounds every wait.
const patience = 15 * time.Minute

// poll asks every few milliseconds until ok.
func poll(ctx context.Context, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for !ok() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s: %w", what, ctx.Err())
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

func (a *agents) synced(ctx context.Context, n int) error {
	done := 0
	err := poll(ctx, "agents synced", func() bool {
		for done < n && a.states[done].complete.Load() && whole(a.sources[done].Status()) {
			done++
		}
		return done == n
	})
	if err == nil {
		return nil
	}
	missing := map[string]int{}
	for _, s := range a.sources[:n] {
		for _, w := range s.Status().Watches {
			if w.Synced.IsZero() {
				missing[w.Name+" "+w.Failing]++
			}
		}
	}
	return fmt.Errorf("%w; not synced are %v", err, missing)
}

// whole reports whether all watches of kinds that are installed stand.
func whole(s kube.Status) bool {
	for _, w := range s.Watches {
		if w.Synced.IsZero() && w.Failing == "" {
			return false
		}
	}
	return s.Synced
}

func (a *agents) watches() int {
	n := 0
	for _, s := range a.sources {
		for _, w := range s.Status().Watches {
			if !w.Synced.IsZero() && w.Failing == "" {
				n++
			}
		}
	}
	return n
}

func (a *agents) bytes() []int64 {
	out := make([]int64, len(a.received))
	for i := range out {
		out[i] = a.received[i].Load()
	}
	return out
}

// quiet waits until what was sent has arrived: 300 ms in which next to nothing comes.
func (a *agents) quiet(ctx context.Context) error {
	total := func() (n int64) {
		for _, b := range a.bytes() {
			n += b
		}
		return n
	}
	last, since := total(), time.Now()
	return poll(ctx, "silence", func() bool {
		// Bookmarks and the connections' own frames never end.
		if n := total(); n-last > int64(len(a.received))*100 {
			last, since = n, time.Now()
		}
		return time.Since(since) > 300*time.Millisecond
	})
}
