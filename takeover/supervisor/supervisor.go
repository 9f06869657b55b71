// Package supervisor moves one node between Calico and Causeway without restarting a pod. It supervises the ordinary
// agent, which starts as it does after a crash. internal/calico/takeover defines the protocol with causewayctl.
//
// The Node's label is the request. The node's step is in a file that is written before the step's work, and each step
// can be repeated. The agent never runs while Felix does.
package supervisor

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/calico/takeover"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
)

// ErrRestart means that the process must start again, because the agent runs at most once in a process.
var ErrRestart = errors.New("the takeover continues in a new process")

// Agent is the ordinary agent.
type Agent interface {
	// Run runs the agent until ctx is cancelled. It withdraws no route.
	Run(context.Context) error
	// Programmed returns nil if the policy of all pods is in the kernel.
	Programmed() error
	// Health returns the status, and the reasons why the node does not work fully.
	Health() (status.Status, []string)
	// HandBack stops the CNI server, and then calls ipam.Allocator.HandBack.
	HandBack(context.Context) error
}

// AgentConfig is the takeover's part of the agent's configuration.
type AgentConfig struct {
	Clients *kubeapi.Clients
	// Open is set while Calico and Causeway share Calico's objects.
	Open bool
	// NoCNI keeps the CNI server stopped.
	NoCNI  bool
	Status func() takeover.NodeStatus
}

// Config is what Run needs. A field is required unless it is marked optional.
type Config struct {
	Log           *slog.Logger
	Node, Version string
	API           *rest.Config
	Namespace     string // of the ConfigMap and of the Secrets
	RunDir        *rundir.Dir
	StateDir      string
	ProcSys       string
	ConfDir       string // the host's directory of CNI configurations
	BinDir        string // the host's directory of CNI plugins
	// HealthAddress and MetricsAddress are served while no agent runs. Optional.
	HealthAddress, MetricsAddress string
	// Autodetection has the methods for IPv4 and IPv6 that apply after the takeover. Optional.
	Autodetection [2]string

	NewAgent func(AgentConfig) (Agent, error)
}

// Run follows the Node's label until ctx is cancelled. It may return ErrRestart.
func Run(ctx context.Context, cfg Config) error {
	r, err := loadRecord(cfg.StateDir)
	if err != nil {
		return err
	}
	if r == nil {
		r = &record{Step: standby, Since: time.Now()}
	}
	own, err := kubeapi.New(cfg.API)
	if err != nil {
		return err
	}
	cluster := newAPI(own.Core, cfg.Node, cfg.Namespace, cfg.Log)
	current := new(atomic.Pointer[takeover.NodeStatus])
	current.Store(&takeover.NodeStatus{Phase: steps[r.Step].phase})
	h := newHost(cfg, own, func() takeover.NodeStatus { return *current.Load() })
	m := &machine{log: cfg.Log, dir: cfg.StateDir, node: h, cluster: cluster, wake: cluster.changed, status: current, isFelix: isFelix, r: *r, timing: timing{
		busy: 100 * time.Millisecond, steady: 500 * time.Millisecond, firstView: 2 * time.Second,
		quiet: 500 * time.Millisecond, blindQuiet: 10 * time.Second, confirm: 2 * time.Second, release: time.Minute,
		// Each agent that restarts lists all objects.
		finishDelay: func() time.Duration {
			return rand.N(10*time.Second + time.Duration(len(h.snapshot().Nodes))*10*time.Millisecond)
		},
	}}
	var restart bool
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	err = task.Run(ctx, cfg.Log, cluster, task.Func("takeover", func(running context.Context) error {
		err := m.run(running)
		if restart = errors.Is(err, ErrRestart); restart {
			stop()
			<-running.Done()
			return nil
		}
		return err
	}))
	if restart {
		return ErrRestart
	}
	return err
}
