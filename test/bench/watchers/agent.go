package main

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
	"github.com/causeway-net/causeway/internal/datastore/watch"
	"github.com/causeway-net/causeway/internal/datastore/watch/kube"
	"github.com/causeway-net/causeway/internal/model"
)

// startBatch is the number of agents that start together, as in a rolling update.
const startBatch = 50

// probeLabel is the label of the first Node that the benchmark changes.
const probeLabel = "example.org/probe"

// agentState is what one agent has received.
type agentState struct {
	complete atomic.Bool  // all objects for policy are read and current, so a new pod would not wait
	probe    atomic.Value // the value of probeLabel

	selecting                 atomic.Bool // its policies need the pods of other nodes
	watchedNodes, watchedPods atomic.Bool
}

// newSource returns the watches of an agent, with those for policy.
func (st *agentState) newSource(clients *kubeapi.Clients, node string, dial podstream.DialFunc) (s *kube.Source, err error) {
	s, err = kube.New(kube.Config{
		Clients: clients, Node: node, Log: slog.New(slog.DiscardHandler), AnnounceKey: func([]byte) {}, Dial: dial,
		Publish: func(snap *model.Snapshot) {
			if n := snap.Node(nodeName(0)); n != nil {
				st.probe.Store(n.Labels[probeLabel])
			}
		},
		Policy: func(u *watch.PolicyUpdate) {
			known := s.Needs(st.selecting.Load(), noServices)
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

// current reports whether no watch or stream has missed events.
func current(st *agentState, s *kube.Source) bool {
	if !st.complete.Load() {
		return false
	}
	status := s.Status()
	return status.Answering && !slices.ContainsFunc(status.Watches, func(w kube.WatchStatus) bool { return w.Interrupted })
}

// observed passes an agent's requests to the API server.
type observed struct {
	http.RoundTripper
	state *agentState
}

// RoundTrip records a fallback at its first request, even if the API server never answers it.
func (o observed) RoundTrip(r *http.Request) (*http.Response, error) {
	switch selector := r.URL.Query().Get("fieldSelector"); {
	case r.URL.Path == "/api/v1/nodes" && selector == "":
		o.state.watchedNodes.Store(true)
	case r.URL.Path == "/api/v1/pods" && strings.Contains(selector, "spec.nodeName!="):
		o.state.watchedPods.Store(true)
	}
	return o.RoundTripper.RoundTrip(r)
}

// fallbacks returns the numbers of agents that have ever requested all Nodes, and all pods.
func (a *agents) fallbacks() (nodes, pods int) {
	for i := range a.states {
		if a.states[i].watchedNodes.Load() {
			nodes++
		}
		if a.states[i].watchedPods.Load() {
			pods++
		}
	}
	return nodes, pods
}

// selectPods makes all agents need the pods of other nodes, startBatch at a time.
func (a *agents) selectPods(ctx context.Context) error {
	for i, s := range a.sources {
		a.states[i].selecting.Store(true)
		a.states[i].complete.Store(false)
		s.Needs(true, noServices)
		if n := i + 1; n%startBatch == 0 || n == len(a.sources) {
			if err := a.synced(ctx, n); err != nil {
				return err
			}
		}
	}
	return nil
}

func noServices(model.ServiceID) bool { return false }
