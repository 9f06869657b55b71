package hostendpoints

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"

	v3 "github.com/causeway-net/causeway/api/v3"
	"github.com/causeway-net/causeway/internal/calico/autohep"
	"github.com/causeway-net/causeway/internal/controller"
	"github.com/causeway-net/causeway/internal/datastore/kubeapi"
	"github.com/causeway-net/causeway/internal/process/task"
)

// byNode is the index of automatic HostEndpoints by .spec.node.
const byNode = "node"

// reconciler applies one version of the settings. The keys of its queue are node names.
type reconciler struct {
	*loop
	settings         *settings
	worker           *controller.Worker
	nodes, endpoints cache.SharedIndexInformer
}

func newReconciler(l *loop, s *settings) *reconciler {
	nodes := l.term.Clients.Core.CoreV1().Nodes()
	r := &reconciler{
		loop: l, settings: s,
		// The shared Node informer has no labels.
		nodes: controller.NewInformer(&corev1.Node{}, parseNode, kubeapi.NewListWatch(
			func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return nodes.List(ctx, o) }, nodes.Watch)),
		endpoints: controller.NewInformer(&v3.HostEndpoint{}, controller.DropManagedFields, l.client.Source(nil)),
	}
	r.worker = controller.NewWorker("host endpoints", l.term.Log, r.reconcile)
	return r
}

func (r *reconciler) tasks() ([]task.Task, error) {
	err := errors.Join(
		r.endpoints.AddIndexers(cache.Indexers{byNode: func(o any) ([]string, error) {
			if h := o.(*v3.HostEndpoint); autohep.Automatic(h.Name, h.Labels) {
				return []string{h.Spec.Node}, nil
			}
			return nil, nil
		}}),
		controller.OnChange(r.nodes, func(old, now *node) {
			if !reflect.DeepEqual(old, now) {
				r.worker.Add(cmp.Or(now, old).Name)
			}
		}),
		controller.OnChange(r.endpoints, func(old, now *v3.HostEndpoint) {
			for _, h := range []*v3.HostEndpoint{old, now} {
				if h != nil && strings.HasSuffix(h.Name, autohep.Suffix) {
					r.worker.Add(h.Spec.Node)
					r.worker.Add(strings.TrimSuffix(h.Name, autohep.Suffix))
				}
			}
		}))
	return []task.Task{
		task.Func("watch nodes", func(ctx context.Context) error { r.nodes.RunWithContext(ctx); return nil }),
		task.Func("watch hostendpoints", func(ctx context.Context) error { r.endpoints.RunWithContext(ctx); return nil }),
		task.Func("reconcile nodes", func(ctx context.Context) error {
			if !cache.WaitForCacheSync(ctx.Done(), r.nodes.HasSynced, r.endpoints.HasSynced) {
				r.worker.ShutDown()
				return nil
			}
			return r.worker.Run(ctx)
		}),
	}, err
}

// reconcile deletes a node's obsolete HostEndpoints only after all desired ones exist, so that the node stays protected.
func (r *reconciler) reconcile(ctx context.Context, name string) (time.Duration, error) {
	var want []*v3.HostEndpoint
	complete := true
	if n := controller.Cached[node](r.nodes, name); n != nil {
		want, complete = r.settings.desired(n)
	}
	var errs []error
	keep := map[string]bool{}
	for _, h := range want {
		if keep[h.Name] || r.collides(h) {
			h.Name = autohep.Name(name+"/"+h.Name, h.Spec.InterfaceName) // the slash selects a hash
		}
		keep[h.Name] = true
		errs = append(errs, r.apply(ctx, h))
	}
	if err := errors.Join(errs...); err != nil {
		return 0, err
	}
	have, err := r.endpoints.GetIndexer().ByIndex(byNode, name)
	if err != nil {
		return 0, err
	}
	for _, o := range have {
		switch h := o.(*v3.HostEndpoint); {
		case keep[h.Name]:
		case complete:
			errs = append(errs, r.remove(ctx, h))
		default:
			r.log.Warn("HostEndpoint is kept until all templates are valid and the node's agent has reported its interfaces", "name", h.Name, "node", name)
		}
	}
	return 0, errors.Join(errs...)
}

// collides reports whether the name of a template's HostEndpoint belongs to another node. For example, template "b" on
// node "a" has the name of the default HostEndpoint of node "a-b".
func (r *reconciler) collides(h *v3.HostEndpoint) bool {
	if h.Name == autohep.Name(h.Spec.Node) {
		return false
	}
	if r.settings.createDefault && controller.Cached[node](r.nodes, strings.TrimSuffix(h.Name, autohep.Suffix)) != nil {
		return true
	}
	have := controller.Cached[v3.HostEndpoint](r.endpoints, h.Name)
	return have != nil && autohep.Automatic(have.Name, have.Labels) && have.Spec.Node != h.Spec.Node
}

// apply creates or updates one HostEndpoint. A user's object with the same name takes precedence.
func (r *reconciler) apply(ctx context.Context, want *v3.HostEndpoint) error {
	ctx, cancel := context.WithTimeout(ctx, kubeapi.RequestTimeout)
	defer cancel()
	have := controller.Cached[v3.HostEndpoint](r.endpoints, want.Name)
	switch {
	case have == nil:
		_, err := r.client.Create(ctx, want, metav1.CreateOptions{FieldManager: controller.Name})
		if err == nil {
			r.log.Info("HostEndpoint created", "name", want.Name, "node", want.Spec.Node)
		} else if !apierrors.IsAlreadyExists(err) { // the cache is behind, and its event queues the node again
			return fmt.Errorf("create HostEndpoint %s: %w", want.Name, err)
		}
	case !autohep.Automatic(have.Name, have.Labels) || upToDate(have, want):
	case have.Spec.Node != want.Spec.Node && controller.Cached[node](r.nodes, have.Spec.Node) != nil:
		r.worker.Add(have.Spec.Node) // that node replaces its object, and the deletion queues this node again
	default:
		h := have.DeepCopy()
		h.Labels, h.Annotations = want.Labels, want.Annotations
		h.Spec.Node, h.Spec.InterfaceName, h.Spec.ExpectedIPs = want.Spec.Node, want.Spec.InterfaceName, want.Spec.ExpectedIPs
		if _, err := r.client.Update(ctx, h, metav1.UpdateOptions{FieldManager: controller.Name}); err != nil {
			return fmt.Errorf("update HostEndpoint %s: %w", want.Name, err)
		}
		r.log.Info("HostEndpoint updated", "name", want.Name, "node", want.Spec.Node)
	}
	return nil
}
