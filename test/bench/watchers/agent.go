package main

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/controller/nodeshards"
	"github.com/causeway-net/causeway/internal/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/watch"
	"github.com/causeway-net/causeway/internal/watch/kube"
)

// startBatch is the number of agents that start together, as in a rolling update.
const startBatch = 50

// probeLabel is the label of the first Node that the benchmark changes.
const probeLabel = "example.org/probe"

// agentState is what one agent has received.
type agentState struct {
	complete atomic.Bool  // all objects for policy are read and current, so a new pod would not wait
	probe    atomic.Value // the value of probeLabel
}

// newSource returns the watches of an agent, with those for policy.
func (st *agentState) newSource(clients *kubeapi.Clients, node string, selecting bool) (s *kube.Source, err error) {
	s, err = kube.New(kube.Config{
		Clients: clients, Node: node, Log: slog.New(slog.DiscardHandler), AnnounceKey: func([]byte) {},
		Publish: func(snap *model.Snapshot) {
			if n := snap.Node(nodeName(0)); n != nil {
				st.probe.Store(n.Labels[probeLabel])
			}
		},
		Policy: func(u *watch.PolicyUpdate) {
			known := s.Needs(selecting, func(model.ServiceID) bool { return false })
			st.complete.Store(known && len(u.Pending) == 0 && !u.Behind)
		},
	})
	return s, err
}

// await waits until each agent has satisfied ok.
func (a *agents) await(ctx context.Context, what string, ok func(*agentState, *kube.Source) bool) error {
	done := 0
	return poll(ctx, what, func() bool {
		for done < len(a.sources) && ok(&a.states[done], a.sources[done]) {
			done++
		}
		return done == len(a.sources)
	})
}

// watchingNodes returns the number of agents that watch all Nodes.
func (a *agents) watchingNodes() (n int) {
	for _, s := range a.sources {
		if s.Status().Nodes != kube.NodesFromShards {
			n++
		}
	}
	return n
}

// runController publishes the NodeShards until ctx is cancelled.
func runController(ctx context.Context, cfg *rest.Config) error {
	clients, err := kubeapi.New(cfg)
	if err != nil {
		return err
	}
	c, err := controller.New(controller.Config{
		Clients: clients, Namespace: "kube-system", Identity: "bench", Log: slog.New(slog.DiscardHandler), Loops: []controller.Loop{nodeshards.Loop{}},
		// The controller shares this process with all agents, and must not lose its Lease to their load.
		LeaseDuration: 5 * time.Minute, RenewDeadline: 4 * time.Minute,
	})
	if err != nil {
		return err
	}
	return c.Run(ctx)
}
