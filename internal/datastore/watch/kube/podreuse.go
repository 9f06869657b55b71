package kube

import (
	"slices"
	"time"

	"github.com/causeway-net/causeway/internal/datastore/announce"
	"github.com/causeway-net/causeway/internal/datastore/podstream"
)

// displacedFor exceeds the time by which a stream that counts as current can lag.
const displacedFor = 10 * time.Second

// displacedPod is a pod that Reassigned has removed from a feed.
type displacedPod struct {
	*podstream.Pod
	at time.Time
}

// Reassigned removes the former owners of the addresses of another node's new pod, if the stream has not delivered that
// pod. An outdated stream would otherwise give the new pod the permissions of a deleted one (I2). The caller has verified
// that node sent the notification. It must not be called from Config.AnnotatedPod.
func (s *Source) Reassigned(node string, pod announce.Pod) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key := rowKey(pod.Namespace, pod.Name)
	for _, p := range s.podSources() {
		if p.streamed == nil || !p.gap.open && p.pods.has(key) {
			continue
		}
		for _, old := range p.streamed.On(node) {
			if slices.ContainsFunc(pod.Addresses, old.Has) && old.Key() != key && p.pods.drop(old.Key()) {
				p.displaced = append(p.displaced, displacedPod{old, time.Now()})
				p.onChange()
			}
		}
	}
}

// restoreDisplaced undoes Reassigned for the pods that a current stream still has, as after a late notification of an
// earlier owner. The caller holds the Source's mutex.
func (p *podSource) restoreDisplaced() {
	for ; len(p.displaced) > 0 && time.Since(p.displaced[0].at) >= displacedFor; p.displaced = p.displaced[1:] {
		if pod := p.displaced[0].Pod; slices.Contains(p.streamed.On(pod.Node), pod) {
			p.applyPod(pod, false)
			p.onChange()
		}
	}
}
