package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"syscall"

	"github.com/causeway-net/causeway/internal/process/rundir"
	"github.com/causeway-net/causeway/internal/process/task"
	"github.com/causeway-net/causeway/internal/status"
	"github.com/causeway-net/causeway/takeover/supervisor"
)

// runTakeover runs the agent under the supervisor of a takeover.
func runTakeover(ctx context.Context, o options, log *slog.Logger, run *rundir.Dir) error {
	api, err := o.restConfig()
	if err != nil {
		return err
	}
	err = supervisor.Run(ctx, supervisor.Config{
		Log: log, Node: o.nodeName, Version: version, API: api, Namespace: o.secretNamespace, RunDir: run, StateDir: o.stateDir, ProcSys: o.procSys,
		ConfDir: o.cniConfDir, BinDir: o.takeoverBinDir, HealthAddress: o.healthAddress, MetricsAddress: o.metricsAddress,
		Autodetection: [2]string{o.ipv4, o.ipv6},
		NewAgent: func(cfg supervisor.AgentConfig) (supervisor.Agent, error) {
			// The supervisor writes the network configuration, and the Node has the addresses that Calico detected.
			o := o
			o.supervised, o.cniConfDir, o.ipv4, o.ipv6 = &cfg, "", "", ""
			o.podAnnotations = true
			a, err := newAgent(o, log, run, ctx.Done())
			if err != nil {
				return nil, err
			}
			s := &supervised{agent: a, stopCNI: make(chan struct{}), cniStopped: make(chan struct{})}
			s.stages = a.stages()
			s.stages[0] = []task.Task{task.Func(a.cni.String(), s.runCNI)}
			return s, nil
		},
	})
	if !errors.Is(err, supervisor.ErrRestart) || ctx.Err() != nil {
		return err
	}
	exe, err := os.Executable()
	if err == nil {
		log.Info("agent restarts")
		err = syscall.Exec(exe, os.Args, os.Environ())
	}
	return fmt.Errorf("restart: %w", err)
}

// takeoverOpen reports whether the agent shares the cluster and its objects with Calico.
func (o options) takeoverOpen() bool { return o.supervised != nil && o.supervised.Open }

// supervised implements supervisor.Agent.
type supervised struct {
	*agent
	stages              [][]task.Task
	stop                sync.Once
	stopCNI, cniStopped chan struct{}
}

func (s *supervised) Run(ctx context.Context) error { return s.runStages(ctx, s.stages) }

// runCNI runs the CNI server until HandBack.
func (s *supervised) runCNI(ctx context.Context) (err error) {
	if !s.o.supervised.NoCNI {
		serving, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			select {
			case <-s.stopCNI:
				cancel()
			case <-serving.Done():
			}
		}()
		err = s.cni.Run(serving)
	}
	if close(s.cniStopped); err == nil {
		<-ctx.Done()
	}
	return err
}

func (s *supervised) HandBack(ctx context.Context) error {
	s.stop.Do(func() { close(s.stopCNI) })
	select {
	case <-s.cniStopped:
		return s.ipam.HandBack(ctx)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *supervised) Programmed() error {
	return status.All(s.data.Ready, s.felix.Healthy, s.felix.PolicyErr)()
}

func (s *supervised) Health() (st status.Status, problems []string) {
	s.ipam.AddStatus(&st, false)
	s.bgp.AddStatus(&st, false)
	return st, append(status.Messages(s.Programmed(), s.ipam.Operational(), s.ipam.Trouble(), s.bgp.Reachable(), s.felix.EncryptionErr()), s.pods.faults(s.ipam).Messages()...)
}
