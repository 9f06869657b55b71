package node

import (
	"context"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
)

// The reasons of events about a drain.
const (
	ReasonDraining   = "Draining"
	ReasonDrainEnded = "DrainEnded"
)

// shuttingDown is the text that kubelet adds to the message of the Ready condition from logind's shutdown signal
// until the shutdown is cancelled (pkg/kubelet/nodeshutdown/nodeshutdown_manager_linux.go, ShutdownStatus;
// pkg/kubelet/nodestatus/setters.go, ReadyCondition). kubelet does this only if shutdownGracePeriod is set, and
// concurrently with stopping the pods: see AwaitShutdown.
const shuttingDown = "node is shutting down"

// ShutsDown reports whether the Node's Ready condition shows that the host is shutting down.
func ShutsDown(n *corev1.Node) bool {
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			return c.Status == corev1.ConditionFalse && strings.Contains(c.Message, shuttingDown)
		}
	}
	return false
}

// shutdownQueryTimeout limits Replaced and AwaitShutdown, which run during the agent's termination grace period.
const shutdownQueryTimeout = 2 * time.Second

// Replaced reports whether an agent pod on this node is being deleted, as in a DaemonSet upgrade. A host shutdown
// stops the containers without deleting the Pod objects. It returns false if the API server is unreachable, because
// no upgrade can be in progress then.
func (r *Reporter) Replaced() bool {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownQueryTimeout)
	defer cancel()
	pods, err := r.agentPods(ctx)
	if err != nil {
		r.log.Warn("cannot check whether the agent is being replaced; withdrawing the node's routes", "error", err)
		return false
	}
	return slices.ContainsFunc(pods.Items, deleted)
}

func deleted(p corev1.Pod) bool { return p.DeletionTimestamp != nil }

// agentPods lists the agent's pods on this node.
func (r *Reporter) agentPods(ctx context.Context) (*corev1.PodList, error) {
	return r.cfg.Clients.Core.CoreV1().Pods(metav1.NamespaceAll).List(ctx, metav1.ListOptions{
		LabelSelector: "app.kubernetes.io/name=causeway,app.kubernetes.io/component=agent",
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", r.cfg.Node).String(),
	})
}

// AwaitShutdown reports whether the host's shutdown is the reason for the agent's SIGTERM. kubelet stops the pod
// concurrently with updating the Node and the Pod, so the signal can arrive first. AwaitShutdown therefore waits up
// to 2 s for either update.
//
// It does not wait if the agent has no pod, or if its pod is being deleted, as in an upgrade.
func (r *Reporter) AwaitShutdown(ctx context.Context) bool {
	return r.awaitShutdown(ctx, shutdownQueryTimeout)
}

func (r *Reporter) awaitShutdown(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for !r.nodeShutsDown() {
		pods, err := r.agentPods(ctx)
		if err != nil || len(pods.Items) == 0 || slices.ContainsFunc(pods.Items, deleted) {
			return r.nodeShutsDown()
		}
		if slices.ContainsFunc(pods.Items, stoppedForShutdown) {
			return true
		}
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
	return true
}

func (r *Reporter) nodeShutsDown() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.node != nil && ShutsDown(r.node)
}

// stoppedForShutdown recognises the condition that kubelet sets on a pod before it stops the pod
// (killPods in pkg/kubelet/nodeshutdown/nodeshutdown_manager.go). An eviction has the same reason
// and another message. An old condition is left from an earlier shutdown.
func stoppedForShutdown(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.DisruptionTarget && c.Status == corev1.ConditionTrue && strings.Contains(c.Message, "imminent node shutdown") &&
			time.Since(c.LastTransitionTime.Time) < time.Minute
	})
}
