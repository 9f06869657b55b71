package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"os"
	"strings"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/owner"
	"github.com/causeway-net/causeway/internal/process/rundir"
)

// The metadata of this node's pods is saved in Config.PodsFile. An agent that starts while the API server is
// unreachable can then attach them with the addresses that their annotations request.

// savePodsInterval is the shortest time between two writes.
const savePodsInterval = 200 * time.Millisecond

// savedPod is one value of the file, a JSON object whose keys are NAMESPACE/NAME.
type savedPod struct {
	UID                  string            `json:"uid"`
	StaticUID            string            `json:"staticUID,omitempty"`
	Annotations          map[string]string `json:"annotations,omitempty"`
	NamespaceAnnotations map[string]string `json:"namespaceAnnotations,omitempty"`
	NamespaceLabels      map[string]string `json:"namespaceLabels"`
	Claim                *owner.Claim      `json:"claim,omitempty"`
}

// savePods writes the file after each change, and when ctx is cancelled.
func (s *Source) savePods(ctx context.Context) {
	var last []byte
	for {
		ending := ctx.Err() != nil
		data, changed := s.encodePods()
		if data != nil && !bytes.Equal(data, last) {
			last = data
			if err := rundir.Save(s.cfg.PodsFile, data); err != nil {
				os.Remove(s.cfg.PodsFile) // it may have outdated annotations
				s.log.Warn("cannot save the node's pods; after a restart the agent needs the API server to attach them", "error", err)
			}
		}
		if ending {
			return
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
		select {
		case <-ctx.Done():
		case <-time.After(savePodsInterval):
		}
	}
}

// encodePods returns the file's content, or nil if the previous content must stay. changed is closed at the next change.
func (s *Source) encodePods() (data []byte, changed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.podsRead() || s.namespacesLag() {
		return nil, s.arrived
	}
	pods := map[string]savedPod{}
	for key, p := range s.pods.rows {
		name, _, _ := strings.Cut(key, "/")
		if n, ok := s.namespaces.rows[name]; ok {
			pods[key] = savedPod{UID: p.uid, StaticUID: p.static, Annotations: p.annotations, NamespaceAnnotations: n.annotations, NamespaceLabels: n.labels, Claim: p.claim}
		}
	}
	data, _ = json.Marshal(pods) // strings cannot fail
	return data, s.arrived
}

// podsRead reports whether this agent has listed its pods and the namespaces. The caller holds s.mu.
func (s *Source) podsRead() bool { return !s.podFeed.synced.IsZero() && !s.nsFeed.synced.IsZero() }

// savedWorkload returns a pod that an earlier agent has saved. The result is not Known once this agent has read the
// pods, or if the file is missing or damaged.
func (s *Source) savedWorkload(ns, name, uid string) Workload {
	s.mu.Lock()
	superseded := s.podsRead()
	s.mu.Unlock()
	if superseded {
		return Workload{}
	}
	var pods map[string]savedPod
	data, err := os.ReadFile(s.cfg.PodsFile)
	if err != nil || json.Unmarshal(data, &pods) != nil {
		return Workload{}
	}
	saved, ok := pods[rowKey(ns, name)]
	p := pod{uid: saved.UID, static: saved.StaticUID, annotations: saved.Annotations, claim: saved.Claim}
	if !ok || !p.is(uid) {
		return Workload{}
	}
	if p.claim == nil && strings.HasPrefix(name, owner.LauncherPrefix) { // agents up to 0.5 save no claims
		return Workload{}
	}
	return workload(p, namespace{labels: saved.NamespaceLabels, annotations: saved.NamespaceAnnotations})
}
