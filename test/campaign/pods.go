package campaign

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/causeway-net/causeway/test/lab"
)

// transientPods is the number of short-lived pods of a node in a quiet period.
const transientPods = 6

var podCount atomic.Int64

func (b *testbed) addProbePods(ctx context.Context, h *host) (err error) {
	for namespace, pod := range map[string]**lab.Pod{"client": &h.client, "server": &h.server, "open": &h.open} {
		if *pod, err = b.addPod(ctx, h, namespace, namespace+"-"+h.String(), nil); err != nil {
			return err
		}
	}
	return nil
}

// addPod starts a pod as kubelet does: after a failed ADD it calls DEL and tries again in a new sandbox.
// prepare is called for each sandbox before its ADD.
func (b *testbed) addPod(ctx context.Context, h *host, namespace, name string, prepare func(*lab.Pod) error) (pod *lab.Pod, err error) {
	options := lab.PodOptions{Namespace: namespace}
	if b.kubernetes != nil {
		if options.UID, err = b.kubernetes.createPod(ctx, h.String(), namespace, name); err != nil {
			return nil, err
		}
	}
	err = await(ctx, "ADD of "+name, func() (err error) {
		if pod, err = h.node.NewSandbox(ctx, name, options); err != nil {
			return err
		}
		if prepare != nil {
			err = prepare(pod)
		}
		if err == nil {
			err = pod.Attach(ctx)
		}
		if err != nil {
			return errors.Join(err, b.removeSandbox(ctx, pod))
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if err := b.pods.add(pod); err != nil {
		return nil, err
	}
	if b.kubernetes != nil {
		err = b.kubernetes.setPodRunning(ctx, namespace, name, pod.Addresses)
	}
	return pod, err
}

// removeSandbox repeats DEL until it succeeds, and removes the network namespace.
func (b *testbed) removeSandbox(ctx context.Context, pod *lab.Pod) error {
	if err := await(ctx, "DEL of "+pod.Name, func() error { return pod.Detach(ctx) }); err != nil {
		return err
	}
	b.probes.forget(pod)
	return pod.RemoveSandbox(ctx)
}

// addTransientPod starts a server that receives forbidden probes from before its ADD until after its DEL.
func (b *testbed) addTransientPod(ctx context.Context, h *host) error {
	pod, err := b.addPod(ctx, h, "server", fmt.Sprint("transient-", podCount.Add(1)), func(p *lab.Pod) error { return b.probes.serve(ctx, p, portAllowed, portDenied) })
	if err != nil {
		return err
	}
	if err := b.probes.addTarget(ctx, h, pod); err != nil {
		return err
	}
	h.podsMu.Lock()
	defer h.podsMu.Unlock()
	h.transient = append(h.transient, pod)
	return nil
}

// deleteTransientPod deletes the oldest short-lived pod if the node has more than keep.
func (b *testbed) deleteTransientPod(ctx context.Context, h *host, keep int) error {
	h.podsMu.Lock()
	if len(h.transient) <= keep {
		h.podsMu.Unlock()
		return nil
	}
	pod := h.transient[0]
	h.transient = h.transient[1:]
	h.podsMu.Unlock()
	b.pods.remove(pod)
	if err := b.removeSandbox(ctx, pod); err != nil || b.kubernetes == nil {
		return err
	}
	return b.kubernetes.deletePod(ctx, pod.Namespace, pod.Name)
}

// replacePod runs one ADD and one DEL at the same time.
func (b *testbed) replacePod(ctx context.Context, h *host) error {
	deleted := make(chan error)
	go func() { deleted <- b.deleteTransientPod(ctx, h, 0) }()
	err := errors.Join(b.addTransientPod(ctx, h), <-deleted)
	return errors.Join(err, b.deleteTransientPod(ctx, h, transientPods))
}
