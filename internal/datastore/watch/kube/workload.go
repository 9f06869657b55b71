package kube

import (
	"context"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/internal/model"
)

// Workload is the metadata of a pod and its namespace.
type Workload struct {
	model.PodMetadata
	Claim *owner.Claim // nil for an ordinary pod
}

// Workload returns the metadata of a pod of this node. uid is the runtime's K8S_POD_UID; empty means any. A pod of the
// same name with another UID is another pod, as when a StatefulSet replaces one.
//
// The sources are, in this order: the watches, a direct request, and the pods that an earlier agent has saved. If none
// has the pod, the result is an error, because the annotations of the pod and its namespace restrict its addresses.
func (s *Source) Workload(ctx context.Context, namespace, name, uid string) (Workload, error) {
	s.urge()
	if w := s.awaitWorkload(ctx, namespace, name, uid); w.Known {
		return w, nil
	}
	w, err := s.ask(ctx, namespace, name, uid)
	switch {
	case ctx.Err() != nil:
		return Workload{}, ctx.Err()
	case w.Known:
		return w, nil
	case err == nil:
		return Workload{}, fmt.Errorf("the API server has no pod %s/%s with this UID on node %s; a static pod needs its mirror pod", namespace, name, s.cfg.Node)
	}
	if saved := s.savedWorkload(namespace, name, uid); saved.Known {
		return saved, nil
	}
	return Workload{}, fmt.Errorf("the annotations that select the addresses of pod %s/%s are unknown until the API server responds: %w", namespace, name, err)
}

// awaitWorkload waits up to PodWait for the watches to deliver a pod and its namespace. It does not wait for a failing watch.
func (s *Source) awaitWorkload(ctx context.Context, namespace, name, uid string) Workload {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.PodWait)
	defer cancel()
	for {
		s.mu.Lock()
		w := s.lookup(namespace, name, uid)
		away := s.podFeed.failing != nil || s.nsFeed.failing != nil
		arrived := s.arrived
		s.mu.Unlock()
		if w.Known || away {
			return w
		}
		select {
		case <-arrived:
		case <-ctx.Done():
			return Workload{}
		}
	}
}

// namespacesLag reports whether a pod can be newer than the watched state of its namespace. The caller holds s.mu.
func (s *Source) namespacesLag() bool { return s.nsFeed.gap.open && !s.podFeed.gap.open }

// wakeWaiting lets Workload look again; the mutex is held.
func (s *Source) wakeWaiting() {
	close(s.arrived)
	s.arrived = make(chan struct{})
}

func (s *Source) lookup(ns, name, uid string) Workload {
	p, ok := s.pods.rows[rowKey(ns, name)]
	n, known := s.namespaces.rows[ns]
	if !ok || !known || !p.is(uid) || s.namespacesLag() {
		return Workload{}
	}
	return workload(p, n)
}

func workload(p pod, n namespace) Workload {
	return Workload{Claim: p.claim, PodMetadata: model.PodMetadata{
		Known: true, UID: p.uid, Annotations: maps.Clone(p.annotations),
		NamespaceAnnotations: maps.Clone(n.annotations), NamespaceLabels: maps.Clone(n.labels),
	}}
}

// ask reads the pod and its namespace from the API server, by lists narrowed to their
// names: an agent needs no right but list and watch. The result is not Known if either does not exist.
func (s *Source) ask(ctx context.Context, ns, name, uid string) (Workload, error) {
	ctx, cancel := context.WithTimeout(ctx, s.cfg.PodWait)
	defer cancel()
	opts := metav1.ListOptions{}
	ownPods(s.cfg.Node)(&opts)
	opts.FieldSelector += ",metadata.name=" + name
	// The FlowSchema causeway-agent-attach recognises this request by its namespace.
	pods, err := s.cfg.Clients.Core.CoreV1().Pods(ns).List(ctx, opts)
	if err != nil || len(pods.Items) != 1 {
		return Workload{}, err
	}
	found, _ := readPod(pod{}, &pods.Items[0])
	if !found.is(uid) {
		return Workload{}, nil
	}
	n, exists, err := s.currentNamespace(ctx, ns)
	if !exists {
		return Workload{}, err
	}
	return workload(found, n), nil
}

// currentNamespace prefers an uninterrupted watch, because a list of namespaces waits in the queue of the relists.
func (s *Source) currentNamespace(ctx context.Context, name string) (n namespace, exists bool, err error) {
	s.mu.Lock()
	n, exists = s.namespaces.rows[name]
	interrupted := s.nsFeed.gap.open
	s.mu.Unlock()
	if exists && !interrupted {
		return n, true, nil
	}
	opts := metav1.ListOptions{}
	byField("metadata.name", name)(&opts)
	list, err := s.cfg.Clients.Core.CoreV1().Namespaces().List(ctx, opts)
	if err != nil || len(list.Items) != 1 {
		return namespace{}, false, err
	}
	n, _ = readNamespace(namespace{}, &list.Items[0])
	return n, true, nil
}
