// Package podannotations writes Calico's address annotations to this node's pods. Felix reads them on other nodes until
// a pod's status has its addresses, and so do other tools. The writes are asynchronous, so no CNI request waits for them.
package podannotations

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/model"
	"github.com/causeway-net/causeway/internal/process/reconcile"
)

// podInterface is the interface whose addresses are the pod's.
const podInterface = "eth0"

// Config holds the writer's dependencies. All fields are required.
type Config struct {
	Log     *slog.Logger
	Clients *kubeapi.Clients
	// Pods returns the Pod objects of this node.
	Pods func() []model.LocalPod
	// Endpoints returns the attached pods.
	Endpoints func() []model.Endpoint
}

// Writer keeps the annotations equal to the attached pods' addresses.
type Writer struct {
	cfg  Config
	loop *reconcile.Loop
	// sent has the last values written to each pod, by UID. It prevents a second write while the watch lags.
	sent map[string]values
}

// values are the annotations of one pod.
type values struct {
	first, all, container string
}

// New returns a Writer. It writes nothing before Run.
func New(cfg Config) *Writer {
	w := &Writer{cfg: cfg}
	w.loop = (&reconcile.Loop{Name: "pod annotations", Log: cfg.Log, Apply: w.apply}).Init()
	return w
}

func (w *Writer) String() string { return w.loop.Name }

// Run writes until ctx is cancelled.
func (w *Writer) Run(ctx context.Context) error { return w.loop.Run(ctx) }

// Changed is called when the pods or the endpoints may have changed. It does not block.
func (w *Writer) Changed() { w.loop.Poke() }

func (w *Writer) apply(ctx context.Context, resync bool) error {
	attached := map[[2]string][]model.Endpoint{}
	for _, ep := range w.cfg.Endpoints() {
		if ep.Key.IfName == podInterface && ep.HostInterface != "" {
			key := [2]string{ep.Namespace, ep.Pod}
			attached[key] = append(attached[key], ep)
		}
	}
	earlier := w.sent
	w.sent = map[string]values{}
	var errs []error
	for _, pod := range w.cfg.Pods() {
		a := pod.Annotations
		have := values{a[model.AnnotationPodIP], a[model.AnnotationPodIPs], a[model.AnnotationContainerID]}
		if sent, ok := earlier[pod.UID]; ok && !resync && sent != have {
			have, w.sent[pod.UID] = sent, sent
		}
		want := desired(pod, have, attached[[2]string{pod.Namespace, pod.Name}])
		if want == have {
			continue
		}
		err := w.patch(ctx, pod, want)
		if err == nil {
			w.sent[pod.UID] = want
			continue
		}
		errs = append(errs, fmt.Errorf("pod %s/%s: %w", pod.Namespace, pod.Name, err))
		if _, answered := errors.AsType[*apierrors.StatusError](err); !answered {
			break // each further pod would wait for the same timeout
		}
	}
	return errors.Join(errs...)
}

// desired returns a pod's annotations. After a DEL the addresses are empty and the container stays, as in Calico. If the
// pod has two sandboxes, the one that the annotations name is kept until its DEL.
func desired(pod model.LocalPod, have values, attached []model.Endpoint) values {
	want := values{container: have.container}
	for _, ep := range attached {
		if ep.PodUID != "" && ep.PodUID != pod.UID && ep.PodUID != pod.StaticUID || len(ep.Addresses) == 0 {
			continue
		}
		var prefixes []string
		for _, a := range ep.Addresses {
			prefixes = append(prefixes, netip.PrefixFrom(a, a.BitLen()).String())
		}
		if want.first == "" || ep.Key.ContainerID == have.container {
			want = values{prefixes[0], strings.Join(prefixes, ","), ep.Key.ContainerID}
		}
	}
	return want
}

// patch succeeds if the pod is gone, or was replaced by another of the same name.
func (w *Writer) patch(ctx context.Context, pod model.LocalPod, v values) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": pod.UID, "annotations": map[string]string{
		model.AnnotationPodIP: v.first, model.AnnotationPodIPs: v.all, model.AnnotationContainerID: v.container,
	}}})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	_, err = w.cfg.Clients.Core.CoreV1().Pods(pod.Namespace).Patch(ctx, pod.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	if apierrors.IsNotFound(err) || apierrors.IsInvalid(err) && strings.Contains(err.Error(), "metadata.uid") {
		return nil
	}
	return err
}
