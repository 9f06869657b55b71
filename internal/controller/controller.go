package controller

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"github.com/prometheus/client_golang/prometheus"
	coordinationv1 "k8s.io/api/coordination/v1"

	"k8s.io/klog/v2"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/events"
	"github.com/causeway-net/causeway/internal/process/task"
)

// Name is the name of the Lease, the reporting controller of events and the field manager of patches.
const Name = "causeway-controller"

// Config configures a Controller.
type Config struct {
	Clients   *kubeapi.Clients // required
	Namespace string           // required: namespace of the Lease
	Identity  string           // required: unique among the replicas
	Log       *slog.Logger     // required
	Loops     []Loop           // run while this replica is the leader
	Services  []Service        // run on every replica

	// Lead is optional. It is called when this replica becomes the leader, and must return when ctx is cancelled. It
	// chooses the clients and loops, and may change them without releasing the Lease. The default runs Clients and Loops.
	Lead func(ctx context.Context, run RunFunc) error

	// Leader election timing, with the meaning that Kubernetes' own controllers give it; default 21 s, 10 s and 1 s. The leader
	// then writes the Lease every 8 s.
	LeaseDuration, RenewDeadline, RetryPeriod time.Duration

	Now func() time.Time // optional: the clock; default time.Now
}

// Service is a task that does not depend on the Lease.
type Service interface {
	task.Task
	Ready() error
	Collect(chan<- prometheus.Metric)
}

// RunFunc runs one [Term] until ctx is cancelled or a loop fails. Calls must not overlap.
type RunFunc func(ctx context.Context, clients *kubeapi.Clients, loops []Loop) error

func (c *Config) defaults() error {
	switch {
	case c.Clients == nil:
		return errors.New("controller: Config.Clients is nil")
	case c.Namespace == "":
		return errors.New("controller: Config.Namespace is empty: want the namespace of the Lease")
	case c.Identity == "":
		return errors.New("controller: Config.Identity is empty: want a name that no other replica has")
	case c.Log == nil:
		return errors.New("controller: Config.Log is nil")
	}
	for _, d := range []struct {
		v   *time.Duration
		def time.Duration
	}{
		{&c.LeaseDuration, 21 * time.Second}, {&c.RenewDeadline, 10 * time.Second}, {&c.RetryPeriod, time.Second},
	} {
		if *d.v == 0 {
			*d.v = d.def
		}
	}
	if c.LeaseDuration <= c.RenewDeadline || c.RenewDeadline <= c.RetryPeriod || c.RetryPeriod < 0 {
		return errors.New("controller: LeaseDuration must exceed RenewDeadline, which must exceed RetryPeriod")
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Lead == nil {
		c.Lead = func(ctx context.Context, run RunFunc) error { return run(ctx, c.Clients, c.Loops) }
	}
	return nil
}

// Controller is one replica. It runs the loops only while it holds the Lease.
type Controller struct {
	cfg      Config
	log      *slog.Logger
	election *election

	mu   sync.Mutex
	term *Term // nil unless this replica is the leader
}

// New returns a replica. It sends no API request.
func New(cfg Config) (*Controller, error) {
	if err := cfg.defaults(); err != nil {
		return nil, err
	}
	log := cfg.Log.With("component", "controller")
	return &Controller{cfg: cfg, log: log, election: &election{cfg: cfg, log: log}}, nil
}

func (c *Controller) String() string { return "controller" }

// Run takes part in leader elections until ctx is cancelled, and runs the loops while this replica leads. On
// cancellation it stops the loops before it releases the Lease.
func (c *Controller) Run(ctx context.Context) error {
	// Send client-go's log output to our logger.
	ctx = klog.NewContext(ctx, logr.FromSlogHandler(c.cfg.Log.With("component", "client-go").Handler()))
	api := c.cfg.Clients.Core.CoordinationV1().Leases(c.cfg.Namespace)
	client := newLeases(api, c.cfg)
	c.election.client = client
	informer := NewQuietInformer(c.log, &coordinationv1.Lease{}, nil, kubeapi.Named(api, Name))
	if err := OnChange(informer, client.observe); err != nil {
		return err
	}
	tasks := []task.Task{
		task.Func("watch lease", func(ctx context.Context) error { informer.RunWithContext(ctx); return nil }),
		task.Func("election", func(ctx context.Context) (err error) {
			for err == nil && ctx.Err() == nil {
				err = c.election.run(ctx, func(held context.Context) error { return c.lead(ctx, held) })
			}
			if ctx.Err() != nil {
				return nil
			}
			return err
		}),
	}
	for _, s := range c.cfg.Services {
		tasks = append(tasks, s)
	}
	return task.Run(ctx, c.log, tasks...)
}

// lead runs the loops until ctx is cancelled or held, the context of the Lease, is done.
func (c *Controller) lead(ctx, held context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(held, cancel)()
	recorder := events.New(c.cfg.Clients.Core, c.log, Name)
	var recording sync.WaitGroup
	recording.Go(func() { recorder.Run(ctx) })
	err := c.cfg.Lead(ctx, func(ctx context.Context, clients *kubeapi.Clients, loops []Loop) error {
		cfg := c.cfg
		cfg.Clients, cfg.Loops = clients, loops
		return c.runTerm(ctx, cfg, recorder)
	})
	cancel()
	recording.Wait()
	if held.Err() != nil {
		c.log.Warn("lease lost; another replica is the leader, or the API server is unreachable")
	}
	return err
}

func (c *Controller) runTerm(ctx context.Context, cfg Config, recorder *events.Recorder) error {
	t, err := newTerm(cfg, recorder)
	if err != nil {
		return err
	}
	c.mu.Lock()
	c.term = t
	c.mu.Unlock()
	defer func() {
		c.mu.Lock()
		c.term = nil
		c.mu.Unlock()
	}()
	return t.run(ctx)
}

// Live returns an error if this replica still acts as leader although its Lease expired. Only a restart fixes that.
func (c *Controller) Live() error { return c.election.live() }

// Ready returns the reason why this replica is not ready, or nil. A standby replica is ready once it has read the
// Lease.
func (c *Controller) Ready() error {
	for _, s := range c.cfg.Services {
		if err := s.Ready(); err != nil {
			return err
		}
	}
	switch t := c.current(); {
	case t != nil:
		return t.ready()
	case c.election.renewed.Load() != nil:
		return fmt.Errorf("lease %s/%s was just acquired; the caches have not synced yet", c.cfg.Namespace, Name)
	case c.election.leader.Load() == nil:
		return fmt.Errorf("lease %s/%s has not been read yet", c.cfg.Namespace, Name)
	}
	return nil
}

// current returns the running term, or nil if this replica is not the leader.
func (c *Controller) current() *Term {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.term
}
