package campaign

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/test/lab"
	"github.com/causeway-net/causeway/test/lab/kubelab"
)

// statefulSet plays the controller of a StatefulSet with one replica.
type statefulSet struct {
	*workload
	faultMu sync.Mutex
	setName string
}

func (s *statefulSet) object(replicas int) object {
	return newObject("StatefulSet", s.setName, "", `replicas: %d, selector: {matchLabels: {set: %s}}, template: {
  metadata: {labels: {set: %[2]s}, annotations: {%s: "true"}}, spec: {containers: [{name: c, image: none}]}}`, replicas, s.setName, model.AnnotationPersistentAddresses)
}

func (s *statefulSet) create(ctx context.Context, b *testbed, h *host) error {
	s.setName = fmt.Sprint("set", podCount.Add(1))
	s.workload = newWorkload("sts", s.setName+"-0")
	if err := b.store.apply(ctx, s.object(1), 0); err != nil {
		return err
	}
	return s.start(ctx, b, h)
}

// schedule creates the replica's Pod unless it exists.
func (s *statefulSet) schedule(ctx context.Context, b *testbed, h *host) (*corev1.Pod, error) {
	pod := kubelab.NewPod(h.String(), persistentNamespace, s.name)
	pod.Labels = map[string]string{"set": s.setName}
	pod.Annotations = map[string]string{model.AnnotationPersistentAddresses: "true"}
	return pod, retry(ctx, "create Pod "+s.name, func() error {
		set, err := b.kubernetes.resource("StatefulSet").Get(ctx, s.setName, metav1.GetOptions{})
		if err != nil {
			return err
		}
		pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
		uid, err := b.kubernetes.CreatePod(ctx, pod)
		pod.UID = types.UID(uid)
		return err
	})
}

func (s *statefulSet) start(ctx context.Context, b *testbed, h *host) error {
	pod, err := s.schedule(ctx, b, h)
	if err != nil {
		return err
	}
	if err := retry(ctx, "ADD", func() error { return b.kubelet().Start(ctx, pod) }); err != nil {
		return err
	}
	sandbox := h.node.Pod(s.name)
	_, err = s.started(ctx, b, h, sandbox, sandbox)
	return err
}

func (s *statefulSet) removeSandbox(ctx context.Context, b *testbed) error {
	defer s.stopped()
	return b.removeSandbox(ctx, s.host.node.Pod(s.name))
}

func (s *statefulSet) removePod(ctx context.Context, b *testbed) error {
	return errors.Join(s.removeSandbox(ctx, b), b.kubernetes.deletePod(ctx, persistentNamespace, s.name))
}

// move replaces the pod, on any node. Some pauses exceed the grace period, which must not apply.
func (s *statefulSet) move(ctx context.Context, f *fault) error {
	pause := f.length(2 * persistentGrace)
	defer f.begin(ctx, nil, "%s from %s to %s after %s", s.name, s.host, f.host, pause)()
	s.stopping(ctx)
	if err := s.removePod(ctx, f.testbed); err != nil {
		return err
	}
	sleep(ctx, pause)
	return s.start(ctx, f.testbed, f.host)
}

// replace deletes the set or scales it to zero, and creates one with another name.
func (s *statefulSet) replace(ctx context.Context, f *fault) (err error) {
	scale := f.draw(2) == 0
	defer f.begin(ctx, nil, "%s on %s is %s", s.name, s.host, choose(scale, "scaled away", "deleted"))()
	if scale {
		err = f.store.apply(ctx, s.object(0), 0)
	} else {
		err = f.store.remove(ctx, s.object(0))
	}
	if err != nil {
		return err
	}
	sleep(ctx, f.length(2*persistentGrace)) // the terminating pod must keep its addresses
	s.stopping(ctx)
	s.release(f.testbed)
	if err := s.removePod(ctx, f.testbed); err != nil {
		return err
	}
	return s.create(ctx, f.testbed, f.host)
}

// cutOff deletes the Pod by force while its node cannot reach the API server. The next pod must not start before the DEL.
func (s *statefulSet) cutOff(ctx context.Context, f *fault) error {
	f.persistent.cutOffMu.Lock()
	defer f.persistent.cutOffMu.Unlock()
	to, early := f.otherHost(s.host), f.draw(2) == 0
	defer f.begin(ctx, nil, "%s from %s to %s, DEL %s the reconnection", s.name, s.host, to, choose(early, "before", "after"))()
	s.stopping(ctx)
	var next *corev1.Pod
	err := s.host.withoutAPI(ctx, func() (err error) {
		if err := f.kubernetes.deletePod(ctx, persistentNamespace, s.name); err != nil {
			return err
		}
		next, err = s.schedule(ctx, f.testbed, to)
		if err != nil {
			return err
		}
		err = s.checkRefused(ctx, to, next, f.length(4*persistentGrace))
		if early {
			// One attempt: an agent without its state directory needs the API server.
			attempt, cancel := context.WithTimeout(ctx, lab.Slow(time.Second))
			defer cancel()
			_ = s.host.node.Pod(s.name).Detach(attempt)
		}
		return err
	})
	if err == nil && !early {
		err = s.checkRefused(ctx, to, next, time.Second)
	}
	if err != nil {
		return err
	}
	if err := s.removeSandbox(ctx, f.testbed); err != nil {
		return err
	}
	return s.start(ctx, f.testbed, to)
}

// checkRefused repeats the ADD of a second pod for d, and returns an error if one succeeds (I1).
func (s *statefulSet) checkRefused(ctx context.Context, h *host, pod *corev1.Pod, d time.Duration) error {
	for end := time.Now().Add(d); ; sleep(ctx, time.Second/2) {
		sandbox, err := h.node.NewSandbox(ctx, pod.Name, lab.PodOptions{Namespace: pod.Namespace, UID: string(pod.UID)})
		if err != nil {
			return err
		}
		if sandbox.Attach(ctx) == nil {
			return fmt.Errorf("SECOND POD: %s got %s while the pod on %s has %s", sandbox, sandbox.Addresses, s.host, s.addresses)
		}
		err = await(ctx, "DEL", func() error { return h.node.DeletePod(ctx, pod.Name) })
		if err != nil || time.Now().After(end) {
			return err
		}
	}
}

// rejectAPI resets the node's connections to the lab's proxy of the API server. The fault rulesRemoved can end that early.
const rejectAPI = `table inet cut-off { chain output { type filter hook output priority 0; tcp dport 6443 reject with tcp reset; }; }`

// withoutAPI calls meanwhile while the node cannot reach the API server.
func (h *host) withoutAPI(ctx context.Context, meanwhile func() error) error {
	defer h.health.disturb()()
	if _, err := h.node.Exec(ctx, "nft", rejectAPI); err != nil {
		return err
	}
	failure := meanwhile()
	_, err := h.node.Exec(ctx, "nft", "add table inet cut-off; delete table inet cut-off")
	return errors.Join(failure, err)
}
