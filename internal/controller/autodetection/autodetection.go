// Package autodetection is the controller loop that copies the agents' IP autodetection methods to Node annotations.
package autodetection

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"

	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/task"
)

const agentDaemonSet = "causeway-agent"

// methodSettings has, for each IP family, the agent's flag and environment variable for the autodetection
// method, and the Node annotation that the method is copied to.
var methodSettings = []struct{ flag, env, annotation string }{
	{"--ip-autodetection-method", "IP_AUTODETECTION_METHOD", "causeway-net.github.io/ip-autodetection-method"},
	{"--ip6-autodetection-method", "IP6_AUTODETECTION_METHOD", "causeway-net.github.io/ip6-autodetection-method"},
}

// unknownMethod replaces a method that kubelet resolves at the pod's start, for example from a ConfigMap.
const unknownMethod = "unknown"

// methodAnnotator copies the autodetection methods of the agents' DaemonSet to annotations of every Node.
// The admission policy causeway-agent-addresses reads them there. It cannot have the DaemonSet as its parameter,
// because the API server never restarts the informer of a built-in parameter kind (kubernetes/kubernetes#130887).
// With the default methods no Node is written.
type methodAnnotator struct {
	term             *controller.Term
	nodes, daemonSet cache.SharedIndexInformer
	worker           *controller.Worker
}

// Loop annotates the Nodes. It waits only for the DaemonSet, not for the caches of other loops.
var Loop controller.LoopFunc = func(t *controller.Term) error {
	var keys []string
	for _, s := range methodSettings {
		keys = append(keys, s.annotation)
	}
	nodes := t.Nodes(keys...)
	a := &methodAnnotator{term: t, nodes: nodes}
	a.worker = controller.NewWorker(a.String(), t.Log, a.annotate)
	daemonSets := t.Clients.Core.AppsV1().DaemonSets(t.Namespace)
	const byName = "metadata.name=" + agentDaemonSet
	a.daemonSet = controller.NewInformer(&appsv1.DaemonSet{}, controller.DropManagedFields, kubeapi.NewListWatch(
		func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			o.FieldSelector = byName
			return daemonSets.List(ctx, o)
		},
		func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.FieldSelector = byName
			return daemonSets.Watch(ctx, o)
		}))
	t.Go(a)
	return errors.Join(
		controller.OnChange(a.daemonSet, func(old, now *appsv1.DaemonSet) {
			if !maps.Equal(methodAnnotations(old), methodAnnotations(now)) {
				for _, name := range nodes.GetStore().ListKeys() {
					a.worker.Add(name)
				}
			}
		}),
		controller.OnChange(nodes, func(old, now *corev1.Node) {
			if now != nil && (old == nil || old.UID != now.UID || !maps.Equal(old.Annotations, now.Annotations)) {
				a.worker.Add(now.Name)
			}
		}))
}

func (a *methodAnnotator) String() string { return "autodetection methods" }

// Run writes no Node until the DaemonSet has been listed (I4).
func (a *methodAnnotator) Run(ctx context.Context) error {
	return task.Run(ctx, a.term.Log,
		task.Func("watch daemonset", func(ctx context.Context) error { a.daemonSet.RunWithContext(ctx); return nil }),
		task.Func("annotate nodes", func(ctx context.Context) error {
			if !cache.WaitForCacheSync(ctx.Done(), a.daemonSet.HasSynced) {
				a.worker.ShutDown()
				return nil
			}
			return a.worker.Run(ctx)
		}))
}

func (a *methodAnnotator) annotate(ctx context.Context, name string) (time.Duration, error) {
	obj, exists, err := a.nodes.GetStore().GetByKey(name)
	if err != nil || !exists {
		return 0, err
	}
	var desired map[string]string
	for _, ds := range controller.Objects[*appsv1.DaemonSet](a.daemonSet) { // at most one
		desired = methodAnnotations(ds)
	}
	if maps.Equal(onlyMethodAnnotations(obj.(*corev1.Node).Annotations), desired) {
		return 0, nil
	}
	annotations := map[string]any{}
	for _, s := range methodSettings {
		annotations[s.annotation] = nil
		if method, ok := desired[s.annotation]; ok {
			annotations[s.annotation] = method
		}
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": annotations}})
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	_, err = a.term.Clients.Core.CoreV1().Nodes().Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: controller.Name})
	if err != nil && !apierrors.IsNotFound(err) {
		return 0, fmt.Errorf("annotate Node %s: %w", name, err)
	}
	return 0, nil
}

// onlyMethodAnnotations returns the annotations that methodAnnotator owns, or nil.
func onlyMethodAnnotations(all map[string]string) map[string]string {
	var out map[string]string
	for _, s := range methodSettings {
		if method, ok := all[s.annotation]; ok {
			if out == nil {
				out = map[string]string{}
			}
			out[s.annotation] = method
		}
	}
	return out
}

// methodAnnotations returns an annotation for each method of ds that can find an address outside
// of the Node's status. ds may be nil.
func methodAnnotations(ds *appsv1.DaemonSet) map[string]string {
	if ds == nil {
		return nil
	}
	out := map[string]string{}
	for _, c := range ds.Spec.Template.Spec.Containers {
		for _, s := range methodSettings {
			switch method := setting(c, s.flag, s.env); {
			case slices.Contains([]string{"", "kubernetes-internal-ip", "none", "off"}, method):
			case strings.Contains(method, "$("):
				out[s.annotation] = unknownMethod
			default:
				out[s.annotation] = method
			}
		}
	}
	return out
}

// setting returns a container's value for an agent flag, with the agent's precedence: the flag,
// then the variable with the prefix CAUSEWAY_, then Calico's variable.
func setting(c corev1.Container, flag, env string) string {
	args := slices.Concat(c.Command, c.Args)
	for i, arg := range slices.Backward(args) {
		if value, ok := strings.CutPrefix(arg, flag+"="); ok {
			return value
		}
		if arg == flag && i+1 < len(args) {
			return args[i+1]
		}
	}
	for _, name := range []string{"CAUSEWAY_" + env, env} {
		for _, e := range slices.Backward(c.Env) {
			switch {
			case e.Name != name:
			case e.ValueFrom != nil:
				return unknownMethod
			default:
				return e.Value
			}
		}
	}
	return ""
}
