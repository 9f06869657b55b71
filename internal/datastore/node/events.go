package node

import (
	"log/slog"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi/builtin"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi/events"
)

// Events beyond a burst of eventBurst pass at eventsPerSecond; the others are counted and
// dropped: a node on which nothing works must not burden the API server as well.
const (
	eventBurst      = 25
	eventsPerSecond = 0.5
)

// recorder limits the rate of events.
type recorder struct {
	*events.Recorder
	limit flowcontrol.PassiveRateLimiter
	drops atomic.Int64
}

func newRecorder(c *builtin.Client, log *slog.Logger) *recorder {
	return &recorder{Recorder: events.New(c, log, FieldManager), limit: flowcontrol.NewTokenBucketPassiveRateLimiter(eventsPerSecond, eventBurst)}
}

func (r *recorder) dropped() int { return int(r.drops.Load()) }

func (r *recorder) send(about *corev1.ObjectReference, kind, reason, action, note string) {
	if !r.limit.TryAccept() {
		r.drops.Add(1)
		return
	}
	r.Record(*about, kind, reason, action, note)
}

// NodeEvent sends an event about this Node; kind is corev1.EventTypeNormal or
// EventTypeWarning. It never blocks.
func (r *Reporter) NodeEvent(kind, reason, note string) { r.nodeEvent(kind, reason, "Network", note) }

// nodeEvent is NodeEvent with an action. Events of one reason and action that come within
// minutes are one object, with the first one's note and a count.
func (r *Reporter) nodeEvent(kind, reason, action, note string) {
	uid := types.UID(r.cfg.Node) // as the kubelet's events have it
	r.mu.Lock()
	if r.node != nil {
		uid = r.node.UID
	}
	r.mu.Unlock()
	r.events.send(&corev1.ObjectReference{APIVersion: "v1", Kind: "Node", Name: r.cfg.Node, UID: uid}, kind, reason, action, note)
}

// PodEvent sends an event about a pod of this node. It never blocks.
func (r *Reporter) PodEvent(namespace, name, uid, kind, reason, note string) {
	r.events.send(&corev1.ObjectReference{APIVersion: "v1", Kind: "Pod", Namespace: namespace, Name: name, UID: types.UID(uid)}, kind, reason, "AttachPod", note)
}

// WarningEvent sends a warning about an object of projectcalico.org. It never blocks.
func (r *Reporter) WarningEvent(about *corev1.ObjectReference, reason, note string) {
	r.events.send(about, corev1.EventTypeWarning, reason, "AnswerStatus", note)
}
