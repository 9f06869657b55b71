package kube

import (
	"cmp"
	"slices"
	"time"
)

// Status is what a Source says of itself, for readiness and causewayctl.
type Status struct {
	// Synced: a snapshot was published, so that everything needed was read once.
	Synced bool `json:"synced"`
	// Since is when it was.
	Since time.Time `json:"since,omitzero"`
	// Revision of the last snapshot.
	Revision uint64 `json:"revision"`
	// Answering: no watch goes without an answer. What is known stays in force when not.
	Answering bool `json:"answering"`
	// Watches, sorted by name.
	Watches []WatchStatus `json:"watches"`
	// Nodes is the source of the other nodes: NodesFromShards, NodesFromWatch, or empty before they were read.
	Nodes string `json:"nodes,omitempty"`
	// NodesFault is why the NodeShards are not used, or are not current.
	NodesFault string `json:"nodesFault,omitempty"`
	// Pods is the source of other nodes' pods: PodsFromController with the replica's address, or PodsFromWatch. It is empty
	// while they are not needed.
	Pods string `json:"pods,omitempty"`
	// PodsFault is why the controller's pods are not used, or are not current. PodsOutdated is set if no source is current.
	PodsFault    string `json:"podsFault,omitempty"`
	PodsOutdated bool   `json:"podsOutdated,omitempty"`
}

// The values of Status.Pods.
const (
	PodsFromController = "controller"
	PodsFromWatch      = "API server"
)

// The values of Status.Nodes.
const (
	NodesFromShards = "NodeShards"
	NodesFromWatch  = "Nodes"
)

// WatchStatus is the state of one watch.
type WatchStatus struct {
	Name    string    `json:"name"`             // the resource, and what it is narrowed to
	Needed  bool      `json:"needed,omitempty"` // the first snapshot waits for it
	Synced  time.Time `json:"synced,omitzero"`  // when all objects were first read; zero: never
	Objects int       `json:"objects"`
	// Failing is why the watch does not stand; empty when it does or was not tried yet.
	Failing      string    `json:"failing,omitempty"`
	FailingSince time.Time `json:"failingSince,omitzero"`
	Failures     int       `json:"failures,omitempty"` // in a row
	// Interrupted is set until the missed events have arrived.
	Interrupted bool `json:"interrupted,omitempty"`
}

// Status may be called at any time, also before Run.
func (s *Source) Status() Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := Status{Synced: !s.ready.IsZero(), Since: s.ready, Revision: s.revision, Answering: s.away == 0}
	feeds := s.feeds
	if s.policy != nil {
		feeds = slices.Concat(feeds, s.policy.feeds())
		for _, f := range s.policy.dns {
			feeds = append(feeds, f.feed)
		}
	}
	if s.egress != nil {
		feeds = slices.Concat(feeds, s.egress.feeds())
	}
	for _, f := range feeds {
		if !f.ended {
			out.Watches = append(out.Watches, f.status())
		}
	}
	s.nodes.addStatus(&out)
	for _, p := range s.podSources() {
		p.addStatus(&out)
	}
	if s.allBlocks != nil {
		out.Watches = append(out.Watches, s.allBlocks.status())
	}
	for _, f := range s.secrets {
		out.Watches = append(out.Watches, f.status())
	}
	slices.SortFunc(out.Watches, func(a, b WatchStatus) int { return cmp.Compare(a.Name, b.Name) })
	return out
}

func (f *feed) status() WatchStatus {
	out := WatchStatus{
		Name: f.name, Needed: f.needed, Synced: f.synced, Objects: f.contents.len(),
		FailingSince: f.failingSince, Failures: f.failures, Interrupted: f.missedEvents(time.Now()),
	}
	if f.failing != nil {
		out.Failing = f.failing.Error()
	}
	return out
}
